package chaintest

import (
	"bytes"
	"maps"
	"slices"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
)

// This file is the master's part in a split, by the rules of ../SPLIT.md. A published child is a chain like the first one, on the
// same nodes, with its own planner.

const (
	// splitKeys is the number of keys in a run with splits.
	splitKeys = 4
	// splitsPerRun lets a parent or a child split again.
	splitsPerRun = 2
)

// splitMaster is the master's state beyond that of each chain.
type splitMaster struct {
	// maps has all published maps, oldest first.
	maps []*chain.Map
	// children has the chain of each split that has begun.
	children map[chain.ChainID]*indexChain
	// configured has the chains of which a disk has stored a configuration.
	configured map[chain.ChainID]bool
	// started is the number of children that have started.
	started int
}

// isActive reports whether a split has yet to begin, or a child to start.
func (s *splitMaster) isActive() bool { return s.started < splitsPerRun }

// splitState is the tablet of a chain.
type splitState struct {
	// tablet is the range in the newest map.
	tablet chain.Tablet
	// since is the position at which a child's log begins.
	since   index.Applied
	started bool
	// pending is the split that the master has asked for, or nil.
	pending *pendingSplit
}

type pendingSplit struct {
	child *indexChain
	// reports has the epoch in which each replica last reported the child.
	reports map[chain.ReplicaID]chain.Epoch
	// serving has the members when the split began.
	serving []chain.ReplicaID
	// notBefore delays the publication, so that members change during the split.
	notBefore Real
}

// setSplits adapts a shape to splits: it has more moves and requests, and fewer faults that are not aimed at a split.
func (s *indexShape) setSplits() {
	s.Keys, s.Clients, s.Move = splitKeys, s.Clients+2, 0.3
	s.FaultTime, s.FaultEvery = s.FaultTime/2, 3*s.FaultEvery
}

func (c *indexChain) startSplits() {
	c.splits = &splitMaster{children: map[chain.ChainID]*indexChain{}, configured: map[chain.ChainID]bool{}}
	c.split = splitState{tablet: firstTablet(), started: true}
	first := c.newMap()
	for _, n := range c.nodes {
		n.maps = []*chain.Map{first}
	}
	c.w.After(c.opt.FaultTime/8, c.planSplits)
}

// planSplits advances all splits, and sends a map to every node. Maps are sent separately from configurations, because a replica can
// also learn those from its neighbours.
func (env *indexEnv) planSplits() {
	env.w.After(env.w.Between(0, env.opt.PlanEvery/2), env.planSplits)
	if env.masterDown {
		return
	}
	for _, c := range env.chains {
		c.markStarted()
		c.finishSplit()
	}
	env.beginSplit()
	m := env.newMap()
	for _, n := range env.nodes {
		env.net.Carry(MasterNode, n.id, func() {
			if n.up && m.Version > n.newestMap().Version {
				n.maps = append(n.maps, m)
			}
		})
	}
}

func (env *indexEnv) newMap() *chain.Map {
	m := &chain.Map{
		Version: uint64(len(env.splits.maps)), Chains: map[chain.ChainID]chain.Config{},
		Started: map[chain.ChainID]bool{}, Splits: map[chain.ChainID]chain.Tablet{},
	}
	for _, c := range env.chains {
		m.Tablets = append(m.Tablets, c.split.tablet)
		m.Chains[c.id], m.Started[c.id] = c.master.Config, c.split.started
		if s := c.split.pending; s != nil {
			m.Splits[c.id] = s.child.split.tablet
		}
	}
	slices.SortFunc(m.Tablets, func(a, b chain.Tablet) int { return bytes.Compare(a.Start, b.Start) })
	env.splits.maps = append(env.splits.maps, m)
	return m
}

// beginSplit asks for a split at a random key. Unlike the real planner, it does not wait until the chain is complete.
func (env *indexEnv) beginSplit() {
	key := ownerOf(env.w.Rand.IntN(splitKeys))
	c := env.chains[env.w.Rand.IntN(len(env.chains))]
	if len(env.splits.children) == splitsPerRun || c.split.pending != nil || !c.split.tablet.CanSplitAt(key) {
		return
	}
	child := env.newChain(chain.ChainID(len(env.splits.children) + 2))
	child.split = splitState{tablet: c.split.tablet.Child(child.id, key)}
	env.splits.children[child.id] = child
	c.split.pending = &pendingSplit{child: child, reports: map[chain.ReplicaID]chain.Epoch{}, serving: c.master.Config.Serving}
	if !env.quiet && env.w.Chance(0.4) {
		c.split.pending.notBefore = env.w.Now() + Real(env.w.Between(0, env.opt.FaultTime/2))
	}
}

func (c *indexChain) onChildReport(rep chain.Report) {
	if s := c.split.pending; s != nil && s.child.id == rep.Child.Chain {
		s.reports[rep.From] = rep.Epoch
	}
}

// finishSplit publishes the child once its members have reported it. During faults, it may stop waiting for a member at any time.
func (c *indexChain) finishSplit() {
	s, parent := c.split.pending, &c.master.Config
	if s == nil || c.w.Now() < s.notBefore {
		return
	}
	hasReported := func(r chain.ReplicaID) bool { return s.reports[r] == parent.Epoch && c.planner.usable(r) }
	without := slices.DeleteFunc(slices.Clone(parent.Serving), hasReported)
	first := parent.Child(s.child.id, without)
	if !first.Writable() || len(without) > 0 && (c.quiet || c.w.Chance(0.5)) {
		return
	}
	c.faultCounts[FaultLeftOutOfSplit] += len(without)
	for _, r := range first.Serving {
		if s.child.procs[r] == nil {
			c.w.Fail("chain %d is published with member %s, which has not created it", s.child.id, r)
			return
		}
		if !slices.Contains(s.serving, r) {
			c.faultCounts[FaultPromotionInSplit]++
		}
	}
	c.publish(s.child, first)
}

// publish starts the chain of a child. Its checks continue the parent's log and share the clients' knowledge.
func (c *indexChain) publish(child *indexChain, first chain.Config) {
	child.master = NewMaster(first)
	child.split.since = child.procs[first.Head()].durable.base
	child.checks.committed = slices.Clone(c.checks.committed[:child.split.since.Seq])
	child.checks.floor, child.checks.applied = c.checks.floor, c.checks.applied
	child.planner.incarnation = maps.Clone(c.planner.incarnation)
	for r := range c.procs {
		child.planner.discarded[r] = !first.Member(r)
	}
	c.split.tablet, c.split.pending = c.split.tablet.AfterSplit(&child.split.tablet), nil
	c.chains = append(c.chains, child)
	child.onNewConfig()
	child.planner.plan()
	child.attackSplit(c.nodes[NodeOf(first.Tail())-1])
}

// markStarted records that all members of a child have a configuration on their disks.
func (c *indexChain) markStarted() {
	lacksConfig := func(r chain.ReplicaID) bool { return !c.procs[r].hasConfig() }
	if !c.split.started && !slices.ContainsFunc(c.master.Config.Serving, lacksConfig) {
		c.split.started = true
		c.splits.started++
	}
}

func (p *indexProc) hasConfig() bool {
	return p.durable.state != nil && !p.durable.state.Config.Epoch.IsZero()
}

// routeByKey returns the chain to which a client sends an attempt, often by an old map. It also renews the call's tablet time,
// unless an earlier attempt may still take effect.
func (env *indexEnv) routeByKey(k *call) *indexChain {
	all := env.splits.maps
	m := all[len(all)-1]
	if env.w.Chance(0.3) {
		m = all[env.w.Rand.IntN(len(all))]
	}
	c := env.chain(m.Find(ownerOf(k.cmd.key)).Chain)
	if log := c.checks.committed; !k.unknown && len(log) > 0 {
		k.cmd.observed = log[len(log)-1].Time
	}
	return c
}

// attackSplit may cause a fault just after a node has taken a step of a split.
func (c *indexChain) attackSplit(n *indexNode) {
	if c.quiet || !c.w.Chance(0.25) {
		return
	}
	c.faultCounts[AttackSplit]++
	c.w.After(c.w.Between(0, 2*c.opt.Net.MaxDelay), func() {
		switch k := c.w.Rand.IntN(5); {
		case c.quiet:
		case k == 0:
			c.crash(n, c.w.Between(0, 400*chain.Millisecond))
		case k == 1:
			c.cutOff(n)
		case k == 2:
			c.jumpTime()
		default:
			c.fault()
		}
	})
}

// jumpTime sets all wall clocks so far ahead that the op rows expire.
func (env *indexEnv) jumpTime() {
	env.faultCounts[FaultTimeJump]++
	for _, n := range env.nodes {
		n.clock.wallOff += tablet.Window
	}
}
