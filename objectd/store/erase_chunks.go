package store

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/space"
)

// maxPassExtents limits the memory of Erase. An extent takes 32 bytes, and a large disk has tens of millions.
const maxPassExtents = 1 << 20

// chunkEraser zeroes the dead space of chunk segments, in passes. A pass scans the rows and then visits as many segments as it
// could keep the extents of. A segment whose chunks have changed since the scan stays for a later pass.
type chunkEraser struct {
	// left has the segments that are not zeroed yet.
	left map[segment.Use]bool
	// queue has those that the pass has yet to visit, and found has their extents. These are at most maxExtents, unless one segment has more.
	queue      []segment.Use
	found      map[segment.Use][]space.Extent
	maxExtents int
}

// begin selects the segments up to a use number.
func (c *chunkEraser) begin(segs *segment.Dir, until uint64) {
	c.left, c.maxExtents = map[segment.Use]bool{}, maxPassExtents
	for _, use := range segs.UsesUpTo(segment.Chunk, until) {
		c.left[use] = true
	}
}

// step visits a segment, or begins a pass.
func (c *chunkEraser) step(ctx context.Context, s *Store) (stepResult, error) {
	if len(c.left) == 0 {
		return stageDone, nil
	}
	if len(c.queue) == 0 {
		return stageContinues, c.beginPass(ctx, s)
	}
	use := c.queue[0]
	c.queue = c.queue[1:]
	ok, err := s.space.Erase(use.FileNum, use.UseNum, c.found[use])
	delete(c.found, use)
	if err != nil {
		return stageWaits, fmt.Errorf("erase %s: %w", segment.Name(use.FileNum), err)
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
func (c *chunkEraser) beginPass(ctx context.Context, s *Store) error {
	if err := s.countCheck.run(ctx); err != nil {
		return err
	}
	if !s.rows.HasCounts() {
		return errWrongCounts
	}
	if err := s.maintenance.round(duty{flush: true}); err != nil {
		return err
	}
	// The order is random, so that segments which keep changing do not fill every pass.
	queue := slices.Collect(maps.Keys(c.left))
	found, count := map[segment.Use][]space.Extent{}, 0
	for _, use := range queue {
		found[use] = nil
	}
	err := eachExtent(ctx, s.rows, func(e space.Extent) {
		use := segment.Use{FileNum: e.FileNum, UseNum: e.UseNum}
		if extents, isQueued := found[use]; isQueued {
			found[use] = append(extents, e)
			count++
		}
		for count > c.maxExtents && len(queue) > 1 {
			last := queue[len(queue)-1]
			queue = queue[:len(queue)-1]
			count -= len(found[last])
			delete(found, last)
		}
	})
	if err != nil {
		return s.status.readError("scan chunks", Key{}, err)
	}
	c.queue, c.found = queue, found
	return nil
}
