package chaintest

import (
	"slices"

	"catena/chain"
	"catena/chain/index"
)

// Fault is a kind of fault.
type Fault uint8

// The faults. Those that start with Attack target the critical moments of a focus.
const (
	FaultCrash Fault = iota
	FaultCut
	FaultSwizzle
	FaultClog
	FaultPause
	FaultMasterDown
	FaultWipe
	FaultLateSettled
	FaultRotation
	AttackTail
	AttackHead
	AttackStream
	AttackWrite
	AttackReport
	AttackPromotion
	AttackDrain
	// The remaining kinds need IndexOptions.Splits.
	AttackSplit
	FaultTimeJump
	FaultPromotionInSplit
	FaultLeftOutOfSplit
	faultKinds
)

// focus is the part of the protocol that a seed's faults target, in addition to the usual ones. Its
// critical moments are too rare to occur by chance.
type focus uint8

const (
	focusNone focus = iota
	focusTail
	focusHead
	focusReport
	focusPromotion
	focusDrain
	focusCrash
	focuses
)

// focusOf distributes the seeds over the focuses.
func focusOf(seed uint64) focus { return focus(seed % uint64(focuses)) }

// faults causes one fault and schedules the next one, until the quiet phase.
func (c *indexChain) faults() {
	if c.quiet {
		return
	}
	c.w.After(c.w.Between(c.opt.FaultEvery/2, 2*c.opt.FaultEvery), c.faults)
	c.chains[c.w.Between(0, int64(len(c.chains)-1))].fault()
}

// fault causes one fault. Attacks target this chain.
func (c *indexChain) fault() {
	if c.w.Chance(0.4) && !c.masterDown {
		switch c.focus {
		case focusTail:
			c.attackTail()
			return
		case focusHead:
			c.attackHead()
			return
		case focusDrain:
			c.drain()
			return
		case focusCrash:
			c.attackStream()
			return
		}
	}
	if c.rollbacks && c.w.Chance(0.3) {
		c.rollBack()
		return
	}
	n := c.nodes[c.w.Rand.IntN(len(c.nodes))]
	switch k := c.w.Rand.IntN(100); {
	case k < 25:
		c.crash(n, c.w.Between(0, 400*chain.Millisecond))
	case k < 30:
		c.crash(n, c.w.Between(0, 3*chain.Second))
	case k < 35:
		for _, n := range c.nodes { // a power failure
			c.crash(n, c.w.Between(0, 2*chain.Second))
		}
	case k < 40:
		c.crash(n, 0)
		c.crash(c.nodes[c.w.Rand.IntN(len(c.nodes))], 0)
	case k < 55:
		c.cutOff(n)
	case k < 65:
		c.cutOne(n, c.w.Rand.IntN(len(c.nodes)+1))
	case k < 72:
		c.faultCounts[FaultSwizzle]++
		c.net.Swizzle(c.nodeIDs(), c.w.Between(100*chain.Millisecond, 2*chain.Second))
	case k < 80:
		c.faultCounts[FaultClog]++
		c.net.Clog(n.id, c.w.Rand.IntN(len(c.nodes)+1), c.w.Between(0, 2*c.opt.Index.Lease))
	case k < 88:
		c.faultCounts[FaultPause]++
		n.paused = c.w.Now() + Real(c.w.Between(0, 2*c.opt.Index.Lease))
	case k < 92:
		c.faultCounts[FaultMasterDown]++
		c.masterDown = true
		c.w.After(c.w.Between(0, 2*chain.Second), func() { c.masterDown = false })
	default:
		c.wipe(n)
	}
}

func (c *indexChain) nodeIDs() []int {
	var ids []int
	for _, n := range c.nodes {
		ids = append(ids, n.id)
	}
	return ids
}

// crash ends a process and restarts it later.
func (c *indexChain) crash(n *indexNode, down int64) {
	c.faultCounts[FaultCrash]++
	n.crash()
	c.w.After(down, n.reboot)
}

// cutOff disconnects a node from some other nodes and possibly the master, but not from clients.
func (c *indexChain) cutOff(n *indexNode) {
	var cuts [][2]int
	for i := 0; i <= len(c.nodes); i++ {
		if i != n.id && c.w.Chance(0.8) {
			cuts = append(cuts, [2]int{i, n.id}, [2]int{n.id, i})
		}
	}
	c.cutFor(cuts, c.w.Between(0, 3*chain.Second))
}

// cutOne cuts one direction between two nodes, or between a node and the master.
func (c *indexChain) cutOne(n *indexNode, other int) {
	if other == n.id {
		other = 0
	}
	cut := [2]int{n.id, other}
	if c.w.Chance(0.5) {
		cut = [2]int{other, n.id}
	}
	c.cutFor([][2]int{cut}, c.w.Between(0, 3*chain.Second))
}

func (c *indexChain) cutFor(cuts [][2]int, d int64) {
	c.faultCounts[FaultCut]++
	c.w.Trace.Logf("%s cut %v for %s", c.w.Now(), cuts, Real(d))
	for _, x := range cuts {
		c.net.Cut(x[0], x[1], true)
	}
	c.w.After(d, func() {
		for _, x := range cuts {
			c.net.Cut(x[0], x[1], false)
		}
	})
}

// attackTail disconnects the tail (and perhaps members before it, but not the head) from everyone
// but clients and each other, and removes it immediately. In some runs, a grant to the tail was
// delayed and its later requests were lost. In others, the replica that must wait for the tail's
// lease restarts at that moment.
func (c *indexChain) attackTail() {
	cfg := c.master.Config
	if len(cfg.Serving) < 2 {
		return
	}
	c.faultCounts[AttackTail]++
	first := 1 + c.w.Rand.IntN(len(cfg.Serving)-1)
	if c.w.Chance(0.5) {
		first = len(cfg.Serving) - 1
	}
	lost := cfg.Serving[first:]
	pred, tail := NodeOf(cfg.Serving[first-1]), NodeOf(lost[0])
	lease, lead := c.opt.Index.Lease, int64(0)
	if len(lost) > 1 {
		// Disconnect a middle replica together with its tail. It soon has no lease to pass on.
		c.cutFor(c.linksAround(lost), c.w.Between(3*chain.Second, 6*chain.Second))
		return
	}
	if c.w.Chance(0.6) {
		lead = c.w.Between(lease/2, lease*5/4)
		c.net.Clog(pred, tail, lead)
		c.w.After(c.w.Between(lease/10, lease/3), func() { c.cutFor([][2]int{{tail, pred}}, lead) })
	}
	c.w.After(lead, func() {
		c.cutFor(c.linksAround(lost), c.w.Between(lease, 6*lease))
		if c.planner.mayRemove(lost[0]) && c.planner.remove(lost[0]) {
			c.onNewConfig()
		}
		if c.w.Chance(0.5) {
			c.w.After(c.w.Between(0, lease/2), func() { c.crash(c.nodes[pred-1], c.w.Between(0, 20*chain.Millisecond)) })
		}
	})
}

// attackStream delays the messages from a replica to its successor and restarts the replica
// meanwhile. Messages of both starts arrive in any order.
func (c *indexChain) attackStream() {
	cfg := c.master.Config
	if len(cfg.Serving) < 2 {
		return
	}
	c.faultCounts[AttackStream]++
	i := c.w.Rand.IntN(len(cfg.Serving) - 1)
	d := c.w.Between(20*chain.Millisecond, 200*chain.Millisecond)
	c.net.Clog(NodeOf(cfg.Serving[i]), NodeOf(cfg.Serving[i+1]), d)
	c.w.After(c.w.Between(0, d), func() { c.crash(c.nodes[NodeOf(cfg.Serving[i])-1], c.w.Between(0, 5*chain.Millisecond)) })
}

// attackWrite restarts all members but the tail while an entry is on its way down. They lose the
// entry, but the tail may have it.
func (c *indexChain) attackWrite(p *indexProc) {
	cfg := c.master.Config
	if c.quiet || c.focus != focusCrash || cfg.Head() != p.id || !c.w.Chance(0.1) {
		return
	}
	c.faultCounts[AttackWrite]++
	c.w.After(c.w.Between(0, 4*c.opt.Net.MaxDelay), func() {
		for _, r := range cfg.Serving[:len(cfg.Serving)-1] {
			c.crash(c.nodes[NodeOf(r)-1], c.w.Between(0, 5*chain.Millisecond))
		}
	})
}

// attackHead disconnects the head from everyone but clients and removes it.
func (c *indexChain) attackHead() {
	head := c.master.Config.Head()
	if len(c.master.Config.Serving) < 2 {
		return
	}
	c.faultCounts[AttackHead]++
	c.cutFor(c.linksAround([]chain.ReplicaID{head}), c.w.Between(c.opt.Index.Lease, 5*c.opt.Index.Lease))
	c.w.After(c.w.Between(0, 50*chain.Millisecond), func() {
		if !c.masterDown && c.planner.mayRemove(head) && c.planner.remove(head) {
			c.onNewConfig()
		}
	})
}

// linksAround returns all links between a group of replicas and all others.
func (c *indexChain) linksAround(group []chain.ReplicaID) [][2]int {
	in := map[int]bool{}
	for _, r := range group {
		in[NodeOf(r)] = true
	}
	var cuts [][2]int
	for i := MasterNode; i <= len(c.nodes); i++ {
		for j := 1; j <= len(c.nodes); j++ {
			if !in[i] && in[j] {
				cuts = append(cuts, [2]int{i, j}, [2]int{j, i})
			}
		}
	}
	return cuts
}

// attackReport delays a report that a joiner is in sync. In the meantime, the joiner's source
// restarts and cannot reach it.
func (c *indexChain) attackReport(p *indexProc, joiner chain.ReplicaID) int64 {
	if c.quiet || c.focus != focusReport || !c.w.Chance(0.6) {
		return 0
	}
	c.faultCounts[AttackReport]++
	hold := c.w.Between(0, 500*chain.Millisecond)
	c.w.After(0, func() { c.crash(p.n, c.w.Between(0, 20*chain.Millisecond)) })
	c.cutFor([][2]int{{p.n.id, NodeOf(joiner)}, {NodeOf(joiner), p.n.id}}, hold)
	return hold
}

// attackPromotion does one of three things. It hides a promotion from the old members. Or it
// isolates the old tail and removes it before its lease ends. Or it restarts all old members,
// isolates the promoted one and removes it.
func (c *indexChain) attackPromotion() {
	if c.quiet || c.focus != focusPromotion || !c.w.Chance(0.7) {
		return
	}
	c.faultCounts[AttackPromotion]++
	serving := c.master.Config.Serving
	old, promoted := serving[:len(serving)-1], serving[len(serving)-1]
	gone := old[len(old)-1]
	switch c.w.Rand.IntN(3) {
	case 0:
		c.cutFor(c.linksAround(old), c.w.Between(chain.Second, 5*chain.Second))
		return
	case 1:
		c.cutFor(c.linksAround(old[len(old)-1:]), c.w.Between(chain.Second, 5*chain.Second))
	case 2:
		gone = promoted
		at := c.w.Between(chain.Millisecond, 40*chain.Millisecond)
		c.w.After(at, func() {
			for _, r := range old {
				c.crash(c.nodes[NodeOf(r)-1], 0)
			}
			c.cutFor(c.linksAround([]chain.ReplicaID{promoted}), c.w.Between(chain.Second, 3*chain.Second))
		})
	}
	c.w.After(c.w.Between(40*chain.Millisecond, c.opt.Index.Lease/2), func() {
		if !c.masterDown && c.planner.remove(gone) {
			c.onNewConfig()
		}
	})
}

// drain simulates an orderly shutdown. The tail hands back its lease. The master removes it, or
// fails to do so in time. The process ends and restarts later.
func (c *indexChain) drain() {
	tail := c.master.Config.Tail()
	p := c.procs[tail]
	if p == nil || p.r == nil || len(c.master.Config.Serving) < 2 {
		return
	}
	c.faultCounts[AttackDrain]++
	p.whenAwake(p.gen, func() { p.step(index.Drain{}, "drain") })
	if c.w.Chance(0.5) {
		c.w.After(c.w.Between(0, 50*chain.Millisecond), func() {
			c.cutFor(c.linksAround([]chain.ReplicaID{tail}), c.opt.Index.Lease)
		})
	}
	c.w.After(c.w.Between(0, 100*chain.Millisecond), func() {
		if !c.masterDown && c.w.Chance(0.7) && c.planner.mayRemove(tail) && c.planner.remove(tail) {
			c.onNewConfig()
		}
	})
	c.w.After(c.w.Between(0, chain.Second), func() { c.crash(p.n, c.w.Between(0, 600*chain.Millisecond)) })
}

// wipe replaces a node's disk with an empty one. Another member of the recoverable set must remain,
// so that no acknowledged data is lost.
func (c *indexChain) wipe(n *indexNode) {
	if slices.ContainsFunc(c.chains, n.hasLastCopy) || len(n.replicas) == 0 {
		return
	}
	c.faultCounts[FaultWipe]++
	c.w.Trace.Logf("%s node %d loses its disk", c.w.Now(), n.id)
	n.crash()
	for _, p := range n.replicas {
		p.wiped = true
		p.disk.Wipe()
		p.durable = durableLog{}
		p.c.planner.discarded[p.id] = true
	}
	c.w.After(c.w.Between(0, chain.Second), n.reboot)
	if c.planner.change() {
		c.onNewConfig()
	}
}

// hasLastCopy reports whether no other node can restart a chain.
func (n *indexNode) hasLastCopy(c *indexChain) bool {
	return !slices.ContainsFunc(c.master.Config.Recoverable, func(r chain.ReplicaID) bool {
		p := c.procs[r]
		return NodeOf(r) != n.id && p != nil && !p.wiped && !c.isRecovering(r) && !c.planner.discarded[r]
	})
}
