package chaintest

import (
	"slices"

	"catena/chain"
)

// With DataOptions.Rollback, a member's disk may be restored from an older image. This happens to
// one member at a time, while another member of the recoverable set has everything. The node is
// recovering until its replica reports that it has reviewed its chunks. It must then have
// everything again.

// rollBack restores a node's disk from an older image.
func (s *dataSim) rollBack(n *dataNode) {
	c := &s.master.Config
	if !n.up || len(c.Serving) < 2 || c.Position(n.id) < 0 || n.store.state == nil || !s.mayLose(n) || slices.ContainsFunc(s.nodes, s.isRecovering) {
		return
	}
	recs := n.store.disk.Records()[:n.store.disk.Synced()]
	keep := s.w.Rand.IntN(len(recs) + 1)
	if !s.rollbackDetectable(n, keep) {
		return
	}
	epoch := n.store.state.Config.Epoch
	n.crash()
	n.store.disk.Rollback(keep)
	n.store.Crash()
	n.rolledBack, n.rolledEpoch = true, epoch
	s.res.Rollbacks++
	s.w.Trace.Logf("%s node %d is rolled back to %d of %d records", s.w.Now(), n.n, keep, len(recs))
	for id := range n.store.sealed {
		// The disk has lost the removal, and others may copy the chunk from it. Nothing refers to
		// the chunk, so the orphan scan removes it.
		if c := s.chunks[id]; c != nil && c.removing {
			c.reappeared = true
		}
	}
	for id := range n.store.quarantined {
		s.chunks[id].reappeared = true
	}
	s.restartLater(n)
}

// rollbackDetectable corresponds to the function of the same name for the index chain.
func (s *dataSim) rollbackDetectable(n *dataNode, keep int) bool {
	var from chain.Epoch
	now := n.store.state
	path := now.CommitPath
	for _, rec := range n.store.disk.Records()[:keep] {
		if rec.state == nil {
			continue
		}
		from = rec.state.Config.Epoch
		if from == now.Config.Epoch && rec.state.CommitPath == path {
			path = chain.ReplicaID{}
		}
	}
	for i := range s.master.History {
		h := &s.master.History[i]
		last := h.Epoch == now.Config.Epoch && !path.IsZero()
		if h.Epoch.Less(from) || !h.Epoch.Less(now.Config.Epoch) && !last || h.Position(n.id) < 0 {
			continue
		}
		if !slices.ContainsFunc(h.Serving, func(r chain.ReplicaID) bool {
			q := s.nodes[NodeOf(r)-1]
			return r != n.id && (q.id != r || q.store.state != nil && h.Epoch.Less(q.store.state.Config.Epoch))
		}) {
			return false
		}
	}
	return true
}

// isRecovering reports whether a node may lack chunks that it had before the rollback.
func (s *dataSim) isRecovering(n *dataNode) bool {
	if !n.rolledBack || !n.up {
		return n.rolledBack
	}
	if st := n.r.Status(); st.Active && st.Serving && st.Reviewed && !st.Config.Epoch.Less(n.rolledEpoch) {
		n.rolledBack = false
		s.checkAll()
	}
	return n.rolledBack
}

// wall returns the time for the replica. In runs with rollbacks, one second of wall time passes per
// millisecond, because processes start far more often than once a second.
func (n *dataNode) wall() chain.Now {
	now := n.clock.Now()
	if n.sim.opt.Rollback {
		now.WallMs = 1000 * (now.WallMs - 1_700_000_000_000 + 1_000_000)
	}
	return now
}
