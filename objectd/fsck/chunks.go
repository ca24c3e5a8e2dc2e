package fsck

import (
	"context"
	"maps"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/tablet"
)

// A sealed chunk never changes, so its copies can be compared at any time. A release row is deleted only after its chunks. So a chunk
// is extra if it exists before and after its tablet has denied any claim, and is too old to get one.

// orphanAge is the age from which a chunk without a row is a finding. Failed uploads leave such chunks on a healthy cluster. The orphan
// scan removes them after tablet.StampAge, and has had two turns by this age.
const orphanAge = tablet.StampAge*time.Millisecond + 12*time.Hour

func (c *Checker) checkChunks(ctx context.Context, chainID chain.ChainID, extents *sortedExtents) {
	chains := []chain.ChainID{chainID}
	c.eachPage(ctx, chains, func(page []Copy) {
		c.checkCopies(ctx, chainID, page)
		c.checkOwners(ctx, chainID, chains, page, extents)
	})
}

// eachPage visits the chunks of a data chain, or of the positions of a coding group.
func (c *Checker) eachPage(ctx context.Context, chains []chain.ChainID, visit func([]Copy)) {
	for after, more := (chain.ChunkID{}), true; more; {
		var page []Copy
		if page, more = c.listChunks(ctx, chains, after); len(page) == 0 {
			return
		}
		after = page[len(page)-1].ID
		visit(page)
	}
}

// listChunks returns the next chunks that any member of some chains has, and whether there are more. It omits unchecked chains.
func (c *Checker) listChunks(ctx context.Context, chains []chain.ChainID, after chain.ChunkID) (page []Copy, more bool) {
	for _, id := range chains {
		c.retry(ctx, chainName(id), func(m *chain.Map) error {
			if m.IsRetired(id) {
				return nil
			}
			replies, err := c.askAll(ctx, new(m.Chains[id]), Request{Op: OpList, After: after})
			if err != nil {
				return err
			}
			for _, r := range replies {
				page, more = append(page, r.Copies...), more || r.More
			}
			return nil
		})
	}
	slices.SortStableFunc(page, func(a, b Copy) int { return a.ID.Compare(b.ID) })
	page = slices.CompactFunc(page, func(a, b Copy) bool { return a.ID == b.ID })
	// A member with more chunks has listed a full page, so the union is complete up to that length.
	return page[:min(len(page), c.cfg.PageSize)], more || len(page) > c.cfg.PageSize
}

// checkCopies checks the copies of listed chunks.
func (c *Checker) checkCopies(ctx context.Context, chainID chain.ChainID, listed []Copy) {
	sets := c.copiesOf(ctx, chainID, chunksOf(listed), false)
	for unread := slices.DeleteFunc(slices.Clone(listed), func(c Copy) bool { return !sets[c.ID].needsReading() }); len(unread) > 0; {
		n := readable(unread, func(c Copy) uint32 { return c.Size })
		maps.Copy(sets, c.copiesOf(ctx, chainID, chunksOf(unread[:n]), true))
		unread = unread[n:]
	}
	for _, chunk := range listed {
		set := sets[chunk.ID]
		if stores := set.storesWith(func(c Copy) bool { return c.Damaged }); len(stores) > 0 {
			c.addChunk(DamagedChunk, chainID, chunk.Chunk, stores, c.describeDamage(ctx, chunk.Chunk))
		}
		c.addChunk(AlteredChunk, chainID, chunk.Chunk, set.altered(), "differs between the replicas")
		c.update(func(r *Report) { r.Chunks, r.ChunkBytes = r.Chunks+1, r.ChunkBytes+int64(chunk.Size) })
	}
}

// awaitsRemoval ends the description of damage in a released chunk.
const awaitsRemoval = ", but was already replaced or deleted, and only awaits removal"

// describeDamage points out a released chunk, because its key may have an intact object by now.
func (c *Checker) describeDamage(ctx context.Context, chunk Chunk) string {
	const problem = "does not match its checksums"
	if c.claimsOf(ctx, []Chunk{chunk})[chunk.key()] == tablet.ClaimReleased {
		return problem + awaitsRemoval
	}
	return problem
}

// altered returns the store whose intact copy all others contradict. If the copies differ in another way, it returns all.
func (s copySet) altered() []chain.StoreID {
	intact := slices.DeleteFunc(slices.Clone(s), func(c placedCopy) bool { return !c.exists() || c.Damaged })
	sums := make([]uint64, len(intact))
	for i, c := range intact {
		sums[i] = c.Sum
	}
	switch i := outlier(sums); {
	case allEqual(sums):
		return nil
	case i < 0:
		return intact.storesWith(Copy.exists)
	case intact[i].Size < intact[(i+1)%len(intact)].Size:
		return nil // checkReferences reports it
	default:
		return []chain.StoreID{intact[i].store}
	}
}

// checkOwners reports the listed chunks without a row. chainID is a data chain or a group, and holders are its chains.
// It asks the tablets only about chunks that the sorted extents lack.
func (c *Checker) checkOwners(ctx context.Context, chainID chain.ChainID, holders []chain.ChainID, listed []Copy, extents *sortedExtents) {
	listed = slices.DeleteFunc(listed, func(c Copy) bool { return extents.wasClaimed(chainID, c.Chunk) })
	claims := c.claimsOf(ctx, chunksOf(listed))
	unclaimed := slices.DeleteFunc(listed, func(c Copy) bool {
		claim, isKnown := claims[c.key()]
		return !isKnown || claim != tablet.ClaimNone
	})
	sets := map[chain.ChunkID]copySet{}
	for _, holder := range holders {
		for id, set := range c.copiesOf(ctx, holder, chunksOf(unclaimed), false) {
			sets[id] = append(sets[id], set...)
		}
	}
	for _, chunk := range unclaimed {
		isOld := c.cfg.Now().Sub(time.UnixMilli(chunk.Stamp)) > orphanAge
		if stores := sets[chunk.ID].storesWith(Copy.exists); isOld && !c.cfg.Cluster.Map().Losses.KeepsChunksOf(chunk.Owner) {
			c.addChunk(ExtraChunk, chainID, chunk.Chunk, stores, "belongs to no row")
		} else if len(stores) > 0 {
			c.update(func(r *Report) { r.Unreferenced++ })
		}
	}
}

func chunksOf(copies []Copy) []Chunk {
	chunks := make([]Chunk, len(copies))
	for i, c := range copies {
		chunks[i] = c.Chunk
	}
	return chunks
}
