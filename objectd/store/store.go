package store

import (
	"time"

	"catena/chain"
	"catena/objectd/store/internal/damage"
	"catena/objectd/store/internal/directory"
	"catena/objectd/store/internal/openchunk"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/space"
	"catena/objectd/store/internal/wal"
)

// Store is the open store of one disk. Use Open to create one.
type Store struct {
	// cfg is constant once the identity is read. Its FS does not check the lock, so all files are reached through dir.
	cfg Config
	// opened is when Open began.
	opened time.Time
	// found is released by Replicas.
	found []Recovered

	// The parts follow in the order in which they are added: see open.go. These come from newStore.
	metrics   *metrics
	status    *status
	dir       *directory.Dir
	replicas  *replicaTable
	positions *positions
	rows      *rowDB
	locator   *locator
	free      *diskSpace
	sizes     *sizeTracker
	damage    *damage.Tracker
	pins      *pins
	wake      wakeup
	eraseRuns eraseRuns

	// These come from loadSegments.
	segs       *segment.Dir
	segReader  *segmentReader
	quarantine *quarantine
	copier     *copier
	publisher  *publisher

	// These come from openLog.
	log      *wal.Log
	appender *appender
	splitter *splitter

	// These come from loadChunks.
	space      *space.Space
	chunks     *openchunk.Writer
	countCheck *countCheck

	// These come from addBackground. Before that, logScan has no cursors, and Apply can already use it.
	tasks       *tasks
	catalog     *catalogKeeper
	fileChecks  *fileChecks
	logScan     logScan
	maintenance *maintenance
}

// Refilled reports whether the store was created in place of one that had lost its files, now or at an earlier start.
func (s *Store) Refilled() bool { return s.cfg.Refilled }

// Replicas returns the replicas that Open found, ordered by key. It must be called before
// the first Append. The store then releases them, so a second call returns nil.
func (s *Store) Replicas() []Recovered {
	f := s.found
	s.found = nil
	return f
}

// Keys returns the replicas of a kind that exist now, in order. It never waits for the disk.
func (s *Store) Keys(kind chain.Kind) (keys []Key) {
	for _, r := range s.replicas.list() {
		if r.kind == kind {
			keys = append(keys, r.key)
		}
	}
	return keys
}

// Stats returns current statistics. It may wait for the disk.
func (s *Store) Stats() Stats {
	s.Free() // queries the space again if the last result is old
	n, bytes := s.segs.Count()
	st := Stats{
		Failed: s.Failed(), RecordSegments: n[segment.Record], ChunkSegments: n[segment.Chunk], FreeSegments: n[segment.Free], Bytes: bytes,
		LastRecord: s.positions.completed.Load(), Replay: s.positions.floor.Load(), Damaged: s.damage.Chunks.Count(s.cfg.IsNeeded), DamagedReads: s.damage.Reads.Count(),
	}
	sp := s.space.Stats()
	st.Chunks, st.Quarantined, st.ChunkBytes, st.ReservedBytes = sp.Chunks, sp.Quarantined, sp.Bytes, sp.Reserved
	st.QuarantinedBytes, st.QuarantinedLast = min(sp.QuarantinedBytes, sp.Bytes), sp.QuarantinedLast
	if st.Failed == nil {
		st.RowBytes = int64(s.rows.Metrics().DiskSpaceUsage())
	}
	st.FreeSegmentBytes = int64(st.FreeSegments) * s.cfg.SegmentSize
	st.Used = s.segs.Allocated(segment.Record, segment.Chunk) + st.RowBytes
	f := s.free.last.Load()
	st.Free, st.Kept, st.Total, st.LacksInodes = f.bytes, f.kept, f.total, f.lacksInodes
	st.Withheld = f.withheld
	st.Dead, st.NearlyFull = s.maintenance.dead.Load(), f.isNearlyFull()
	st.LogWaits, st.Failing = s.WaitingForSpace(), s.IsFailing()
	return st
}
