package store

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"catena/objectd/store/internal/counts"
	"catena/objectd/store/internal/rows"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/space"
)

// recount has the counts in memory and the rows of the same moment.
type recount struct {
	snap    *rows.Snapshot
	tallies map[Key]counts.Tally
	extents space.Counts
}

// Recount compares the reference counts of extents, and each replica's counts of chunks and bytes, with the rows. It returns a line
// for each segment or replica with a difference. The result is exact while the store is in use.
func (s *Store) Recount(ctx context.Context) (wrong []string, err error) {
	c, err := s.beginRecount(ctx)
	if err != nil {
		return nil, err
	}
	defer c.snap.Close()
	table, err := scanChunks(ctx, c.snap, s.space.NewSmallCounter(c.extents.Shared), nil)
	if err != nil {
		return nil, err
	}
	found := table.Summary()
	for k, have := range c.tallies {
		if want := found.Replicas[k]; have != want {
			wrong = append(wrong, fmt.Sprintf("the replica of chain %d counts %v, but has %v", k.Chain, have, want))
		}
	}
	for use, surplus := range differingSegments(c.extents, found.Counts) {
		if s.segs.Get(use.FileNum, use.UseNum) != nil { // extents in lost segments have no count in memory
			wrong = append(wrong, fmt.Sprintf("the reference counts of %s differ from its chunks, by %+d in total", segment.Name(use.FileNum), surplus))
		}
	}
	stored, err := counts.CountWrong(c.snap, table)
	if stored > 0 || !s.rows.HasCounts() {
		wrong = append(wrong, errWrongCounts.Error())
		s.rows.SetHasCounts(false)
	}
	slices.Sort(wrong)
	return wrong, err
}

// differingSegments returns the segments whose counts differ, each with the number of references that have has more than want.
func differingSegments(have, want space.Counts) map[segment.Use]int {
	surplus := map[segment.Use]int{}
	segments, shared := maps.Clone(have.Segments), maps.Clone(have.Shared)
	maps.Copy(segments, want.Segments)
	maps.Copy(shared, want.Shared)
	for use := range segments {
		if a, b := have.Segments[use], want.Segments[use]; a != b {
			surplus[use] = int(a.Extents - b.Extents)
		}
	}
	for id := range shared {
		if n := have.Shared[id] - want.Shared[id]; n != 0 {
			surplus[segment.Use{FileNum: id.FileNum, UseNum: id.UseNum}] += n
		}
	}
	return surplus
}

// beginRecount captures counts and rows in the goroutine of the log, which changes both.
func (s *Store) beginRecount(ctx context.Context) (*recount, error) {
	var c *recount
	var decided atomic.Bool // a caller that has given up must not get a snapshot
	done := make(chan error, 1)
	s.Append(func(err error) {
		if !decided.Swap(true) && err == nil {
			c = &recount{s.rows.Snapshot(), s.replicas.tallies(), s.space.Counts()}
		}
		done <- err
	})
	select {
	case err := <-done:
		return c, err
	case <-ctx.Done():
	}
	if !decided.Swap(true) {
		return nil, ctx.Err()
	}
	err := <-done
	return c, err
}
