package store

import (
	"context"
	"errors"
	"fmt"

	"catena/chain"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/space"
)

// chunkErasure zeroes the dead space of chunk segments, in passes. A pass scans the rows and then visits each segment that is left.
// A segment whose chunks have changed since the scan stays for the next pass.
type chunkErasure struct {
	// left has the segments that are not zeroed yet, with the extents that the last scan has found.
	left map[segment.Use][]space.Extent
	// queue has those that the pass has yet to visit.
	queue []segment.Use
}

// begin selects the segments up to an incarnation.
func (c *chunkErasure) begin(segs *segment.Dir, until uint64) {
	c.left = map[segment.Use][]space.Extent{}
	for _, use := range segs.UsesUpTo(segment.Chunk, until) {
		c.left[use] = nil
	}
}

// step visits a segment, or begins a pass.
func (c *chunkErasure) step(ctx context.Context, s *Store) (stepResult, error) {
	if len(c.left) == 0 {
		return stageDone, nil
	}
	if len(c.queue) == 0 {
		return stageContinues, c.beginPass(ctx, s)
	}
	use := c.queue[0]
	c.queue = c.queue[1:]
	ok, err := s.space.Erase(use.Slot, use.Inc, c.left[use])
	if err != nil {
		return stageWaits, fmt.Errorf("erase %s: %w", segment.Name(use.Slot), err)
	}
	if ok {
		delete(c.left, use)
	}
	if len(c.queue) == 0 && len(c.left) > 0 {
		return stageWaits, nil
	}
	return stageContinues, nil
}

// beginPass frees the space of removed chunks, and finds the extents of the others.
func (c *chunkErasure) beginPass(ctx context.Context, s *Store) error {
	if err := s.maintenance.round(duty{flush: true}); err != nil {
		return err
	}
	for use := range c.left {
		c.left[use] = nil
	}
	err := s.eachExtent(ctx, func(e space.Extent) {
		use := segment.Use{Slot: e.Slot, Inc: e.Inc}
		if found, isLeft := c.left[use]; isLeft {
			c.left[use] = append(found, e)
		}
	})
	if err != nil {
		return s.readError("scan chunks", Key{}, err)
	}
	for use := range c.left {
		c.queue = append(c.queue, use)
	}
	return nil
}

// eachExtent calls visit with the extent of each chunk and each quarantined copy.
func (s *Store) eachExtent(ctx context.Context, visit func(space.Extent)) error {
	for _, r := range s.replicas.list() {
		if r.kind != chain.KindData {
			continue
		}
		err := s.rows.eachChunk(r.key, chain.ChunkID{}, func(_, v []byte) (bool, error) {
			var c sealedChunk
			err := c.parseSizes(v)
			visit(c.extent)
			return true, errors.Join(err, ctx.Err())
		})
		if err != nil {
			return err
		}
	}
	return s.eachQuarantineRow(allQuarantineKeys(), func(q QuarantinedChunk) bool {
		visit(q.quarantined.chunk.extent)
		return true
	})
}
