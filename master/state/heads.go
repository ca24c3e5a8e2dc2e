package state

import (
	"slices"

	"catena/chain"
)

// A member joins at the tail, so the first host of a cluster, or the first one that was restarted, would head most data chains.
// It would receive every upload, and the other gateways would have no local head.
//
// Invariant: each rotation lowers the sum of the squares of the hosts' excess heads, so the rotations end.

const spreadsHeads = "it spreads the heads over the hosts"

// spreadHeadsAfter is the time without rotations after a store has returned. Each step of a rolling restart waits until the chains
// stop changing, and the next step would undo the rotations.
const spreadHeadsAfter = 3600 * chain.Second

// headCount compares the data chains that a host heads with its part of those that it serves.
type headCount struct{ heads, due float64 }

func (h headCount) excess() float64 { return h.heads - h.due }

// spreadHeads makes the tails of some data chains their heads. A new epoch fails the chain's open chunks and makes its members
// compare their lists. So a host takes part in one rotation at a time, and small differences cause none.
func (bl *balancer) spreadHeads(movable []*chainView) {
	if bl.st.Feature < chain.FeatureRepair || bl.mayBeRestarting() {
		return
	}
	hostOf := func(s *storeView) int32 { return s.path[hostLevel] }
	hosts := make([]headCount, len(bl.cluster.load.domains)+1)
	for i := range bl.cluster.chains {
		if c := &bl.cluster.chains[i]; c.Config.Kind == chain.KindData {
			hosts[hostOf(c.stores[0])].heads++
			for _, s := range c.serving() {
				hosts[hostOf(s)].due += 1 / float64(len(c.serving()))
			}
		}
	}
	isTaken := make([]bool, len(hosts))
	for _, c := range movable {
		from, to := hostOf(c.stores[0]), hostOf(c.tail())
		isUneven := hosts[from].excess()-hosts[to].excess() > max(1.5, hosts[from].due/4)
		if c.Config.Kind == chain.KindData && isUneven && !isTaken[from] && !isTaken[to] && bl.mayRotate(c) {
			isTaken[from], isTaken[to] = true, true
			bl.out.change(c.Chain, ChangeChain{Kind: ChangeRotate, Replicas: []chain.ReplicaID{c.Config.Tail()}, Choice: true, Reason: spreadsHeads})
		}
	}
}

// mayBeRestarting reports whether a store has returned within spreadHeadsAfter.
func (bl *balancer) mayBeRestarting() bool {
	return slices.ContainsFunc(bl.cluster.stores, func(s *storeView) bool {
		return s.isUp && s.health.Flaps > 0 && int64(bl.obs.Now-s.health.Since) < spreadHeadsAfter
	})
}

// mayRotate reports whether a chain is sound, and the link from its tail to its head is not known to be broken.
func (bl *balancer) mayRotate(c *chainView) bool {
	isAboutLink := func(k Complaint) bool { return k.Kind == chain.ReportUnreachable }
	return c.isSteady && !c.Pending && len(bl.obs.Evictions) == 0 && !slices.ContainsFunc(bl.obs.Complaints, isAboutLink)
}
