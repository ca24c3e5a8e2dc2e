package state

import (
	"fmt"
	"slices"

	"catena/chain"
)

// storeTable is State.Stores with its index. Its methods change that State.
//
// Invariant: clones of a State share the records, so a change replaces a record with a copy. No store changes its position.
type storeTable struct {
	list []*Store
	// indexes is State.storeIndexes.
	indexes map[chain.StoreID]int
}

func (st *State) stores() storeTable { return storeTable{list: st.Stores, indexes: st.storeIndexes} }

// get is State.Store.
func (tb storeTable) get(id chain.StoreID) *Store {
	if i := tb.index(id); i >= 0 {
		return tb.list[i]
	}
	return nil
}

func (tb storeTable) index(id chain.StoreID) int {
	if i, ok := tb.indexes[id]; ok {
		return i
	}
	return slices.IndexFunc(tb.list, func(s *Store) bool { return s.ID == id })
}

// staying returns the stores that stay, including absent and broken ones.
func (tb storeTable) staying() []*Store {
	return slices.DeleteFunc(slices.Clone(tb.list), func(s *Store) bool { return !s.Stays() })
}

// countStaying returns the number of stores that stay and have had no I/O error.
func (tb storeTable) countStaying() (n int) {
	for _, s := range tb.list {
		n += oneIf(s.Stays() && !s.Broken)
	}
	return n
}

func (tb storeTable) isDraining(id chain.StoreID) bool {
	s := tb.get(id)
	return s != nil && s.Intent != ""
}

// losesStoreSince reports whether a store that stayed in before no longer stays.
func (tb storeTable) losesStoreSince(before storeTable) bool {
	return slices.ContainsFunc(tb.list, func(s *Store) bool { return !s.Stays() && before.get(s.ID).Stays() })
}

// hostOf returns the host of a store; zero if the store is unknown.
func (tb storeTable) hostOf(id chain.StoreID) hostPath {
	if s := tb.get(id); s != nil {
		return hostPath(s.Domain[:3])
	}
	return hostPath{}
}

// countHosts returns the number of hosts with a store for which counts returns true.
func (tb storeTable) countHosts(counts func(*Store) bool) int {
	hosts := map[hostPath]bool{}
	for _, s := range tb.list {
		if counts(s) {
			hosts[tb.hostOf(s.ID)] = true
		}
	}
	return len(hosts)
}

// setState changes the state of a store. After an I/O error, it marks the replicas on the store as suspect.
func (tb storeTable) setState(c *SetStoreState, chains chainList) error {
	i := tb.index(c.ID)
	if i < 0 {
		return fmt.Errorf("store %s is not known", c.ID)
	}
	old := tb.list[i]
	if old.Removed {
		return fmt.Errorf("store %s was removed", c.ID)
	}
	if old.State != c.Expect {
		return fmt.Errorf("store %s is in state %d, not %d", c.ID, old.State, c.Expect)
	}
	next := *old
	next.State = c.State
	switch {
	case c.State == chain.StoreFailed && old.State != chain.StoreReplaced:
		if old.State == chain.StoreFailed && (old.Broken || !c.Broken) {
			return fmt.Errorf("store %s has failed already", c.ID)
		}
		next.Broken, next.Reason = c.Broken, c.Reason
		if c.Broken {
			chains.markSuspect(c.ID)
		}
	case c.State == chain.StoreLive && old.State != chain.StoreLive:
		// After an I/O error the store gets a new incarnation, whatever it reports.
		next.Incarnation = max(old.Incarnation, c.Incarnation)
		if old.Broken {
			next.Incarnation = max(old.Incarnation+1, c.Incarnation)
		}
		next.Broken, next.Reason = false, ""
		tb.keepBoth(c.ID)
	default:
		return fmt.Errorf("store %s cannot change from state %d to %d", c.ID, old.State, c.State)
	}
	tb.list[i] = &next
	return nil
}

// keepBoth makes the store that has replaced another one an additional store, if there is one.
func (tb storeTable) keepBoth(id chain.StoreID) {
	for i, s := range tb.list {
		if s.Replaces == id {
			next := *s
			next.Replaces = chain.StoreID{}
			tb.list[i] = &next
		}
	}
}

// suspendRemovals turns the pending removals of a forced chain's former members into drains. Their stores may have the only copies
// of the writes that were given up, and nobody has agreed to delete these.
func (tb storeTable) suspendRemovals(forced *Chain) {
	for i, s := range tb.list {
		if f, was := forced.former(s.ID); was && !f.Discarded && s.Intent == chain.IntentRemove {
			kept := *s
			kept.Intent = chain.IntentDrain
			tb.list[i] = &kept
		}
	}
}
