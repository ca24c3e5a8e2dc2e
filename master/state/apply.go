package state

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"catena/chain"
)

// Result is the result of a command. It is the same on every voter.
type Result struct {
	// Version is the version of the state after the command.
	Version uint64
	// Refused is why the command was refused; empty if it was applied.
	Refused string
	// Repeat reports whether the op id was already known. The result is then the first one.
	Repeat bool
}

// Err returns a refusal as a *RefusedError, and nil otherwise.
func (r Result) Err() error {
	if r.Refused == "" {
		return nil
	}
	return &RefusedError{Reason: r.Refused}
}

// RefusedError is returned for a command that was refused and changed nothing.
type RefusedError struct{ Reason string }

// Error implements error.
func (e *RefusedError) Error() string { return "master: refused: " + e.Reason }

// Apply applies the command at a log index, completely or not at all.
func (st *State) Apply(index uint64, cmd Command) Result {
	for i := range st.Ops {
		if op := &st.Ops[i]; op.ID == cmd.Op {
			return Result{Version: op.Version, Refused: op.Refused, Repeat: true}
		}
	}
	op := Op{ID: cmd.Op}
	if err := st.execute(cmd); err != nil {
		op.Refused = err.Error()
	} else {
		st.Version = index
	}
	op.Version = st.Version
	if len(st.Ops) >= OpWindow {
		st.Ops = slices.Delete(st.Ops, 0, len(st.Ops)-OpWindow+1)
	}
	st.Ops = append(st.Ops, op)
	return Result{Version: op.Version, Refused: op.Refused}
}

func (st *State) execute(cmd Command) error {
	if cmd.Init == nil && st.Cluster.IsZero() {
		return errors.New("there is no cluster yet")
	}
	switch {
	case cmd.Init != nil:
		return st.init(cmd.Init)
	case cmd.AddStore != nil:
		return st.addStore(cmd.AddStore.Store, chain.StoreID{})
	case cmd.SetStore != nil:
		return st.stores().setState(cmd.SetStore, st.chains())
	case cmd.Replace != nil:
		return st.replace(cmd.Replace)
	case cmd.Change != nil:
		return st.change(cmd.Change)
	case cmd.Factor != nil:
		return st.setFactor(cmd.Factor)
	case cmd.Feature != nil:
		return st.setFeature(cmd.Feature)
	case cmd.Started != nil:
		return st.markStarted(cmd.Started)
	case cmd.Unneeded != nil:
		return st.changeFormer(&cmd.Unneeded.FormerMember, cmd.Unneeded.applyTo)
	case cmd.Discard != nil:
		return st.changeFormer(cmd.Discard, cmd.Discard.discard)
	case cmd.Domain != nil:
		return st.setDomain(cmd.Domain)
	case cmd.Node != nil:
		return st.setNode(cmd.Node)
	case cmd.Chains != nil:
		return st.createFirstChains(cmd.Chains)
	case cmd.BeginSplit != nil:
		return st.beginSplit(cmd.BeginSplit)
	case cmd.FinishSplit != nil:
		return st.finishSplit(cmd.FinishSplit)
	}
	return st.executeGrowth(cmd)
}

// executeGrowth executes the commands that need chain.FeatureGrowth or a higher level.
func (st *State) executeGrowth(cmd Command) error {
	switch {
	case st.Feature < chain.FeatureGrowth:
		return ErrNeedsUpgrade
	case cmd.Intent != nil:
		return st.setIntent(cmd.Intent)
	case cmd.Pause != nil:
		st.Paused = *cmd.Pause
		return nil
	case cmd.RemoveStore != nil:
		return st.removeStore(*cmd.RemoveStore)
	case cmd.RemoveNode != nil:
		return st.removeNode(*cmd.RemoveNode)
	case cmd.AddChains != nil:
		return st.addChains(cmd.AddChains)
	case cmd.Coding != nil:
		return st.setCoding(cmd.Coding)
	case cmd.AddGroups != nil:
		return st.addGroups(cmd.AddGroups)
	case cmd.HandBack != nil:
		return st.askHandBack(cmd.HandBack)
	case st.Feature < chain.FeatureRepair:
		return ErrNeedsUpgrade
	case cmd.Maintain != nil:
		st.Maintenance = cmd.Maintain.replaceIn(st.Maintenance)
		return nil
	case cmd.Repair != nil:
		cmd.Repair.applyTo(&st.Repair)
		return nil
	case st.Feature < chain.FeatureSecrets:
		return ErrNeedsUpgrade
	case cmd.Trust != nil:
		return st.trust().change(cmd.Trust)
	case st.Feature < chain.FeatureRecovery:
		return ErrNeedsUpgrade
	case cmd.GiveUp != nil:
		return st.giveUpChain(cmd.GiveUp)
	case cmd.Release != nil:
		return st.losses().release(cmd.Release)
	case st.Feature < chain.FeatureCapacity:
		return ErrNeedsUpgrade
	case cmd.Choice != nil:
		return st.chooseCode(cmd.Choice)
	case st.Feature < chain.FeatureLayouts:
		return ErrNeedsUpgrade
	case cmd.Layout != nil:
		return st.setLayout(cmd.Layout)
	case cmd.Retire != nil:
		return st.retireCode(cmd.Retire)
	}
	return errors.New("empty command")
}

func (st *State) addStore(n NewStore, replaces chain.StoreID) error {
	if n.ID.IsZero() {
		return errors.New("store without id")
	}
	if st.Store(n.ID) != nil {
		return fmt.Errorf("store %s is known already", n.ID)
	}
	if err := st.checkNode(n.Node); err != nil {
		return err
	}
	s := &Store{Incarnation: max(n.Incarnation, 1)}
	s.Store = chain.Store{ID: n.ID, State: chain.StoreLive, Domain: n.Domain, Replaces: replaces, Node: n.Node, Class: n.Class}
	if node := st.Node(n.Node); node != nil {
		s.Intent = node.Intent
	}
	st.Stores = append(st.Stores, s)
	st.rememberAddition(s)
	return nil
}

func (st *State) setDomain(c *SetDomain) error {
	i := st.stores().index(c.ID)
	if i < 0 {
		return fmt.Errorf("store %s is not known", c.ID)
	}
	if err := st.checkNode(c.Node); err != nil {
		return err
	}
	next := *st.Stores[i]
	next.Domain, next.Node, next.Class = c.Domain, cmp.Or(c.Node, next.Node), c.Class
	st.Stores[i] = &next
	return nil
}

func (st *State) replace(c *ReplaceStore) error {
	i := st.stores().index(c.Old)
	if i < 0 {
		return fmt.Errorf("store %s is not known", c.Old)
	}
	if st.Stores[i].State != chain.StoreFailed {
		return fmt.Errorf("store %s has not failed: only a failed store is replaced", c.Old)
	}
	if err := st.addStore(c.Store, c.Old); err != nil {
		return err
	}
	next := *st.Stores[i]
	next.State = chain.StoreReplaced
	st.Stores[i] = &next
	return nil
}

// MaxFactor is the maximum replication factor.
const MaxFactor = 9

func (st *State) setFactor(c *SetFactor) error {
	if c.Automatic && !st.FactorGrows {
		return errors.New("the factor no longer grows by itself")
	}
	// The factor may just have grown to the one that an operator asks for.
	isReached := st.Feature >= chain.FeatureRepair && c.Factor == st.Factor
	if c.Expect != st.Factor && !isReached {
		return fmt.Errorf("the factor is %d, not %d", st.Factor, c.Expect)
	}
	if c.Factor < 1 || c.Factor > MaxFactor {
		return fmt.Errorf("factor %d, want 1 to %d", c.Factor, MaxFactor)
	}
	if err := checkFactor(c.Factor, st.Coding.Parity()); err != nil {
		return err
	}
	if c.Factor != st.Factor {
		st.remember(&Undo{Factor: st.Factor})
	}
	st.Factor, st.FactorGrows = c.Factor, false
	return nil
}

func (st *State) setFeature(c *SetFeature) error {
	if c.Level <= st.Feature {
		return fmt.Errorf("the feature level is %d already", st.Feature)
	}
	if err := nodeList(st.Nodes).checkSupport(c.Level, c.Without); err != nil {
		return err
	}
	st.Feature = c.Level
	return nil
}
