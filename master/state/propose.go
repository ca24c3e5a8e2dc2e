package state

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"catena/chain"
)

// Proposal is a change that an operator previews or applies. It has at most one change.
type Proposal struct {
	Intent *SetIntent `json:"intent,omitempty"`
	Pause  *bool      `json:"pause,omitempty"`
	// Split splits a tablet at a chosen key. The admin API does not offer it.
	Split *BeginSplit `json:"split,omitempty"`
	// Revert applies State.Undo, and resumes moves.
	Revert bool `json:"revert,omitempty"`
	// Layout needs chain.FeatureLayouts.
	Layout *SetLayout `json:"layout,omitempty"`
	// Factor and Add can only be previewed.
	Factor uint8           `json:"factor,omitempty"`
	Add    []ProposedStore `json:"add,omitempty"`
	// AcceptDataLoss confirms a removal that may delete the only copies of writes that a forced start gave up.
	AcceptDataLoss bool `json:"accept_data_loss,omitempty"`
	// AcceptHostRisk confirms a drain, a removal or a revert after which the loss of one host can stop chains. Earlier releases know its key.
	AcceptHostRisk bool `json:"accept_crowding,omitempty"`
}

// ProposedStore is an empty store that does not exist yet.
type ProposedStore struct {
	Domain [4]string `json:"domain"`
	Class  string    `json:"class,omitempty"`
	// Capacity is Health.Free while it is empty, and Device is Health.Device.
	Capacity int64  `json:"capacity"`
	Device   string `json:"device,omitempty"`
	// Replaces is the store whose place it takes, or zero.
	Replaces chain.StoreID `json:"replaces,omitzero"`
}

// newStore returns the record of the i-th proposed store.
func (s ProposedStore) newStore(i int) NewStore {
	return NewStore{ID: ProposedID(i), Domain: s.Domain, Class: s.Class}
}

func (s ProposedStore) health() Health {
	return Health{Alive: true, Incarnation: 1, Free: s.Capacity, Full: s.Capacity <= 0, Device: s.Device}
}

// commands returns the commands that add the i-th proposed store. A store that it replaces is drained if it still works.
func (s ProposedStore) commands(st *State, i int) []Command {
	add := Command{AddStore: &AddStore{Store: s.newStore(i)}}
	switch old := st.Store(s.Replaces); {
	case old == nil || old.State == chain.StoreReplaced:
		return []Command{add}
	case old.State == chain.StoreFailed:
		return []Command{{Replace: &ReplaceStore{Old: old.ID, Store: s.newStore(i)}}}
	}
	return []Command{add, {Intent: &SetIntent{Stores: []chain.StoreID{s.Replaces}, Intent: chain.IntentRemove}}}
}

// ProposedID returns the id of the i-th ProposedStore in a Forecast.
func ProposedID(i int) chain.StoreID { return chain.StoreID{2: byte((i + 1) >> 8), 3: byte(i + 1)} }

// MaxProposedStores bounds the work of a preview.
const MaxProposedStores = 100

// Undo is the change that reverts the last one. One field is set.
type Undo struct {
	Intent *SetIntent `json:"intent,omitempty"`
	Factor uint8      `json:"factor,omitempty"`
}

func (st *State) remember(u *Undo) {
	if st.Feature >= chain.FeatureGrowth && len(st.Chains) > 0 {
		st.Undo = u
	}
}

// rememberAddition sets Undo to drain a new store, together with the stores that its node added just before.
func (st *State) rememberAddition(s *Store) {
	if !s.Replaces.IsZero() {
		return
	}
	undo := &SetIntent{Intent: chain.IntentDrain}
	if u := st.Undo; u != nil && u.Intent != nil && u.Intent.Intent == chain.IntentDrain {
		isSameChange := func(id chain.StoreID) bool { return st.Store(id).Node == s.Node && !st.IsNeeded(id) }
		undo.Stores = slices.DeleteFunc(slices.Clone(u.Intent.Stores), func(id chain.StoreID) bool { return !isSameChange(id) })
	}
	undo.Stores = append(undo.Stores, s.ID)
	st.remember(&Undo{Intent: undo})
}

// undo returns the command that reverts the last change. It returns false if there is none, or if a removal has made it final.
func (st *State) undo() (Command, bool) {
	u := st.Undo
	if u == nil {
		return Command{}, false
	}
	if u.Intent == nil {
		return Command{Factor: &SetFactor{Expect: st.Factor, Factor: u.Factor}}, true
	}
	c := *u.Intent
	c.Stores = slices.DeleteFunc(slices.Clone(c.Stores), func(id chain.StoreID) bool { return st.Store(id).Removed })
	return Command{Intent: &c}, len(c.Stores) > 0 || st.Node(c.Node) != nil
}

// Commands returns the commands that carry out the proposal, without op ids.
func (p *Proposal) Commands(st *State, obs Observed) ([]Command, error) {
	switch {
	case oneIf(p.Intent != nil)+oneIf(p.Pause != nil)+oneIf(p.Split != nil)+oneIf(p.Revert)+oneIf(p.Layout != nil)+oneIf(p.Factor != 0)+oneIf(len(p.Add) > 0) > 1:
		return nil, errors.New("a proposal has more than one change")
	case p.Intent != nil:
		return []Command{{Intent: p.Intent}}, nil
	case p.Pause != nil:
		return []Command{{Pause: p.Pause}}, nil
	case p.Split != nil && st.Feature < chain.FeatureSplit:
		return nil, ErrNeedsUpgrade
	case p.Split != nil:
		return []Command{{BeginSplit: p.Split}}, nil
	case p.Layout != nil && st.Feature < chain.FeatureLayouts:
		return nil, ErrNeedsUpgrade
	case p.Layout != nil:
		return []Command{{Layout: p.Layout}}, nil
	case p.Revert:
		return revert(st, obs)
	case p.Factor != 0:
		_, err := PreviewFactor(st, obs, p.Factor)
		return []Command{{Factor: &SetFactor{Expect: st.Factor, Factor: p.Factor}}}, err
	case len(p.Add) > MaxProposedStores:
		return nil, fmt.Errorf("%d new disks, want at most %d", len(p.Add), MaxProposedStores)
	}
	var cmds []Command
	for i, s := range p.Add {
		cmds = append(cmds, s.commands(st, i)...)
	}
	return cmds, nil
}

// lowersFactor reports whether a command lowers the factor. A revert never does, because that deletes copies, and needs the checks of `catena factor`.
func (c Command) lowersFactor(from uint8) bool {
	return c.Factor != nil && c.Factor.Factor < from
}

func revert(st *State, obs Observed) ([]Command, error) {
	cmd, ok := st.undo()
	if !ok {
		return nil, errors.New("there is no change to revert")
	}
	if f := cmd.Factor; f != nil {
		if cmd.lowersFactor(st.Factor) {
			return nil, fmt.Errorf("a revert would lower the factor; run `catena factor %d` instead", f.Factor)
		}
		if _, err := PreviewFactor(st, obs, f.Factor); err != nil {
			return nil, err
		}
	}
	return []Command{cmd, {Pause: new(false)}}, nil
}

// Preview returns the forecast after a proposal, or the reason why the log would refuse it. It changes nothing.
func Preview(st *State, obs Observed, p Proposal) (Forecast, error) {
	cmds, err := p.Commands(st, obs)
	if err != nil {
		return Forecast{}, err
	}
	after, err := st.cloneAndExecute(cmds)
	if err != nil {
		return Forecast{}, err
	}
	obs.Stores = maps.Clone(obs.Stores)
	for i, s := range p.Add {
		obs.Stores[ProposedID(i)] = s.health()
	}
	f := predict(after, obs, newTrial(st, after, obs, p.Layout != nil).forecast())
	for _, why := range []string{p.whyTooFewHosts(st, after, obs), st.whyLimitLifted(after)} {
		if why != "" {
			f.Notes = append(f.Notes, why+"; the change needs --accept-host-risk")
		}
	}
	return f, nil
}

// cloneAndExecute returns a copy of the state that has executed the commands.
func (st *State) cloneAndExecute(cmds []Command) (*State, error) {
	next := st.Clone()
	for _, cmd := range cmds {
		if err := next.execute(cmd); err != nil {
			return nil, err
		}
	}
	return next, nil
}
