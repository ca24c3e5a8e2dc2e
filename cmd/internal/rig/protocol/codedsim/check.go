package codedsim

import (
	"bytes"
	"slices"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
)

// The invariants are checked after each step that can break them: an acknowledgement, a command of the masters, and a change on a disk.

// phase is the progress of a chunk. It only grows.
type phase uint8

const (
	writing phase = iota
	acknowledged
	// committed means that a row refers to the chunk.
	committed
	// released means that the write has failed, or that the row is gone.
	released
)

// chunk is what the clients know about a chunk. The ordinal of its id is its index in sim.chunks.
type chunk struct {
	// isLate is set if its write began while the fence was in force.
	isLate bool
	header data.Header
	extent tablet.Extent
	shards [][]byte
	phase  phase
}

func (k *chunk) isLive() bool { return k.phase == acknowledged || k.phase == committed }

func (s *sim) isReferenced(h data.Header) bool { return s.chunks[h.ID.Ordinal].phase == committed }

// onChange implements outside. It checks that a store has only the right bytes, also for a chunk that is not live.
func (s *sim) onChange(m *member, id chain.ChunkID) {
	k := s.chunks[id.Ordinal]
	if have := m.store.Bytes(id); have != nil && !bytes.Equal(have, k.shards[m.chain-group]) {
		s.w.Fail("%s has wrong bytes for chunk %d", m, id.Ordinal)
	} else if have == nil {
		s.checkChunk(k)
	}
}

func (s *sim) checkAll() {
	for _, k := range s.chunks {
		s.checkChunk(k)
	}
}

// checkChunk checks that a live chunk is at each position that is not pending, and has K shards on any replicas.
func (s *sim) checkChunk(k *chunk) {
	if !k.isLive() {
		return
	}
	id := k.header.ID
	for _, c := range s.master.st.Chains {
		if !c.Pending && s.lacks(&c.Config, id) {
			s.w.Fail("position %d is complete in epoch %s, but lacks the acknowledged chunk %d", c.Config.Shard.Number, c.Config.Epoch, id.Ordinal)
		}
	}
	shards := make([][]byte, s.code.Width())
	for _, n := range s.nodes {
		for _, m := range n.members {
			if shard := m.store.Bytes(id); shard != nil && !m.isDeleted {
				shards[m.chain-group] = shard
			}
		}
	}
	if count(shards) < int(s.code.K) {
		s.w.Fail("the acknowledged chunk %d has only %d shards", id.Ordinal, count(shards))
	}
}

// lacks reports whether a member lacks a shard, although no fault has destroyed it.
func (s *sim) lacks(c *chain.Config, id chain.ChunkID) bool {
	return slices.ContainsFunc(c.Serving, func(r chain.ReplicaID) bool {
		a := address{c.Chain, r}
		m := s.node(r.Store).find(a)
		return !s.lost[a] && (m == nil || m.store.Bytes(id) == nil)
	})
}

// checkDiscard checks that a position whose old member is discarded has all shards, even if it is still pending.
func (s *sim) checkDiscard(position chain.ChainID) {
	for _, k := range s.live() {
		if c := &s.master.st.Chain(position).Config; s.lacks(c, k.header.ID) {
			s.w.Fail("position %d lacks chunk %d, but its old member is discarded", c.Shard.Number, k.header.ID.Ordinal)
		}
	}
}

// checkWitness checks a position that a reader counts towards a removal. No disk is restored from an older image here, so even
// one witness against a live chunk is too many.
func (s *sim) checkWitness(k *chunk, c *chain.Config) {
	if k.isLive() {
		s.w.Fail("position %d in epoch %s witnesses that the live chunk %d is gone", c.Shard.Number, c.Epoch, k.header.ID.Ordinal)
	}
}

// isSettled reports whether the group is complete, and no position is moving.
func (s *sim) isSettled() bool {
	inUse := *s.master.cmap
	inUse.Coding.Leaving = nil
	positions, ok := inUse.Positions(group)
	for _, c := range positions {
		ok = ok && len(c.Serving)+len(c.Syncing) == 1 && !s.lost[headOf(&c)]
	}
	return ok
}

// checkRecovery waits until the group is complete, takes a write and serves each live chunk. It is also the orphan scan, because a
// failed write can keep a position pending while the group has fewer than K complete ones.
func (c client) checkRecovery() {
	s := c.sim
	for round := 1; ; round++ {
		c.sleep(50 * ms)
		if s.isSettled() && (s.isFenced || !s.mayLeave && c.write()) && c.readAll() {
			s.isOver = true
			return
		}
		if round%40 != 0 {
			continue
		}
		for _, k := range s.chunks {
			if k.phase == released {
				c.remove(k.header.ID)
			}
		}
	}
}

func (c client) readAll() bool {
	for _, k := range c.sim.live() {
		if !c.read(k) && k.isLive() {
			return false
		}
	}
	return true
}
