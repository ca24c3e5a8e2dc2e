package state

import (
	"slices"

	"catena/chain"
)

// The state may change during a search for moves. A move stays valid if nothing that it depends on has changed: it is then as if
// it had been committed before those changes. So a busy cluster still makes progress.

// Moves is the result of a search for moves, with what the search has assumed.
type Moves struct {
	cmds   []Command
	st     *State
	health map[chain.StoreID]Health
}

// FindMoves is like Next, for a state in which Next plans nothing without Limits.Rebalance.
func FindMoves(st *State, obs Observed) Moves { return Moves{Next(st, obs), st, obs.Stores} }

// IsEmpty reports whether the search has found nothing.
func (m Moves) IsEmpty() bool { return len(m.cmds) == 0 }

// StillValid returns the commands that suit a later state, and the present health of the stores.
func (m Moves) StillValid(now *State, health map[chain.StoreID]Health) []Command {
	if m.IsEmpty() || now.Paused != m.st.Paused || now.Factor != m.st.Factor || now.Feature != m.st.Feature {
		return nil
	}
	changed := m.changedStores(now, health)
	filling, copying := m.newCopies(now)
	isChanged := func(r chain.ReplicaID) bool { return changed[r.Store] }
	isStaleTarget := func(r chain.ReplicaID) bool {
		was := m.health[r.Store].Free // small writes take from the spare space that a move leaves
		return changed[r.Store] || filling[now.Store(r.Store).Domain] || health[r.Store].Free < was-max(was, 0)/16
	}
	isStaleChain := func(old *Chain) bool {
		c := now.Chain(old.Config.Chain)
		return c == nil || c.Config.Epoch != old.Config.Epoch || c.Child != nil || slices.ContainsFunc(c.Config.Serving, isChanged)
	}
	return slices.DeleteFunc(slices.Clone(m.cmds), func(cmd Command) bool {
		if cmd.Change == nil {
			return now.Version != m.st.Version
		}
		c := m.st.Chain(cmd.Change.Chain)
		return slices.ContainsFunc(append(m.st.Siblings(c), c), isStaleChain) || copying[c.Config.Tail().Store] || slices.ContainsFunc(cmd.Change.Replicas, isStaleTarget)
	})
}

// changedStores returns the stores whose record or condition has changed since the search began.
func (m Moves) changedStores(now *State, health map[chain.StoreID]Health) map[chain.StoreID]bool {
	changed := map[chain.StoreID]bool{}
	for i, s := range m.st.Stores {
		a, b := m.health[s.ID], health[s.ID]
		changed[s.ID] = i >= len(now.Stores) || *now.Stores[i] != *s ||
			a.Alive != b.Alive || b.Alive && a.Since != b.Since || a.Broken != b.Broken || a.Full != b.Full || a.HadDamage != b.HadDamage
	}
	return changed
}

// newCopies returns the disks that have gained a replica since the search began, and the stores that fill these replicas. The
// search has counted them neither against room, nor against the limits on joiners.
func (m Moves) newCopies(now *State) (filling map[[4]string]bool, copying map[chain.StoreID]bool) {
	filling, copying = map[[4]string]bool{}, map[chain.StoreID]bool{}
	for _, c := range now.Chains {
		old := m.st.Chain(c.Config.Chain)
		if old == c || old == nil { // a new chain is empty, or shares the rows of its parent
			continue
		}
		for _, r := range slices.Concat(c.Config.Serving, c.Config.Syncing) {
			if !old.Config.Member(r) {
				filling[now.Store(r.Store).Domain], copying[c.Config.Tail().Store] = true, true
			}
		}
	}
	return filling, copying
}
