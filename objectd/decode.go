package objectd

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/wire"
	"catena/objectd/erasure"
	"catena/objectd/internal/sched"
)

// This file restores a shard from the other positions of its coding group.

// readSibling returns a shard's description from a position, and a range of its bytes unless q.NoBytes is set. It asks the node of
// the position's member. If everywhere is set, it also looks for former members on all nodes.
func (f *copyFinder) readSibling(position chain.ChainID, q wire.CopyRequest, everywhere bool) (Copy, bool) {
	m := f.Map()
	cfg := m.Chains[position]
	isWhole := func(c Copy) bool { return c.Chunk.Header.ID == q.Chunk && len(c.Bytes) == int(q.Length) }
	at := cfg.Tail().Store
	isRemote := f.isRemote(m, at)
	if !isRemote || everywhere {
		if c, err := f.readLocal(position, q); err == nil && isWhole(c) {
			return c, true
		}
	}
	if isRemote && m.IsLive(at) {
		if c, err := f.readRemote(at, position, q); err == nil && isWhole(c) {
			return c, true
		}
	}
	if everywhere {
		return f.fetch(position, q, isWhole)
	}
	return Copy{}, false
}

// siblingsInOrder returns the other positions of a group. Those that should have all shards come first, in random order.
func (f *copyFinder) siblingsInOrder(c *chain.Config) []chain.ChainID {
	m, ids := f.Map(), c.Siblings()
	rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	return slices.Concat(availableOf(m, ids), slices.DeleteFunc(ids, m.IsAvailable))
}

// availableOf returns the given positions that are available.
func availableOf(m *chain.Map, positions []chain.ChainID) []chain.ChainID {
	return slices.DeleteFunc(slices.Clone(positions), func(id chain.ChainID) bool { return !m.IsAvailable(id) })
}

// readStripe returns the same range of K other shards of a chunk, indexed by their numbers. It reads more only after a failure.
func (f *copyFinder) readStripe(c *chain.Config, h data.Header, off, length uint32, u sched.Urgency) (shards [][]byte, ok bool) {
	shards = make([][]byte, c.Shard.Code.Width())
	q, lacking := wire.CopyRequest{Chunk: h.ID, Offset: off, Length: length, Urgency: uint8(u)}, int(c.Shard.Code.K)
	for _, everywhere := range []bool{false, true} {
		left := slices.DeleteFunc(f.siblingsInOrder(c), func(id chain.ChainID) bool { return shards[id-c.Group()] != nil })
		for lacking > 0 && len(left) > 0 {
			batch := left[:min(lacking, len(left))]
			var reads sync.WaitGroup
			for _, id := range batch {
				reads.Go(func() {
					if found, ok := f.readSibling(id, q, everywhere); ok && found.Chunk.Header == h {
						shards[id-c.Group()] = found.Bytes
					}
				})
			}
			reads.Wait()
			for _, id := range batch {
				if shards[id-c.Group()] != nil {
					lacking--
				}
			}
			left = left[len(batch):]
		}
	}
	return shards, lacking == 0
}

// decodeRange restores a range of a position's shard into p. If that fails, it tries each block alone, because the other shards
// may be damaged in different places. As a last resort, it reads the block from any copy of the shard itself.
func (f *copyFinder) decodeRange(c *chain.Config, h data.Header, p []byte, off uint32, u sched.Urgency) error {
	if shards, ok := f.readStripe(c, h, off, uint32(len(p)), u); ok {
		return erasure.Decode(c.Shard.Code, shards, int(c.Shard.Number), p)
	}
	if len(p) <= data.BlockSize {
		own, ok := f.readSibling(c.Chain, wire.CopyRequest{Chunk: h.ID, Offset: off, Length: uint32(len(p))}, true)
		if !ok || own.Chunk.Header != h {
			return fmt.Errorf("decode chunk %s of group %d: fewer than %d shards can be read at offset %d", h.ID, c.Group(), c.Shard.Code.K, off)
		}
		copy(p, own.Bytes)
		return nil
	}
	for block := range slices.Chunk(p, data.BlockSize) {
		if err := f.decodeRange(c, h, block, off, u); err != nil {
			return err
		}
		off += uint32(len(block))
	}
	return nil
}
