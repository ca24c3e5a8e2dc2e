package state

import (
	"errors"
	"fmt"
	"slices"

	"catena/chain"
)

// A chain is the unit of balance and of repair, so a cluster with more stores needs more data chains. Their number never falls.
//
// Invariant: an added chain gets no chunks while it is pending. So its members may begin empty in any epoch. Otherwise
// members that never saw the first configuration would count as lost.

// maxAddedChains bounds the data chains that growth creates, so that a snapshot of the state fits in one message.
const maxAddedChains = 4096

// AddChains adds data chains to a running cluster.
type AddChains struct {
	// After is the id of the last chain. The command is refused if another one was added since.
	After chain.ChainID `json:"after"`
	// Members has the stores of each chain, from head to tail.
	Members [][]chain.StoreID `json:"members"`
}

func (st *State) lastChain() chain.ChainID {
	if len(st.Chains) == 0 {
		return 0
	}
	return st.Chains[len(st.Chains)-1].Config.Chain
}

// nextChain returns the id for a new chain. A split reserves the id of its child.
func (st *State) nextChain() chain.ChainID {
	id := max(st.lastChain()+1, chain.ChainID(st.firstID()))
	for _, c := range st.Chains {
		if c.Child != nil {
			id = max(id, c.Child.Chain+1)
		}
	}
	return id
}

func (st *State) addChains(c *AddChains) error {
	switch {
	case len(st.Chains) == 0:
		return errors.New("the cluster has no chains yet")
	case c.After != st.lastChain():
		return fmt.Errorf("the last chain is %d, not %d", st.lastChain(), c.After)
	case len(c.Members) == 0 || len(st.Chains)-len(st.Tablets)+len(c.Members) > maxDataChains:
		return fmt.Errorf("%d more data chains", len(c.Members))
	}
	live := map[chain.StoreID]bool{}
	for _, s := range st.LiveStores() {
		live[s.ID] = true
	}
	var added []*Chain
	first := st.nextChain()
	for i, members := range c.Members {
		next := st.newChain(first+chain.ChainID(i), chain.KindData, members)
		if len(members) != int(st.Factor) {
			return fmt.Errorf("chain %d has %d members, want %d", next.Config.Chain, len(members), st.Factor)
		}
		if err := next.check(live); err != nil {
			return err
		}
		next.Pending = true
		added = append(added, next)
	}
	st.Chains = append(st.Chains, added...)
	return nil
}

// addChains plans the data chains that the cluster lacks for its number of stores.
func (p *planner) addChains() {
	if p.st.Feature < chain.FeatureGrowth || len(p.st.Chains) == 0 || p.st.Paused {
		return
	}
	stores := slices.DeleteFunc(slices.Clone(p.st.Stores), func(s *Store) bool { return !s.Stays() || !p.obs.canJoin(p.st, s.ID) })
	lacking := min(p.obs.Limits.DataChains*len(stores)/4, maxAddedChains) - p.st.CountChains(chain.KindData)
	stores = slices.DeleteFunc(stores, func(s *Store) bool { return !p.room.hasSpare(s.ID) })
	if lacking <= 0 || len(stores) < int(p.st.Factor) {
		return
	}
	for _, c := range p.st.Chains {
		if c.Config.Kind == chain.KindData {
			p.load().heads[c.Config.Head().Store]++
			p.load().tails[c.Config.Tail().Store]++
		}
	}
	add := AddChains{After: p.st.lastChain()}
	for range lacking {
		add.Members = append(add.Members, p.load().place(stores, int(p.st.Factor)))
	}
	p.emit(Command{AddChains: &add})
}
