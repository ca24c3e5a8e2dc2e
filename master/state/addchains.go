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

const (
	// maxAddedChains bounds the data chains that growth creates, and the positions of each code. It is enough for 3,000 stores.
	maxAddedChains = 24000
	// oldMaxAddedChains applies below chain.FeatureRepair, where a snapshot of the state must fit in one message.
	oldMaxAddedChains = 4096
	// maxNewReplicas bounds the replicas that one command adds. A failover waits while they are placed.
	maxNewReplicas = 384
	// maxSharedChains is load.maxShared for data chains. If one of two stores is lost, the other may be the source of all that they shared.
	maxSharedChains = 4
)

// roomForChains returns how many chains with this many members the next command may add.
func (cl chainList) roomForChains(members int) int {
	return min(maxNewReplicas/members, maxDataChains-len(cl))
}

// AddChains adds data chains to a running cluster.
type AddChains struct {
	// After is the id of the last chain. The command is refused if another one was added since.
	After chain.ChainID `json:"after"`
	// Members has the stores of each chain, from head to tail.
	Members [][]chain.StoreID `json:"members"`
}

// nextChain returns the id for a new chain. A split reserves the id of its child.
func (st *State) nextChain() chain.ChainID {
	id := max(st.chains().lastID()+1, st.Coding.Retired.Last()+1, chain.ChainID(st.firstID()))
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
	case c.After != st.chains().lastID():
		return fmt.Errorf("the last chain is %d, not %d", st.chains().lastID(), c.After)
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
		next := newChain(first+chain.ChainID(i), chain.KindData, st.Factor, members)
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

// chainAdder plans the data chains and the coding groups that a cluster lacks for its number of stores.
//
// Invariant: it adds nothing that would be spread over fewer hosts than the cluster allows.
type chainAdder struct {
	st      *State
	limits  *Limits
	cluster *clusterView
	out     *batch
	// blockedCode is a code that gets no new groups because the usable stores cannot meet its spread limit. It is zero if there is none.
	blockedCode chain.Code
}

// addChains plans the data chains that the cluster lacks for its number of stores.
func (ca *chainAdder) addChains() {
	if ca.st.Feature < chain.FeatureGrowth || len(ca.st.Chains) == 0 || ca.st.Paused {
		return
	}
	usable, most := ca.cluster.storesForChunks(), maxAddedChains
	if ca.st.Feature < chain.FeatureRepair {
		most = oldMaxAddedChains
	}
	lacking := min(min(ca.limits.DataChains*len(usable)/4, most)-ca.st.CountChains(chain.KindData), ca.st.chains().roomForChains(int(ca.st.Factor)))
	usable = slices.DeleteFunc(usable, func(s *storeView) bool { return !s.room.hasSpare() })
	stores := recordsOf(usable)
	if lacking <= 0 || len(stores) < int(ca.st.Factor) {
		return
	}
	hosts := map[hostPath]bool{}
	for _, s := range stores {
		hosts[ca.st.stores().hostOf(s.ID)] = true
	}
	if len(hosts) < min(int(ca.st.Factor), ca.st.StorageHosts()) {
		return // the copies would share a host, and no move could separate them
	}
	l := newLoad(ca.st.Stores)
	l.maxShared = maxSharedChains
	setShares(usable)
	for i, s := range l.viewsOf(stores) {
		s.roles.share = usable[i].roles.share
	}
	for i := range ca.cluster.chains {
		if c := &ca.cluster.chains[i]; c.Config.Kind == chain.KindData {
			members := l.viewsOf(recordsOf(c.serving()))
			countChain(members)
			members[0].roles.heads++
			members[len(members)-1].roles.tails++
		}
	}
	add := AddChains{After: ca.st.chains().lastID()}
	for range lacking {
		add.Members = append(add.Members, l.place(stores, int(ca.st.Factor)))
	}
	ca.out.emit(Command{AddChains: &add})
}
