package master

import (
	"context"
	"slices"

	"github.com/hashicorp/raft"
)

// A leader dials its followers, but every node dials the leader for its heartbeats. So a leader that accepts no connections keeps its
// quorum, and sees all other nodes fall silent. It would replace their replicas by its own, and must give way instead.

// unheardTracker is the driver's state while the leader lacks the heartbeats of a majority.
type unheardTracker struct {
	// ticks is for how long that has lasted, or the time since the last hand-over. handOvers counts those.
	ticks, handOvers int
	// graceTicks is how much longer the leader waits once it hears a majority again. Other nodes may still be redialing.
	graceTicks int
}

// unheardVoters returns the voters whose nodes have missed several heartbeats, if the others are no majority. It notices them well
// before the first counts as lost. A node that has announced its stop is silent on purpose, and may still vote for a moment.
func (dr *driver) unheardVoters(servers []raft.Server) []raft.Server {
	unheard := slices.DeleteFunc(slices.Clone(servers), func(sv raft.Server) bool {
		o, _ := dr.s.nodes.get(dr.s.seatOf(sv).node)
		limit := dr.s.cfg.Timing.SilentAfter / 4
		if o.lost == stoppedReason {
			limit = 2 * dr.s.cfg.Timing.SilentAfter
		}
		return sv.Suffrage != raft.Voter || dr.s.nodes.silence(&o) < limit
	})
	if 2*len(unheard) < voters(servers) {
		return nil
	}
	return unheard
}

// yieldIfUnheard reports whether the leader must not act on what it observes. If that lasts, it passes the leadership on.
func (dr *driver) yieldIfUnheard(leader *voter, isTick bool) bool {
	unheard, t := dr.unheardVoters(leader.servers()), &dr.unheard
	if len(unheard) == 0 {
		t.ticks = 0
		if isTick && t.graceTicks > 0 {
			t.graceTicks--
		}
		return t.graceTicks > 0
	}
	maxTicks := int(dr.s.cfg.Timing.SilentAfter / dr.s.cfg.Timing.Tick)
	if isTick {
		t.ticks, t.graceTicks = t.ticks+1, min(t.graceTicks+1, maxTicks)
	}
	if t.ticks < maxTicks {
		return true
	}
	to := unheard[t.handOvers%len(unheard)] // one of them may really be down
	t.ticks, t.handOvers = 0, t.handOvers+1
	err := dr.s.wait(context.Background(), leader, func() future { return leader.raft.LeadershipTransferToServer(to.ID, to.Address) })
	dr.s.cfg.Logger.Warn("giving up the leadership: most voters cannot connect to this node; check its firewall and --advertise", "to", string(to.ID), "err", err)
	return true
}
