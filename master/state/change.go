package state

import (
	"errors"
	"fmt"
	"slices"

	"catena/chain"
)

// change replaces a chain's configuration with the next one, or refuses the command.
func (st *State) change(c *ChangeChain) error {
	i := st.chains().index(c.Chain)
	if i < 0 {
		return fmt.Errorf("chain %d is not known", c.Chain)
	}
	old := st.Chains[i]
	if c.Expect != old.Config.Epoch {
		return fmt.Errorf("chain %d is at epoch %s, not %s", c.Chain, old.Config.Epoch, c.Expect)
	}
	next, err := st.derive(old, c)
	if err != nil {
		return fmt.Errorf("chain %d: %s: %w", c.Chain, c.Kind, err)
	}
	if err := checkStep(old, next, c.Kind); err != nil {
		return err
	}
	if c.Kind == ChangeForce {
		st.Forced = append(st.Forced, Forced{Chain: c.Chain, Epoch: next.Config.Epoch, Replica: c.Replicas[0], Reason: c.Reason})
		st.stores().suspendRemovals(next)
		st.renewFence() // older rows may name a code that is being left
	}
	if c.Kind == ChangeRebuild {
		st.chains().fenceSiblings(next)
	}
	st.Chains[i] = next
	return nil
}

// derive applies one change to a copy of the chain.
func (st *State) derive(old *Chain, c *ChangeChain) (*Chain, error) {
	if len(c.Replicas) == 0 && c.Kind != ChangeResize {
		return nil, errors.New("names no replica")
	}
	if len(c.Replicas) > 1 && c.Kind != ChangeRemove {
		return nil, errors.New("names more than one replica")
	}
	n := old.clone()
	n.Config.Prev, n.Config.Epoch, n.HandBack = old.Config.Epoch, old.Config.Epoch.Next(), false
	var err error
	switch c.Kind {
	case ChangeRemove:
		err = n.remove(c)
	case ChangeJoin:
		err = n.join(st, c.Replicas[0])
		n.Leaver = c.Leaver
	case ChangeDrop:
		err = n.drop(c)
	case ChangePromote:
		err = n.promote(c)
	case ChangeSettle:
		err = n.settle(c)
	case ChangeRestart:
		err = n.restart(c)
	case ChangeRotate:
		err = n.rotate(st, c.Replicas[0], !c.Choice)
	case ChangeDamage:
		err = n.markDamage(st, c.Replicas[0], c.Damaged)
	case ChangeNarrow:
		err = n.narrow(st, c.Replicas[0])
	case ChangeResize:
		err = n.resize(c)
	case ChangeForce:
		err = n.force(c)
	case ChangeRebuild:
		err = n.rebuild(st, c)
	default:
		err = errors.New("is not known")
	}
	if err != nil {
		return nil, err
	}
	n.finish(st)
	if st.Feature >= chain.FeatureServed {
		n.recordServed(&old.Config)
	}
	return n, nil
}

// remove removes serving members. Members that failed together leave in one step: intermediate
// configurations would shrink the recoverable set to members that are known to be dead.
func (n *Chain) remove(c *ChangeChain) error {
	cfg := &n.Config
	if c.Choice && len(c.Replicas) != 1 {
		return errors.New("only one member at a time can be removed by choice")
	}
	for _, r := range c.Replicas {
		p := cfg.Position(r)
		if p < 0 {
			return fmt.Errorf("%s does not serve", r)
		}
		if c.Choice && cfg.IsSettled(r) && len(cfg.Settled) < len(cfg.Serving) {
			return fmt.Errorf("%s is settled and another member is not yet", r)
		}
		if c.Choice && len(cfg.Serving)-1 < int(cfg.MinAck) {
			return fmt.Errorf("without %s the chain could not commit", r)
		}
		cfg.Serving = slices.Delete(cfg.Serving, p, p+1)
		n.retire(r, c.Void)
		n.Former[len(n.Former)-1].Moved = c.Choice && r.Store == n.Leaver.Store
	}
	if len(cfg.Serving) == 0 {
		return errors.New("no member would serve")
	}
	if len(cfg.Settled) == 0 {
		return errors.New("no settled member would serve")
	}
	return nil
}

// retire makes a member a former member.
func (n *Chain) retire(r chain.ReplicaID, void bool) {
	same := func(x chain.ReplicaID) bool { return x == r }
	n.Config.Settled = slices.DeleteFunc(n.Config.Settled, same)
	n.Promoted = slices.DeleteFunc(n.Promoted, func(p Promotion) bool { return p.Replica == r })
	void = void || n.isSuspect(r)
	n.Suspect = slices.DeleteFunc(n.Suspect, same)
	n.Former = slices.DeleteFunc(n.Former, func(f Former) bool { return f.Replica.Store == r.Store })
	n.Former = append(n.Former, Former{Replica: r, Void: void})
}

// join adds a joiner. It is a new incarnation, or a former member with intact rows that may be
// truncated. Replicas in the recoverable set may not be truncated.
func (n *Chain) join(st *State, r chain.ReplicaID) error {
	cfg := &n.Config
	if len(cfg.Syncing) > 0 {
		return fmt.Errorf("%s is joining already", cfg.Syncing[0])
	}
	if s := st.Store(r.Store); s == nil || s.State != chain.StoreLive {
		return fmt.Errorf("store %s is not live", r.Store)
	}
	if slices.ContainsFunc(cfg.Serving, func(m chain.ReplicaID) bool { return m.Store == r.Store }) {
		return fmt.Errorf("store %s serves already", r.Store)
	}
	if st.chains().hasSiblingOn(n, r.Store) {
		return fmt.Errorf("store %s has another position of the group", r.Store)
	}
	if want := n.joiner(r.Store); r != want && !st.losses().rejoinedAfterForce(n, r, st.Feature) {
		return fmt.Errorf("%s would have to be incarnation %d", r, want.Incarnation)
	}
	if r.Incarnation == n.Next {
		n.Next++
		n.Unfilled = append(n.Unfilled, r)
	}
	n.Former = slices.DeleteFunc(n.Former, func(f Former) bool { return f.Replica.Store == r.Store })
	cfg.Syncing = []chain.ReplicaID{r}
	return nil
}

// joiner returns the replica as which a store would join.
func (c *Chain) joiner(id chain.StoreID) chain.ReplicaID {
	f, ok := c.former(id)
	if ok && !f.Void && !slices.Contains(c.Config.Recoverable, f.Replica) {
		return f.Replica
	}
	return chain.ReplicaID{Store: id, Incarnation: c.Next}
}

func (n *Chain) drop(c *ChangeChain) error {
	if !n.Config.IsSyncing(c.Replicas[0]) {
		return fmt.Errorf("%s is not joining", c.Replicas[0])
	}
	n.Config.Syncing = nil
	n.retire(c.Replicas[0], c.Void)
	return nil
}

// promote makes the joiner the tail. It was part of the commit path when it was reported in
// sync, and remains so only within the epoch of that report.
func (n *Chain) promote(c *ChangeChain) error {
	cfg, r := &n.Config, c.Replicas[0]
	if !cfg.IsSyncing(r) {
		return fmt.Errorf("%s is not joining", r)
	}
	if c.Reported != c.Expect {
		return fmt.Errorf("%s was in sync in epoch %s only", r, c.Reported)
	}
	if len(cfg.Settled) < len(cfg.Serving) {
		return errors.New("the tail has not settled yet")
	}
	if n.isSuspect(r) {
		return fmt.Errorf("%s is on a store that failed since", r)
	}
	cfg.Syncing = nil
	n.Unfilled = slices.DeleteFunc(n.Unfilled, func(u chain.ReplicaID) bool { return u == r })
	cfg.Serving = append(cfg.Serving, r)
	n.Promoted = append(n.Promoted, Promotion{Replica: r, Epoch: cfg.Epoch})
	if cfg.Kind.HasChunks() {
		// Members of data chains need no lease, and a joiner on the commit path has every
		// acknowledged chunk.
		cfg.Settled = append(cfg.Settled, r)
	}
	return nil
}

func (n *Chain) settle(c *ChangeChain) error {
	cfg, r := &n.Config, c.Replicas[0]
	if cfg.Position(r) < 0 {
		return fmt.Errorf("%s does not serve", r)
	}
	if cfg.IsSettled(r) {
		return fmt.Errorf("%s is settled already", r)
	}
	if at := n.promotedAt(r); c.Reported.Less(at) || c.Expect.Less(c.Reported) {
		return fmt.Errorf("%s held a lease in epoch %s, promoted in %s", r, c.Reported, at)
	}
	cfg.Settled = append(cfg.Settled, r)
	return nil
}

// restart restarts a dead chain with a single member of its recoverable set. Two could have
// diverged, and only joiners are truncated.
func (n *Chain) restart(c *ChangeChain) error {
	r := c.Replicas[0]
	if !slices.Contains(n.Config.Recoverable, r) {
		return fmt.Errorf("%s is not in the recoverable set", r)
	}
	if f, ok := n.former(r.Store); ok && f.Replica == r && f.Void {
		return fmt.Errorf("the rows of %s are void", r)
	}
	n.startFrom(r)
	return nil
}

// force restarts the chain with any known replica. Writes that only the others have are lost.
func (n *Chain) force(c *ChangeChain) error {
	r := c.Replicas[0]
	f, ok := n.former(r.Store)
	if !n.Config.Member(r) && !slices.Contains(n.Config.Recoverable, r) && !(ok && f.Replica == r && !f.Discarded) {
		return fmt.Errorf("the chain knows no replica %s", r)
	}
	if n.isCoded() {
		return errors.New("a position of a coding group is rebuilt from the others, and from what its former members have")
	}
	if c.Reason == "" {
		return errors.New("needs a reason")
	}
	n.startFrom(r)
	n.Config.Recoverable = []chain.ReplicaID{r}
	// The others may have writes that are lost now. They can never join with their rows again.
	for i := range n.Former {
		n.Former[i].Void = true
	}
	return nil
}

func (n *Chain) startFrom(r chain.ReplicaID) {
	for _, m := range slices.Concat(n.Config.Serving, n.Config.Syncing) {
		if m != r {
			n.retire(m, false)
		}
	}
	n.Former = slices.DeleteFunc(n.Former, func(f Former) bool { return f.Replica.Store == r.Store })
	n.Config.Serving = []chain.ReplicaID{r}
	n.Config.Settled = []chain.ReplicaID{r}
	n.Config.Syncing = nil
}

// resize sets factor and min_ack. min_ack rises only when enough members serve, so that the
// chain can keep committing.
func (n *Chain) resize(c *ChangeChain) error {
	cfg := &n.Config
	if c.Factor == cfg.Factor && c.MinAck == cfg.MinAck {
		return errors.New("changes nothing")
	}
	if c.Factor < 1 || c.Factor > MaxFactor || c.MinAck < 1 || c.MinAck > c.Factor {
		return fmt.Errorf("factor %d with min_ack %d", c.Factor, c.MinAck)
	}
	if c.MinAck > cfg.MinAck && len(cfg.Serving) < int(c.MinAck) {
		return fmt.Errorf("%d members, min_ack %d", len(cfg.Serving), c.MinAck)
	}
	cfg.Factor, cfg.MinAck = c.Factor, c.MinAck
	return nil
}

// finish derives the rest of the configuration from its members: the order of the settled ones
// and the recoverable set. It also drops records that are no longer needed.
func (n *Chain) finish(st *State) {
	cfg := &n.Config
	var settled []chain.ReplicaID
	for _, r := range cfg.Serving {
		if cfg.IsSettled(r) {
			settled = append(settled, r)
		}
	}
	cfg.Settled = settled
	if cfg.Writable() {
		cfg.Recoverable = slices.Clone(settled)
	} else {
		n.dropVoid()
	}
	n.Unfilled = slices.DeleteFunc(n.Unfilled, func(r chain.ReplicaID) bool {
		f, was := n.former(r.Store)
		isDecoding := n.IsRebuilding() && r == cfg.Head()
		return !cfg.IsSyncing(r) && !isDecoding && !(was && f.Replica == r)
	})
	if len(cfg.Serving)+len(cfg.Syncing) <= int(cfg.Factor) || !n.HasMember(n.Leaver.Store) {
		n.Leaver = Leaver{} // the move has ended, or has become a repair
	}
	n.Damaged = slices.DeleteFunc(n.Damaged, func(r chain.ReplicaID) bool { return cfg.Position(r) < 0 })
	n.Suspect = slices.DeleteFunc(n.Suspect, func(r chain.ReplicaID) bool {
		return !cfg.Member(r) && !slices.Contains(cfg.Recoverable, r)
	})
}

// dropVoid removes void replicas from the recoverable set. Settled serving members are always in
// it, because they have every acknowledged write.
func (n *Chain) dropVoid() {
	cfg := &n.Config
	cfg.Recoverable = slices.DeleteFunc(cfg.Recoverable, func(r chain.ReplicaID) bool {
		f, ok := n.former(r.Store)
		return ok && f.Replica == r && f.Void
	})
	for _, r := range cfg.Settled {
		if !slices.Contains(cfg.Recoverable, r) {
			cfg.Recoverable = append(cfg.Recoverable, r)
		}
	}
}

// checkStep checks the rules for a new configuration. It deliberately repeats what derive
// ensures, in a different form.
func checkStep(old, next *Chain, kind ChangeKind) error {
	a, b := &old.Config, &next.Config
	errs := []error{b.Validate()}
	bad := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf("chain %d epoch %s: "+format, append([]any{b.Chain, b.Epoch}, args...)...))
	}
	if b.Chain != a.Chain || b.Kind != a.Kind || b.Prev != a.Epoch || b.Epoch != a.Epoch.Next() {
		bad("does not follow %s", a.Epoch)
	}
	fromScratch := kind == ChangeForce || kind == ChangeRebuild
	restart := kind == ChangeRestart || fromScratch
	for _, r := range b.Serving {
		from := a.Position(r) >= 0 || kind == ChangePromote && a.IsSyncing(r) ||
			kind == ChangeRestart && slices.Contains(a.Recoverable, r) || fromScratch
		if !from {
			bad("%s serves without having joined", r)
		}
	}
	if len(b.Serving) > len(a.Serving)+1 || len(b.Syncing) > 1 {
		bad("more than one member came at once")
	}
	if kind == ChangeRotate {
		head, rest := b.Serving[:1], b.Serving[1:]
		if !slices.Equal(a.Serving, slices.Concat(rest, head)) {
			bad("more changed than the position of the tail")
		}
	} else if !restart && !inOrder(a.Serving, b.Serving) {
		bad("the order of the members changed")
	}
	if restart && len(b.Serving) != 1 {
		bad("a dead chain starts from one member")
	}
	if !slices.ContainsFunc(b.Settled, func(r chain.ReplicaID) bool {
		return a.IsSettled(r) || fromScratch || kind == ChangeRestart && slices.Contains(a.Recoverable, r)
	}) {
		bad("no member was settled before")
	}
	if b.Writable() && !slices.Equal(b.Recoverable, b.Settled) {
		bad("the recoverable set is not the settled members")
	}
	if !b.Writable() && kind != ChangeForce && !subset(b.Recoverable, slices.Concat(a.Recoverable, b.Settled)) {
		bad("the recoverable set below min_ack has a new member")
	}
	if next.Next < old.Next {
		bad("incarnations went back")
	}
	return errors.Join(errs...)
}

// inOrder reports whether the members that are in both a and b have the same order.
func inOrder(a, b []chain.ReplicaID) bool {
	last := -1
	for _, r := range b {
		if i := slices.Index(a, r); i >= 0 {
			if i < last {
				return false
			}
			last = i
		}
	}
	return true
}

func subset(a, b []chain.ReplicaID) bool {
	return !slices.ContainsFunc(a, func(r chain.ReplicaID) bool { return !slices.Contains(b, r) })
}
