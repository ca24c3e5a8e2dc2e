package objectd

import (
	"slices"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/wire"
	"catena/objectd/erasure"
	"catena/objectd/internal/sched"
	"catena/objectd/store"
)

// A shard has no second copy, so its repair reads from the other positions of its group. A repair keeps the
// intact blocks of a damaged shard, and decodes only the others. The check of a suspect uses the same reads. So a shard counts as
// unrecoverable if and only if its repair fails.

// decodeBlock restores a block of a shard into p. The result matches the block's checksum, if that is known. It returns false for
// a chain that is not a position.
func (f *copyFinder) decodeBlock(on chain.ChainID, c data.Chunk, p []byte, off uint32) bool {
	cfg := f.chainConfig(on)
	if cfg.Kind != chain.KindCoded || f.decodeRange(&cfg, c.Header, p, off, sched.Blocked) != nil {
		return false
	}
	i := int(off / data.BlockSize)
	isRight := func() bool { return i >= len(c.Sums) || store.Sums(p)[0] == c.Sums[i] }
	if isRight() {
		return true
	}
	// A sibling has wrong bytes with valid checksums.
	shards := f.readAllSiblings(&cfg, c.Header, off, uint32(len(p)))
	for some := range erasure.SetsOfK(cfg.Shard.Code, shards) {
		if erasure.Decode(cfg.Shard.Code, some, int(cfg.Shard.Number), p) == nil && isRight() {
			return true
		}
	}
	return false
}

// readAllSiblings is like readStripe, but returns every other shard that can be read.
func (f *copyFinder) readAllSiblings(c *chain.Config, h data.Header, off, length uint32) [][]byte {
	shards := make([][]byte, c.Shard.Code.Width())
	for _, id := range c.Siblings() {
		if found, ok := f.readSibling(id, wire.CopyRequest{Chunk: h.ID, Offset: off, Length: length}, true); ok && found.Chunk.Header == h {
			shards[id-c.Group()] = found.Bytes
		}
	}
	return shards
}

// checkSiblings checks the other shards of a chunk, and reports whether all live stores have answered. An absent store stays a
// member of its position, but like one that has left a data chain, it counts as having no copy.
func (mc *memberClient) checkSiblings(c *chain.Config, q wire.CopyCheck) (haveAnswered bool) {
	haveAnswered = true
	for _, id := range c.Siblings() {
		m := mc.Map()
		for _, found := range CheckCopies(mc.background, mc, new(m.Chains[id]), q) {
			haveAnswered = haveAnswered && (found.Err == nil || !m.IsLive(found.Store))
		}
	}
	return haveAnswered
}

// lacksPosition reports whether a chain belongs to a coding group with an absent or pending position.
func (v *nodeView) lacksPosition(id chain.ChainID) bool {
	c := v.chainConfig(id)
	if c.Kind != chain.KindCoded {
		return false
	}
	m := v.Map()
	return slices.ContainsFunc(append(c.Siblings(), id), func(position chain.ChainID) bool { return !m.IsAvailable(position) })
}
