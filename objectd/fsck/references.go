package fsck

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/tablet"
)

// Every member has a chunk before a row names it, and keeps it until a release row covers it. So a chunk is missing if a row named it
// before the look-up, and its claim is still live afterwards. That holds however old the row is, so the look-ups can wait for the sort
// of extents.go.

const (
	// removalTime is how long a release row may outlive its chunks. If the tail fails during a removal, its successor first
	// waits for holds, and then for its next pass.
	removalTime  = failoverTime + tablet.MaxHoldMs*time.Millisecond + passInterval
	failoverTime = 30 * time.Second
	// passInterval is the default of gc.Config.Every.
	passInterval = time.Minute
	// maxReleased limits the chunks that wait for removalTime together.
	maxReleased = 20_000
)

// reference is an extent in a row.
type reference struct {
	Chunk
	chain chain.ChainID
	// end is the size that the chunk must at least have.
	end uint32
	// copies is the result of the last look-up.
	copies copySet
}

func (r *reference) missing() []chain.StoreID {
	return r.copies.storesWith(func(c Copy) bool { return !c.exists() })
}

// checkRows checks all rows, and then the chunks that they name. It returns the claims of these rows. The caller must close their sorter.
func (c *Checker) checkRows(ctx context.Context) *sortedExtents {
	extents := &sortedExtents{sorter: sortOnce(c.cfg.Sort, func(add func([]byte)) { c.auditRows(ctx, add) })}
	extents.advance()
	var last []byte
	for ctx.Err() == nil {
		records := extents.takeReferences(c.cfg.PageSize)
		if len(records) == 0 {
			break
		}
		c.checkExtents(ctx, records)
		last = records[len(records)-1]
	}
	if extents.err != nil && extents.err != io.EOF {
		c.checkExtentsByKey(ctx, last)
	}
	return extents
}

// eachAuditPage visits the audit of all tablets by their tails.
func (c *Checker) eachAuditPage(ctx context.Context, visit func(*chain.Config, *tablet.AuditPage)) {
	c.walk(ctx, cursor{}, func(t *chain.Tablet, cfg *chain.Config, from []byte) ([]byte, error) {
		reply, err := c.ask(ctx, cfg, cfg.Tail(), Request{Op: OpAudit, Tablet: *t, Rows: tablet.Span{From: from}})
		if err == nil {
			visit(cfg, &reply.Audit)
		}
		return reply.Audit.Next, err
	})
}

// auditRows reports the rows that contradict each other, and adds the records of all extents.
func (c *Checker) auditRows(ctx context.Context, add func([]byte)) {
	samples := map[chain.BucketID][]byte{}
	c.eachAuditPage(ctx, func(cfg *chain.Config, page *tablet.AuditPage) {
		for _, d := range page.Defects {
			c.add(rowFinding(Kind(d.Kind), cfg.Chain, d.Row, d.Detail, cfg.Tail()))
		}
		c.update(func(r *Report) { r.Usage.Add(page.Usage) })
		for _, row := range page.Buckets {
			samples[bucketOf(row)] = row
		}
		for _, row := range page.References {
			for _, e := range row.Extents {
				add(encodeReference(row.Owner, e))
				add(encodeClaim(e.Chain, Chunk{e.Chunk, row.Owner}))
			}
		}
	})
	c.checkBuckets(ctx, samples)
}

// checkExtentsByKey reads the rows again after the sort has failed. It checks the references that follow a record, which may be nil.
func (c *Checker) checkExtentsByKey(ctx context.Context, after []byte) {
	c.eachAuditPage(ctx, func(_ *chain.Config, page *tablet.AuditPage) {
		var records [][]byte
		for _, row := range page.References {
			for _, e := range row.Extents {
				if record := encodeReference(row.Owner, e); bytes.Compare(record, after) > 0 {
					records = append(records, record)
				}
			}
		}
		c.checkExtents(ctx, records)
	})
}

func (c *Checker) checkExtents(ctx context.Context, records [][]byte) {
	refs, stripes := parseReferences(records)
	c.checkStripes(ctx, stripes)
	c.checkReferences(ctx, refs)
}

func (c *Checker) checkReferences(ctx context.Context, refs []reference) {
	c.lookUp(ctx, refs)
	for _, r := range refs { // headers never change, so these need no confirmation
		short := r.copies.storesWith(func(c Copy) bool { return c.Size > 0 && c.Size < r.end })
		c.addChunk(ShortChunk, r.chain, r.Chunk, short, fmt.Sprintf("has fewer than the %d bytes that its row needs", r.end))
		foreign := r.copies.storesWith(func(c Copy) bool { return c.Size > 0 && !bytes.Equal(c.Owner, r.Owner) })
		c.addChunk(AlteredChunk, r.chain, r.Chunk, foreign, "belongs to another key")
	}
	missing := c.missingByClaim(ctx, refs)
	for _, r := range missing[tablet.ClaimLive] {
		c.addChunk(MissingChunk, r.chain, r.Chunk, r.missing(), fmt.Sprintf("is missing on %d of %d replicas", len(r.missing()), len(r.copies)))
	}
	if c.released = append(c.released, missing[tablet.ClaimReleased]...); len(c.released) >= maxReleased {
		c.awaitRemovals(ctx)
	}
}

// lookUp sets the copies of references.
func (c *Checker) lookUp(ctx context.Context, refs []reference) {
	byChain := map[chain.ChainID][]Chunk{}
	for _, r := range refs {
		byChain[r.chain] = append(byChain[r.chain], Chunk{ID: r.ID})
	}
	sets := map[chain.ChainID]map[chain.ChunkID]copySet{}
	for chainID, chunks := range byChain {
		sets[chainID] = c.copiesOf(ctx, chainID, chunks, false)
	}
	for i, r := range refs {
		refs[i].copies = sets[r.chain][r.ID]
	}
}

// missingByClaim returns the references that lack a copy, by their claim now. It overwrites refs.
func (c *Checker) missingByClaim(ctx context.Context, refs []reference) map[tablet.Claim][]reference {
	refs = slices.DeleteFunc(refs, func(r reference) bool { return len(r.missing()) == 0 })
	chunks := make([]Chunk, len(refs))
	for i, r := range refs {
		chunks[i] = r.Chunk
	}
	claims, byClaim := c.claimsOf(ctx, chunks), map[tablet.Claim][]reference{}
	for _, r := range refs {
		claim := claims[r.key()]
		byClaim[claim] = append(byClaim[claim], r)
	}
	return byClaim
}

// awaitRemovals reports the release rows that stay although their chunks are gone.
func (c *Checker) awaitRemovals(ctx context.Context) {
	isDone := func() bool {
		c.lookUp(ctx, c.released)
		c.released = c.missingByClaim(ctx, c.released)[tablet.ClaimReleased]
		return len(c.released) == 0
	}
	if !poll(ctx, removalTime, isDone) && ctx.Err() != nil {
		c.skip("release rows", ctx.Err())
		c.released = nil
	}
	for _, r := range c.released {
		c.addChunk(ReleaseWithoutChunks, r.chain, r.Chunk, r.missing(), "is gone, but its release row stays")
	}
	c.released = nil
}
