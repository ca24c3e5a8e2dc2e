package store

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"catena/chain/data"
	"catena/objectd/store/internal/counts"
	"catena/objectd/store/internal/damage"
	"catena/objectd/store/internal/openchunk"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/space"
)

// A large disk has too many chunks to read their rows at each start. So the start reads their counts, and a scan verifies these only
// when the store needs to free what the last process has written. If the counts are missing or wrong, or if the rows are so
// few that this takes no time, the start scans instead.

// countCheck is the state of the verification of the counts.
type countCheck struct {
	// mu is held during the verification. isDue is set until it has ended.
	mu    sync.Mutex
	isDue atomic.Bool
	// requested holds a token if space waits for the verification.
	requested chan struct{}
}

var errWrongCounts = errors.New("the stored counts of chunks are wrong; restart the server to count them again")

// loadChunks creates s.space and s.chunks, and sets the tally of each replica.
func (s *Store) loadChunks() error {
	sp := space.New(space.Config{Segments: s.segs, IsClear: s.pins.isClear, Wake: s.wake.kick, Failure: s.status.Failure})
	summary, isUsable, err := s.readCounts()
	if err != nil {
		return err
	}
	var census *space.Census
	if !isUsable {
		n, _ := s.segs.Count()
		defer s.cfg.Cache.awaitCounting(int64(n[segment.Chunk]) * space.CensusBytes)()
		census = sp.BeginCensus()
		if summary, err = s.countChunks(census); err != nil {
			return err
		}
	}
	chunks := 0
	for _, r := range s.replicas.list() {
		r.tally = summary.Replicas[r.key] // the replay has counted only some records
		chunks += int(r.tally.Chunks)
	}
	if err := s.quarantine.eachRow(allQuarantineKeys(), func(q QuarantinedChunk) bool {
		chunks++
		sp.Quarantine(int64(q.Header.Size), q.Since)
		return true
	}); err != nil {
		return err
	}
	sp.Inherit(summary.Counts, chunks)
	if census != nil {
		sp.Confirm(census, s.positions.completed.Load(), 0)
	}
	s.countCheck.isDue.Store(isUsable)
	s.publisher.space = sp
	s.space, s.chunks = sp, openchunk.NewWriter(sp, s.status.Failure, s.status.closingSoon)
	return nil
}

// readCounts returns the stored counts, if the start can do without a scan. Only a scan finds the chunks of a lost segment.
func (s *Store) readCounts() (summary counts.Summary, isUsable bool, err error) {
	if !s.rows.HasCounts() || s.rows.areFew() {
		return summary, false, nil
	}
	summary, err = counts.ReadSummary(s.rows)
	if errors.Is(err, counts.ErrMalformed) {
		return summary, false, nil
	}
	for use := range summary.Segments {
		if g := s.segs.Get(use.Slot, use.Inc); g == nil || g.Kind != segment.Chunk || g.Length() < s.cfg.SegmentSize {
			return summary, false, err
		}
	}
	return summary, true, err
}

// countChunks scans the rows of all chunks, reports those whose segments are lost, and stores the counts.
func (s *Store) countChunks(census *space.Census) (counts.Summary, error) {
	if !s.rows.areFew() {
		s.cfg.Logger.Info("counting all chunks, which can take minutes; the store keeps the result for its next start")
	}
	lost := map[uint32][]damage.Chunk{} // by slot
	table, err := scanChunks(context.Background(), s.rows, census, func(k Key, c *sealedChunk) error {
		e := c.extent
		if g := s.segs.Get(e.Slot, e.Inc); g != nil && g.Kind == segment.Chunk && e.Off+int64(e.N) <= g.Length() {
			return nil
		}
		s.damage.Chunks.Note(k, c.header.ID, "segment is missing or too short")
		lost[e.Slot] = append(lost[e.Slot], damage.Chunk{Key: k, ID: c.header.ID})
		return s.segs.Confirm(e.Slot)
	})
	if err != nil {
		return counts.Summary{}, err
	}
	s.damage.ReportLostSegments(s.segs, s.dir.Join(segDir), lost)
	return table.Summary(), s.storeCounts(table)
}

// scanChunks returns the counts of all sealed and quarantined chunks. It also passes the sealed ones to visit, unless that is nil.
func scanChunks(ctx context.Context, r pebble.Reader, census *space.Census, visit func(Key, *sealedChunk) error) (counts.Table, error) {
	table := counts.Table{}
	err := eachChunkRow(ctx, r, func(key, v []byte) error {
		c, err := parseAnyChunk(key, v)
		if err != nil {
			return err
		}
		census.Add(c.extent)
		k, _, _, isSealed := parseReplicaKey(key)
		if isSealed {
			table.CountChunk(k, c.counted(), 1)
		}
		if isSealed && visit != nil {
			return visit(k, c)
		}
		return nil
	})
	table.AddExtents(census.Counts())
	return table, err
}

// eachExtent visits the extent of each chunk and each quarantined copy. It decodes and hashes no header.
func eachExtent(ctx context.Context, r pebble.Reader, visit func(space.Extent)) error {
	return eachChunkRow(ctx, r, func(key, v []byte) error {
		if key[0] == keyQuarantine {
			c, err := parseAnyChunk(key, v)
			if err == nil {
				visit(c.extent)
			}
			return err
		}
		var c sealedChunk
		err := c.parseSizes(v)
		visit(c.extent)
		return err
	})
}

// eachChunkRow visits the rows of all sealed and quarantined chunks.
func eachChunkRow(ctx context.Context, r pebble.Reader, visit func(key, v []byte) error) error {
	it, err := r.NewIter(&pebble.IterOptions{LowerBound: []byte{keyReplica}, UpperBound: []byte{keyQuarantine + 1}})
	if err != nil {
		return err
	}
	for ok := it.First(); ok && err == nil; {
		if k, sub, _, isOfReplica := parseReplicaKey(it.Key()); isOfReplica && sub < subChunks {
			ok = it.SeekGE(replicaKey(k, subChunks))
			continue
		}
		err = cmp.Or(visit(it.Key(), it.Value()), ctx.Err())
		ok = it.Next()
	}
	return errors.Join(err, it.Error(), it.Close())
}

func (c *sealedChunk) counted() counts.Chunk {
	return counts.Chunk{Digest: data.DigestOf(&c.header, c.sums, c.offset, c.clone), Size: c.header.Size}
}

// storeCounts replaces the stored counts, unless they are right.
func (s *Store) storeCounts(table counts.Table) error {
	if s.rows.HasCounts() {
		wrong, err := counts.CountWrong(s.rows, table)
		if wrong == 0 || err != nil {
			return err
		}
		s.cfg.Logger.Error("stored counts of chunks were wrong, and are replaced; nothing was lost", slog.Int("counts", wrong))
	}
	b := s.rows.NewBatch()
	defer b.Close()
	if err := errors.Join(table.Replace(s.rows, b), b.Delete([]byte{keyLastScan}, nil)); err != nil {
		return err
	}
	s.rows.SetHasCounts(true)
	return s.rows.Commit(b, nil)
}

// requestCountCheck starts the verification if space waits for it.
func (s *Store) requestCountCheck() {
	if s.countCheck.isDue.Load() && (s.space.AwaitsCensus() || s.NearlyFull()) {
		select {
		case s.countCheck.requested <- struct{}{}:
		default:
		}
	}
}

// checkCountsOnRequest runs until the counts are verified, or quit is closed.
func (s *Store) checkCountsOnRequest(quit <-chan struct{}) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		select {
		case <-quit:
		case <-s.status.Done():
		case <-ctx.Done():
		}
		cancel()
	}()
	for s.countCheck.isDue.Load() {
		select {
		case <-s.countCheck.requested:
		case <-ctx.Done():
			return
		}
		if err := s.checkCounts(ctx); err != nil && ctx.Err() == nil {
			s.cfg.Logger.Warn("cannot verify the counts of chunks; will retry", slog.Any("err", err))
			s.status.pause(time.Minute, quit)
		}
	}
}

// checkCounts compares the stored counts of extents with the chunks, unless that was done since the start. It does not use the log, which may be
// waiting for the space. The counts in memory are right if the stored ones are, because both have had the same changes since the start.
func (s *Store) checkCounts(ctx context.Context) error {
	s.countCheck.mu.Lock()
	defer s.countCheck.mu.Unlock()
	if !s.countCheck.isDue.Load() {
		return nil
	}
	s.cfg.Logger.Info("verifying the counts of chunks; the space of deleted objects returns afterwards")
	began, snap := time.Now(), s.rows.Snapshot()
	defer snap.Close()
	stored, err := counts.ReadSummary(snap)
	if errors.Is(err, counts.ErrMalformed) {
		return s.discardCounts()
	}
	census := s.space.BeginSmallCensus(stored.Shared)
	if err := cmp.Or(err, eachExtent(ctx, snap, census.Add)); err != nil {
		return s.status.readError("count chunks", Key{}, err)
	}
	if found := census.Counts(); !maps.Equal(found.Segments, stored.Segments) || !maps.Equal(found.Shared, stored.Shared) {
		return s.discardCounts()
	}
	s.space.Confirm(census, s.positions.publishing.Load(), s.pins.retire())
	s.countCheck.isDue.Store(false)
	s.cfg.Logger.Info("counts of chunks verified", slog.Duration("took", time.Since(began).Round(time.Millisecond)))
	s.wake.kick()
	return nil
}

// discardCounts makes the next start scan the chunks. Until then, the store serves, but frees no chunk from before this start.
func (s *Store) discardCounts() error {
	s.cfg.Logger.Error("stored counts of chunks are wrong, so the space of deleted objects does not return; restart the server to count them again")
	s.rows.SetHasCounts(false)
	s.countCheck.isDue.Store(false)
	return s.maintenance.round(duty{flush: true})
}
