package store

import (
	"context"
	"errors"
	"log/slog"

	"catena/objectd/store/internal/counts"
	"catena/objectd/store/internal/damage"
	"catena/objectd/store/internal/directory"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/space"
)

// A large disk has too many chunks to read their rows at each start. So the start reads their counts, and a scan verifies these only
// when the store needs to free what the last process has written. If the counts are missing or wrong, or if the rows are so
// few that this takes no time, the start scans instead.

// countLoader gives the space and the replicas their counts of chunks, once the replay has ended.
type countLoader struct {
	cfg        *Config
	dir        *directory.Dir
	rows       *rowDB
	segs       *segment.Dir
	replicas   *replicaTable
	quarantine *quarantine
	damage     *damage.Tracker
}

// load sets the counts of sp and the tally of each replica. last is the newest record. It reports whether it has used the
// stored counts, which countCheck must then verify.
func (l *countLoader) load(sp *space.Space, last uint64) (needsCheck bool, err error) {
	summary, isUsable, err := l.readCounts()
	if err != nil {
		return false, err
	}
	var counter *space.ExtentCounter
	if !isUsable {
		n, _ := l.segs.Count()
		defer l.cfg.Cache.awaitCounting(int64(n[segment.Chunk]) * space.CounterBytes)()
		counter = sp.NewCounter()
		if summary, err = l.countChunks(counter); err != nil {
			return false, err
		}
	}
	chunks := 0
	for _, r := range l.replicas.list() {
		r.tally = summary.Replicas[r.key] // the replay has counted only some records
		chunks += int(r.tally.Chunks)
	}
	err = l.quarantine.eachRow(allQuarantineKeys(), func(q QuarantinedChunk) bool {
		chunks++
		sp.Quarantine(int64(q.Header.Size), q.Since)
		return true
	})
	if err != nil {
		return false, err
	}
	sp.Inherit(summary.Counts, chunks)
	if counter != nil {
		sp.Confirm(counter, last, 0)
	}
	return isUsable, nil
}

// readCounts returns the stored counts, if the start can do without a scan. Only a scan finds the chunks of a lost segment.
func (l *countLoader) readCounts() (summary counts.Summary, isUsable bool, err error) {
	if !l.rows.HasCounts() || l.rows.areFew() {
		return summary, false, nil
	}
	summary, err = counts.ReadSummary(l.rows)
	if errors.Is(err, counts.ErrMalformed) {
		return summary, false, nil
	}
	for use := range summary.Segments {
		if g := l.segs.Get(use.FileNum, use.UseNum); g == nil || g.Kind != segment.Chunk || g.Length() < l.cfg.SegmentSize {
			return summary, false, err
		}
	}
	return summary, true, err
}

// countChunks scans the rows of all chunks, reports those whose segments are lost, and stores the counts.
func (l *countLoader) countChunks(counter *space.ExtentCounter) (counts.Summary, error) {
	if !l.rows.areFew() {
		l.cfg.Logger.Info("counting all chunks, which can take minutes; the store keeps the result for its next start")
	}
	lost := map[uint32][]damage.Chunk{} // by file number
	table, err := scanChunks(context.Background(), l.rows, counter, func(k Key, c *sealedChunk) error {
		e := c.extent
		if g := l.segs.Get(e.FileNum, e.UseNum); g != nil && g.Kind == segment.Chunk && e.Off+int64(e.N) <= g.Length() {
			return nil
		}
		l.damage.Chunks.Note(k, c.header.ID, "segment is missing or too short")
		lost[e.FileNum] = append(lost[e.FileNum], damage.Chunk{Key: k, ID: c.header.ID})
		return l.segs.Confirm(e.FileNum)
	})
	if err != nil {
		return counts.Summary{}, err
	}
	l.damage.ReportLostSegments(l.segs, l.dir.Join(segDir), lost)
	return table.Summary(), l.storeCounts(table)
}

// storeCounts replaces the stored counts, unless they are right.
func (l *countLoader) storeCounts(table counts.Table) error {
	if l.rows.HasCounts() {
		wrong, err := counts.CountWrong(l.rows, table)
		if wrong == 0 || err != nil {
			return err
		}
		l.cfg.Logger.Error("stored counts of chunks were wrong, and are replaced; nothing was lost", slog.Int("counts", wrong))
	}
	b := l.rows.NewBatch()
	defer b.Close()
	if err := errors.Join(table.Replace(l.rows, b), b.Delete([]byte{keyLastScan}, nil)); err != nil {
		return err
	}
	l.rows.SetHasCounts(true)
	return l.rows.Commit(b, nil)
}
