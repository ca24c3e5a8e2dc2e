package codedsim

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"catena/chain"
	"catena/chain/coded"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/objectd/erasure"
)

// maxLive is the number of live chunks at which clients remove one.
const maxLive = 12

// gateway runs clients. Like a router, it mixes its map with the configurations in refusals.
type gateway struct{ process }

func (g *gateway) setMap(m *chain.Map) {
	if g.cmap.Version >= m.Version || g == g.sim.gateways[1] && m.Coding.IsLeaving(g.sim.code) {
		return
	}
	for _, c := range positionsOf(g.cmap) {
		m = m.WithConfig(c)
	}
	g.cmap = m
}

// client is a task of a gateway. It does what objectd/client does.
type client struct{ *task }

// learn adopts the configuration in a refusal, and returns err.
func (c client) learn(err error) error {
	if refusal, ok := errors.AsType[*chain.Refusal](err); ok {
		c.cmap = c.cmap.WithConfig(refusal.Newest)
	}
	return err
}

func (c client) run() {
	for s := c.sim; !s.isOver; c.sleep(s.w.Between(ms, 40*ms)) {
		live := s.live()
		switch n := s.w.Rand.IntN(10); {
		case len(live) >= maxLive || len(live) > 0 && n == 0:
			c.release(pick(s, live))
		case len(live) == 0 || n < 5:
			c.write()
		case n == 5:
			c.clone(pick(s, live))
		case n == 6:
			c.read(pick(s, s.chunks))
		default:
			c.read(pick(s, live))
		}
	}
}

func pick[T any](s *sim, all []T) T { return all[s.w.Rand.IntN(len(all))] }

// write stores a chunk with new bytes, and reports whether it was acknowledged.
func (c client) write() bool {
	s := c.sim
	positions, ok := c.cmap.Positions(group)
	if !ok {
		return false
	}
	var body []byte
	for range int(s.code.K)*int(s.code.ShardSize(1))/8 - s.w.Rand.IntN(100) {
		body = binary.LittleEndian.AppendUint64(body, s.w.Rand.Uint64())
	}
	shards, err := erasure.Encode(s.code, body, func(size int) []byte { return make([]byte, size) })
	if err != nil {
		s.w.Fail("encode: %v", err)
		return false
	}
	k := s.newChunk(shards, positions)
	err = c.each(positions, func(t *task, cfg *chain.Config) error {
		shard := shards[cfg.Shard.Number]
		t.stall()
		if err := t.call(headOf(cfg), s.unlessFenced(cfg, open(cfg.Epoch, k.header, shard))); err != nil {
			return c.learn(err)
		}
		t.stall()
		return c.learn(t.call(headOf(cfg), seal(k.header.ID, shard)))
	})
	return c.finish(k, err, &s.counts.Written)
}

func (c client) clone(old *chunk) {
	positions, ok := c.cmap.Positions(group)
	if !ok {
		return
	}
	k := c.sim.newChunk(old.shards, positions)
	err := c.each(positions, func(t *task, cfg *chain.Config) error {
		t.stall()
		return c.learn(t.call(headOf(cfg), c.sim.unlessFenced(cfg, ask(func(id uint64) data.Event {
			return data.Clone{ID: id, Epoch: cfg.Epoch, Header: k.header, Old: old.header.ID}
		}))))
	})
	c.finish(k, err, &c.sim.counts.Cloned)
}

// unlessFenced returns a request that first checks the fence, by the map of the member's node.
func (s *sim) unlessFenced(cfg *chain.Config, r request) request {
	return func(m *member, done func(error)) {
		if err := s.node(m.replica.Store).cmap.CheckFence(cfg.Chain, cfg.Epoch); err != nil && s.mayLeave {
			done(err)
			return
		}
		r(m, done)
	}
}

// finish ends a write or a clone, and reports whether it has succeeded. Its row may commit seconds later.
func (c client) finish(k *chunk, err error, successes *int) bool {
	s := c.sim
	s.logf("gateway %d has written chunk %d in generation %d: %v", c.number, k.header.ID.Ordinal, k.extent.Generation, err)
	if err != nil {
		if k.phase = released; s.w.Chance(0.7) {
			c.remove(k.header.ID)
		}
		return false
	}
	if k.isLate {
		s.w.Fail("chunk %d was acknowledged, although it began after the fence", k.header.ID.Ordinal)
	}
	*successes++
	k.phase = acknowledged
	s.checkChunk(k)
	s.w.After(pick(s, []int64{ms, 300 * ms, 5 * chain.Second}), func() { k.phase = max(k.phase, committed) })
	return true
}

func (c client) release(k *chunk) {
	c.sim.logf("gateway %d releases chunk %d", c.number, k.header.ID.Ordinal)
	k.phase = released
	c.sim.counts.Removed++
	c.remove(k.header.ID)
}

// remove tries once to remove shards. Those that stay are orphans.
func (c client) remove(ids ...chain.ChunkID) {
	_ = c.each(positionsOf(c.cmap), func(t *task, cfg *chain.Config) error {
		t.stall()
		return c.learn(t.call(headOf(cfg), ask(func(id uint64) data.Event { return data.Remove{ID: id, Chunks: ids} })))
	})
}

// read reads or decodes one data shard, checks the result, and reports whether it got the bytes.
func (c client) read(k *chunk) bool {
	s, m, wasWritten := c.sim, c.cmap, k.phase != writing
	number, shards, witnesses := s.w.Rand.IntN(int(s.code.K)), make([][]byte, s.code.Width()), 0
	for _, i := range s.w.Rand.Perm(len(shards)) {
		if !wasWritten || shards[number] != nil || count(shards) == int(s.code.K) {
			break
		}
		cfg := m.Chains[group+chain.ChainID(i)]
		var err error
		shards[i], err = c.readShard(address{cfg.Chain, cfg.Tail()}, k.header.ID)
		if coded.IsWitness(m, k.extent, i, c.learn(err)) {
			witnesses++
			s.checkWitness(k, &cfg)
		}
	}
	if coded.IsGone(s.code, witnesses) {
		s.counts.Gone++
	}
	return s.checkRead(k, shards, number)
}

// checkRead reports whether some shards yield the one with a number. It fails the run if they yield other bytes.
func (s *sim) checkRead(k *chunk, shards [][]byte, number int) bool {
	got := shards[number]
	if got == nil {
		got = make([]byte, k.header.Size)
		if count(shards) < int(s.code.K) || erasure.Decode(s.code, shards, number, got) != nil {
			return false
		}
	}
	if !bytes.Equal(got, k.shards[number]) {
		s.w.Fail("a read of chunk %d returns wrong bytes", k.header.ID.Ordinal)
	}
	s.counts.Read++
	return true
}

// newChunk records a chunk before its first shard is sent. Ids are not in the order of the writes.
func (s *sim) newChunk(shards [][]byte, positions []chain.Config) *chunk {
	id := chain.ChunkID{Blob: chain.BlobID{byte(s.w.Rand.Uint32() % 4), byte(s.w.Rand.Uint32())}, Ordinal: uint32(len(s.chunks))}
	k := &chunk{header: headerOf(id, shards[0]), shards: shards, extent: extentOf(id, positions), isLate: s.isFenced}
	if k.isLate {
		s.lateWrites++
	}
	s.chunks = append(s.chunks, k)
	return k
}

func headerOf(id chain.ChunkID, shard []byte) data.Header {
	return data.Header{ID: id, Bucket: chain.BucketID{1}, Key: "k", Stamp: 1, Size: uint32(len(shard))}
}

func extentOf(id chain.ChunkID, positions []chain.Config) tablet.Extent {
	return tablet.Extent{Chain: group, Chunk: id, Code: positions[0].Shard.Code, Generation: positions[0].Shard.Generation}
}

func (s *sim) live() []*chunk {
	return slices.DeleteFunc(slices.Clone(s.chunks), func(k *chunk) bool { return !k.isLive() })
}
