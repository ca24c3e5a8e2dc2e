package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"catena/objectd/store/internal/rows"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/space"
)

// recount has the counts in memory and the rows of the same moment.
type recount struct {
	snap    *rows.Snapshot
	tallies map[Key]tally
	// refs starts with the references in memory. Each row subtracts one.
	refs map[uint32]space.RefSum
}

// Recount compares the reference counts of extents, and each replica's counts of chunks and bytes, with the rows. It returns a line
// for each segment or replica with a difference. The result is exact while the store is in use.
func (s *Store) Recount(ctx context.Context) (wrong []string, err error) {
	c, err := s.beginRecount(ctx)
	if err != nil {
		return nil, err
	}
	defer c.snap.Close()
	for k, have := range c.tallies {
		want, err := c.countReplica(ctx, k)
		if err != nil {
			return nil, err
		}
		if have != want {
			wrong = append(wrong, fmt.Sprintf("the replica of chain %d counts %+v, but has %+v", k.Chain, have, want))
		}
	}
	if err := c.countQuarantine(ctx); err != nil {
		return nil, err
	}
	for slot, left := range c.refs {
		if left.Count != 0 || left.Hash != 0 {
			wrong = append(wrong, fmt.Sprintf("the reference counts of %s differ from its chunks, by %+d in total", segment.Name(slot), left.Count))
		}
	}
	slices.Sort(wrong)
	return wrong, nil
}

// beginRecount captures counts and rows in the goroutine of the log, which changes both.
func (s *Store) beginRecount(ctx context.Context) (*recount, error) {
	var c *recount
	var decided atomic.Bool // a caller that has given up must not get a snapshot
	done := make(chan error, 1)
	s.Append(func(err error) {
		if !decided.Swap(true) && err == nil {
			c = &recount{s.rows.Snapshot(), s.replicas.tallies(), s.space.RefSums()}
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

func (c *recount) countReplica(ctx context.Context, k Key) (t tally, err error) {
	keys := &pebble.IterOptions{LowerBound: replicaKey(k, subChunks), UpperBound: replicaKey(k, subChunks+1)}
	err = c.each(ctx, keys, func(_, v []byte) error {
		chunk, _, _, err := parseChunkRow(v)
		if err == nil {
			t.count(chunk, 1)
			c.subtract(chunk.extent)
		}
		return err
	})
	return t, err
}

func (c *recount) countQuarantine(ctx context.Context) error {
	return c.each(ctx, allQuarantineKeys(), func(key, v []byte) error {
		q, err := parseQuarantineRow(key, v)
		if err == nil {
			c.subtract(q.quarantined.chunk.extent)
		}
		return err
	})
}

// subtract removes a reference. Extents in lost segments have no count.
func (c *recount) subtract(e space.Extent) {
	if sum, ok := c.refs[e.Slot]; ok && sum.Inc == e.Inc {
		c.refs[e.Slot] = sum.With(e.Off, -1)
	}
}

func (c *recount) each(ctx context.Context, keys *pebble.IterOptions, fn func(key, v []byte) error) error {
	return eachRow(c.snap, keys, func(key, v []byte) (bool, error) { return true, errors.Join(ctx.Err(), fn(key, v)) })
}
