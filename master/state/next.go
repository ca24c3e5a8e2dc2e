package state

import "catena/chain"

// Next plans the commands that bring the state closer to the desired one. They are to be applied
// in order, and there is at most one for each chain. Next is deterministic, including the op ids.
func Next(st *State, obs Observed) []Command { return plan(st, obs).out.cmds }

// plan runs the planner.
func plan(st *State, obs Observed) *planner {
	p := newPlanner(st, obs)
	if st.Cluster.IsZero() {
		return p
	}
	p.updater.planStoreStates()
	p.updater.planOffers()
	p.growFactor()
	p.repairer.planRepairs()
	p.splitter.finishSplits()
	p.copies.planRebuilds()
	p.copies.planJoins()
	if p.out.isEmpty() {
		p.adder.addChains()
	}
	if p.out.isEmpty() {
		p.adder.addGroups()
	}
	if p.out.isEmpty() {
		p.splitter.beginSplit()
	}
	if p.out.isEmpty() && obs.Limits.Rebalance {
		p.balancer.rebalance()
	}
	return p
}

// planner connects the parts of one run of Next. ../PLANNER.md has a table of them.
//
// Invariant: a part knows only those above it in that table, and never the planner. No part changes st or obs.
type planner struct {
	st  *State
	obs *Observed
	out *batch

	// These parts answer questions.
	members  *memberStatus
	disputes *disputes
	cluster  *clusterView
	chooser  *chooser

	// These plan commands.
	updater  *storeUpdater
	repairer *repairer
	copies   *copyPlanner
	adder    *chainAdder
	splitter *splitter
	balancer *balancer

	// These answer operators.
	losses    *lossChecker
	explainer *explainer
}

func newPlanner(st *State, observed Observed) *planner {
	st = st.indexed()
	obs, out := &observed, newBatch(st)
	members := newMemberStatus(st, obs)
	reported := members.reports
	bans := &bans{evictions: obs.Evictions, now: obs.Now, limits: &obs.Limits, hostOf: st.stores().hostOf}
	disputes := newDisputes(st, obs, members)

	cluster := newClusterView(st, obs, bans, func(id chain.ChainID) bool { return reported.HasAny(id) || disputes.hasComplaints(id) })
	space := newSpace(cluster, obs.Held, st.ssdUse())
	cluster.measureUsage(&st.Coding, obs)
	copyLimiter := newCopyLimiter(cluster, space, &obs.Limits, st.Feature)
	copyLimiter.countCopies(func(c *chainView) bool {
		return c.working() >= members.wanted(c.Chain) && !disputes.hasComplaints(c.Config.Chain)
	})
	waits := &waits{st: st, obs: obs, members: members, bans: bans, cluster: cluster, space: space, lastArrival: lastArrival(cluster.stores)}
	chooser := &chooser{reports: reported, members: members, bans: bans, cluster: cluster, space: space, copyLimiter: copyLimiter, waits: waits}

	p := &planner{st: st, obs: obs, out: out, members: members, disputes: disputes, cluster: cluster, chooser: chooser}
	p.updater = &storeUpdater{st: st, obs: obs, out: out}
	p.repairer = &repairer{
		st: st, obs: obs, reports: reported, members: members, bans: bans, disputes: disputes, cluster: cluster,
		space: space, copyLimiter: copyLimiter, waits: waits, chooser: chooser, out: out,
	}
	p.copies = &copyPlanner{
		st: st, obs: obs, reports: reported, members: members, cluster: cluster, space: space, copyLimiter: copyLimiter, waits: waits, chooser: chooser, out: out,
	}
	p.adder = &chainAdder{st: st, limits: &obs.Limits, cluster: cluster, out: out}
	p.splitter = &splitter{st: st, obs: obs, reports: reported, members: members, cluster: cluster, out: out}
	p.balancer = &balancer{
		st: st, obs: obs, members: members, bans: bans, cluster: cluster, space: space, copyLimiter: copyLimiter, chooser: chooser, copies: p.copies, out: out,
		traffic: newTraffic(st, obs), lacksRoom: make([]bool, len(cluster.stores)),
	}
	p.losses = &lossChecker{st: st, obs: obs, reports: reported, members: members}
	p.explainer = &explainer{
		st: st, obs: obs, members: members, bans: bans, disputes: disputes, cluster: cluster, space: space, waits: waits, chooser: chooser, losses: p.losses,
	}
	return p
}
