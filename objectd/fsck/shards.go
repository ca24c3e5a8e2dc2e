package fsck

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/objectd/erasure"
)

// A coded chunk is judged as a whole, because the number of its intact shards decides whether it can be read. The argument of
// references.go applies to each position. So its shards are also looked up in that phase: later, a missing one could still be in transit.

var errRebuilding = errors.New("the position is still being rebuilt")

// stripe is a coded extent in a row.
type stripe struct {
	Chunk
	extent tablet.Extent
	// shards has the result of the look-up at each position.
	shards []copySet
}

// checkStripes checks coded extents, group by group.
func (c *Checker) checkStripes(ctx context.Context, stripes []*stripe) {
	byGroup := map[chain.ChainID][]*stripe{}
	for _, s := range stripes {
		byGroup[s.extent.Chain] = append(byGroup[s.extent.Chain], s)
	}
	for _, group := range byGroup {
		c.lookUpShards(ctx, group, false)
		unread := slices.DeleteFunc(group, func(s *stripe) bool { return !slices.ContainsFunc(s.shards, copySet.needsReading) })
		for len(unread) > 0 {
			n := readable(unread, func(s *stripe) uint32 { return s.extent.ShardSize })
			c.lookUpShards(ctx, unread[:n], true)
			unread = unread[n:]
		}
	}
	var faulty []*stripe
	var chunks []Chunk
	for _, s := range stripes {
		if c.checkContents(s); len(s.numbersWith(s.isUnusable)) > 0 {
			faulty, chunks = append(faulty, s), append(chunks, s.Chunk)
		}
	}
	claims := c.claimsOf(ctx, chunks)
	for _, s := range faulty {
		switch claims[s.key()] {
		case tablet.ClaimLive:
			c.reportLive(s)
		case tablet.ClaimReleased:
			c.reportReleased(s)
		}
	}
}

// lookUpShards sets the shards of some stripes of one group. It asks all positions at once, so that their disks work together.
func (c *Checker) lookUpShards(ctx context.Context, stripes []*stripe, verify bool) {
	var chunks []Chunk
	positions := stripes[0].extent.Stored()
	for _, s := range stripes {
		chunks, s.shards = append(chunks, Chunk{ID: s.ID}), make([]copySet, len(positions))
	}
	var lookups sync.WaitGroup
	for i, position := range positions {
		lookups.Go(func() {
			sets := c.copiesOf(ctx, position.Chain, chunks, verify)
			for _, s := range stripes {
				s.shards[i] = sets[s.ID]
			}
		})
	}
	lookups.Wait()
}

// checkContents reports shards with valid checksums that do not fit their chunk. Shards never change, so it needs no confirmation.
func (c *Checker) checkContents(s *stripe) {
	c.addShards(AlteredShard, s, s.isForeign, fmt.Sprintf("wrong key, or not the %d bytes that the row needs", s.extent.ShardSize))
	signatures := make([][]byte, len(s.shards))
	for number, set := range s.shards {
		c.addChunk(AlteredShard, s.extent.Chain, s.Chunk, set.altered(), fmt.Sprintf("has different copies of shard %d", number))
		if i := slices.IndexFunc(set, func(p placedCopy) bool { return !s.isUnusable(p) }); i >= 0 {
			signatures[number] = set[i].Signature
		}
	}
	suspects := erasure.Suspects(s.extent.Code, signatures)
	var stores []chain.StoreID
	for _, number := range suspects {
		stores = append(stores, s.shards[number].storesWith(Copy.exists)...)
	}
	c.addChunk(WrongParity, s.extent.Chain, s.Chunk, stores, "has parity that does not match its data; suspected: "+shardNames(suspects))
}

// reportLive reports the missing and damaged shards of a chunk that an object or an upload needs.
func (c *Checker) reportLive(s *stripe) {
	code := s.extent.Code
	lost, unchecked := s.countLost()
	if lost > int(code.M) {
		problem := fmt.Sprintf("cannot be read: %d shards lack the same block, and the code %s can replace %d; missing or damaged: %s",
			lost, code, code.M, shardNames(s.numbersWith(s.isUnusable)))
		c.addChunk(UnreadableChunk, s.extent.Chain, s.Chunk, s.storesWith(s.isUnusable), problem)
		return
	}
	outlook := "; the chunk can be read"
	if lost+unchecked > int(code.M) {
		outlook = "; too few positions have answered to tell whether the chunk can be read"
	}
	c.addShards(MissingShard, s, placedCopy.isMissing, "missing"+outlook)
	c.addShards(DamagedShard, s, placedCopy.isDamaged, "checksum mismatch"+outlook)
	for _, number := range s.numbersWith(placedCopy.awaitsRebuild) {
		if subject := "shards of " + chainName(s.extent.Chain+chain.ChainID(number)); !c.skipped[subject] {
			c.skip(subject, errRebuilding)
		}
	}
}

// reportReleased is reportLive for a chunk that awaits its removal. Its release row may wait an hour for an absent position.
func (c *Checker) reportReleased(s *stripe) {
	c.addShards(DamagedShard, s, placedCopy.isDamaged, "the chunk is damaged"+awaitsRemoval)
	if c.cfg.Cluster.Map().IsRetired(s.extent.Chain) { // its shards do not wait for the release grace
		return
	}
	_, unchecked := s.countLost()
	if missing := s.numbersWith(placedCopy.isMissing); len(missing) > 0 && unchecked == 0 {
		c.released = append(c.released, reference{Chunk: s.Chunk, chain: s.extent.Chain + chain.ChainID(missing[0])})
	}
}

// addShards adds one finding for all shards of a chunk that match.
func (c *Checker) addShards(kind Kind, s *stripe, matches func(placedCopy) bool, problem string) {
	detail := fmt.Sprintf("%s of chunk %s: %s", shardNames(s.numbersWith(matches)), s.ID, problem)
	c.add(Finding{Kind: kind, Chain: s.extent.Chain, Stores: s.storesWith(matches), Owner: s.Owner, Detail: detail})
}

func shardNames(numbers []int) string {
	names := make([]string, len(numbers))
	for i, number := range numbers {
		names[i] = strconv.Itoa(number)
	}
	if len(names) == 1 {
		return "shard " + names[0]
	}
	return "shards " + strings.Join(names, ", ")
}

func (p placedCopy) isDamaged() bool     { return p.Damaged }
func (p placedCopy) isMissing() bool     { return !p.exists() && !p.isPending }
func (p placedCopy) awaitsRebuild() bool { return !p.exists() && p.isPending }

// isForeign reports whether the header of a shard contradicts the row.
func (s *stripe) isForeign(p placedCopy) bool {
	return p.Size > 0 && (p.Size != s.extent.ShardSize || !bytes.Equal(p.Owner, s.Owner))
}

// isUnusable reports whether a copy cannot supply all blocks of its shard.
func (s *stripe) isUnusable(p placedCopy) bool { return !p.exists() || p.Damaged || s.isForeign(p) }

// numbersWith returns the numbers of the shards with a copy that matches.
func (s *stripe) numbersWith(matches func(placedCopy) bool) (numbers []int) {
	for number, set := range s.shards {
		if slices.ContainsFunc(set, matches) {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

// storesWith returns the stores whose copies match.
func (s *stripe) storesWith(matches func(placedCopy) bool) (stores []chain.StoreID) {
	for _, p := range slices.Concat(s.shards...) {
		if matches(p) {
			stores = append(stores, p.store)
		}
	}
	return stores
}

// countLost returns the number of shards that lack the worst block of the chunk, and the number of positions that have not answered.
func (s *stripe) countLost() (worst, unchecked int) {
	lost := make([]int, data.Blocks(s.extent.ShardSize))
	for _, set := range s.shards {
		if len(set) == 0 {
			unchecked++
			continue
		}
		for block := range lost {
			hasBlock := func(p placedCopy) bool { return p.Size > 0 && !s.isForeign(p) && !slices.Contains(p.BadBlocks, block) }
			if !slices.ContainsFunc(set, hasBlock) {
				lost[block]++
				worst = max(worst, lost[block])
			}
		}
	}
	return worst, unchecked
}

// checkGroup counts the chunks of a coding group, and looks for orphans. A pending position has only chunks that others have.
func (c *Checker) checkGroup(ctx context.Context, m *chain.Map, first *chain.Config, extents *sortedExtents) {
	positions := slices.DeleteFunc(append([]chain.ChainID{first.Chain}, first.Siblings()...), func(id chain.ChainID) bool { return m.Pending[id] })
	c.eachPage(ctx, positions, func(page []Copy) {
		c.update(func(r *Report) {
			for _, shard := range page {
				r.Chunks, r.ChunkBytes = r.Chunks+1, r.ChunkBytes+int64(shard.Size)*int64(first.Shard.Code.K)
			}
		})
		c.checkOwners(ctx, first.Chain, positions, page, extents)
	})
}
