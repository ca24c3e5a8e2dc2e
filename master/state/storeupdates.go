package state

import (
	"slices"

	"catena/chain"
)

// storeUpdater plans the commands that bring the log's records of the stores in line with their health and with the offers.
//
// Invariant: a store is marked as failed before the command that replaces it.
type storeUpdater struct {
	st  *State
	obs *Observed
	out *batch
	// failing has the stores that one of the commands marks as failed.
	failing map[chain.StoreID]bool
}

// planStoreStates updates the state of the stores to what was observed.
func (su *storeUpdater) planStoreStates() {
	for _, s := range su.st.Stores {
		h, known := su.obs.Stores[s.ID]
		if !known || s.State == chain.StoreReplaced {
			continue
		}
		set := SetStoreState{ID: s.ID, Expect: s.State, Reason: h.Reason}
		switch {
		case h.Broken && !s.Broken, s.State == chain.StoreLive && !h.Alive:
			set.State, set.Broken = chain.StoreFailed, h.Broken
			put(&su.failing, s.ID, true)
		case s.State == chain.StoreFailed && h.Alive && !h.Broken:
			set.State, set.Incarnation, set.Reason = chain.StoreLive, h.Incarnation, ""
		default:
			continue
		}
		su.out.emit(Command{SetStore: &set})
	}
}

// planOffers adds the new stores that were offered, and updates the others.
func (su *storeUpdater) planOffers() {
	for _, o := range su.obs.Offers {
		if slices.Contains(su.st.RemovedNodes, o.Store.Node) {
			continue
		}
		if su.st.Feature < chain.FeatureGrowth {
			o.Store.Class = ""
		}
		if s := su.st.Store(o.Store.ID); s != nil {
			su.planKnown(s, o.Store)
			continue
		}
		old := su.st.Store(o.Replaces)
		switch {
		case old == nil || old.State == chain.StoreReplaced:
			su.out.emit(Command{AddStore: &AddStore{Store: o.Store}})
		case old.State == chain.StoreFailed || su.failing[old.ID]:
			su.out.emit(Command{Replace: &ReplaceStore{Old: old.ID, Store: o.Store}})
		default:
			// By offering a replacement, the operator has declared the old store lost. It is not broken: if
			// that was a mistake, it can return with its data.
			su.out.emit(Command{SetStore: &SetStoreState{ID: old.ID, Expect: old.State, State: chain.StoreFailed, Reason: "replaced by store " + o.Store.ID.String()}})
			su.out.emit(Command{Replace: &ReplaceStore{Old: old.ID, Store: o.Store}})
		}
	}
}

// planKnown updates the failure domain of a store that was offered. If it was replaced, the operator
// wants to use it again.
func (su *storeUpdater) planKnown(s *Store, offered NewStore) {
	if s.Removed {
		return
	}
	if !s.IsAt(offered) {
		su.out.emit(Command{Domain: &SetDomain{ID: s.ID, Domain: offered.Domain, Node: offered.Node, Class: offered.Class}})
	}
	if h := su.obs.Stores[s.ID]; s.State == chain.StoreReplaced && h.Alive && !h.Broken {
		su.out.emit(Command{SetStore: &SetStoreState{ID: s.ID, Expect: s.State, State: chain.StoreLive, Incarnation: h.Incarnation}})
	}
}
