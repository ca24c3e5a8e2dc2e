package store

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"catena/chain"
	"catena/objectd/store/internal/damage"
	"catena/objectd/store/internal/directory"
	"catena/objectd/store/internal/openchunk"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/space"
	"catena/objectd/store/internal/wal"
	"catena/objectd/vfs"
)

// Store is the open store of one disk. Use Open to create one.
type Store struct {
	// cfg is constant once the identity is read. Its FS does not check the lock, so all files are reached through dir.
	cfg Config
	// opened is when Open began.
	opened    time.Time
	metrics   *metrics
	status    *status
	dir       *directory.Dir
	replicas  *replicaTable
	positions *positions
	rows      *rowDB
	free      *diskSpace
	damage    *damage.Tracker
	pins      *pins
	wake      wakeup

	// feature is the level from SetFeature.
	feature atomic.Uint32

	segs        *segment.Dir
	log         *wal.Log
	space       *space.Space      // nil while Open replays
	chunks      *openchunk.Writer // nil while Open replays
	maintenance *maintenance
	fileChecks  fileChecks
	segReader   *segmentReader
	quarantine  *quarantine
	locator     *locator
	copier      *copier
	publisher   *publisher
	appender    *appender
	splitter    *splitter
	sizes       *sizeTracker
	erasures    erasures
	countCheck  countCheck
	sweep       sweep

	found []Recovered // released by Replicas
}

// Open opens the store in a directory, or creates one in an empty directory. It replays
// the log. Everything that Replicas returns afterwards is durable. If the directory cannot
// be used, the error is ErrIdentity, ErrLocked, ErrDamaged or ErrTooNew.
func Open(cfg Config) (*Store, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	s := newStore(cfg)
	err := s.open()
	if s.mayBlameCatalog(err) {
		err = s.releaseWithoutCatalog(err)
		if s = newStore(cfg); err == nil {
			err = s.open()
		}
	}
	if err == nil {
		s.Free() // the metrics return the last result
		err = s.metrics.register()
	}
	if err != nil {
		s.status.closing.Store(true)
		s.metrics.openFailed()
		s.rows.markDamaged(err)
		return nil, errors.Join(openError(cfg.Dir, err), s.release())
	}
	s.dir.WaitForAccess()
	s.log.Start()
	s.maintenance.start()
	return s, nil
}

// newStore returns a store with the parts that need no file.
func newStore(cfg Config) *Store {
	cfg.setDefaults()
	s := &Store{
		cfg: cfg, opened: cfg.Now(), sizes: &sizeTracker{}, wake: make(wakeup, 1), damage: &damage.Tracker{}, pins: &pins{count: map[uint64]int{}},
		erasures:   erasures{token: make(chan struct{}, 1)},
		countCheck: countCheck{requested: make(chan struct{}, 1)},
	}
	s.status = newStatus(cfg.Dir, s.failed)
	s.dir = directory.New(cfg.FS, cfg.Dir, cfg.Logger, s.status.Failure)
	s.replicas = &replicaTable{status: s.status, byKey: map[Key]*replica{}}
	s.positions = &positions{replicas: s.replicas}
	s.free = newDiskSpace(&s.cfg, s.dir, s.status)
	s.rows = &rowDB{
		cfg: &s.cfg, dir: s.dir, status: s.status, positions: s.positions, encoder: rowEncoder{maxPayload: cfg.RowPayloadBytes},
		flushed: s.wake.kick, makeRoom: s.makeRoom,
	}
	s.locator = &locator{rows: s.rows, replicas: s.replicas, status: s.status}
	s.maintenance, s.fileChecks = newMaintenance(s), fileChecks{s: s}
	s.metrics = newMetrics(cfg.Registerer, cfg.StoreID.String()[:8], s)
	s.sweep.s = s
	return s
}

// openError adds the directory to an error of Open. It classifies corrupt rows as
// ErrDamaged even if a background goroutine of Pebble found them first and failed the
// store.
func openError(dir string, err error) error {
	if pebble.IsCorruptionError(err) && !errors.Is(err, ErrDamaged) {
		return &Error{Kind: ErrDamaged, Op: "open", Detail: dir, Err: err}
	}
	var e *Error
	if errors.As(err, &e) {
		return err
	}
	return fmt.Errorf("store: open %s: %w", dir, err)
}

// IsDamage reports whether an error means that data on disk is damaged. This includes damage that
// Pebble found in the rows of a running store, which then fails with ErrFailed.
func IsDamage(err error) bool { return errors.Is(err, ErrDamaged) || IsRebuilt(err) }

// IsRepairable reports whether a store failed because its files are damaged or lost, and not because a write or sync failed.
// Rebuild repairs or salvages such a store.
func IsRepairable(err error) bool { return IsDamage(err) || IsRemoved(err) || IsTruncated(err) }

// IsRebuilt reports whether the next start repairs what caused the error: it rebuilds damaged or missing rows.
func IsRebuilt(err error) bool { return areRowsDamaged(err) || areRowsMissing(err) }

// areRowsDamaged reports whether Pebble found damage. It returns io.EOF for a table that was cut short.
func areRowsDamaged(err error) bool {
	return pebble.IsCorruptionError(err) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// areRowsMissing reports whether a file of the rows does not exist, although the store's directory does.
func areRowsMissing(err error) bool {
	var e *fs.PathError
	return errors.As(err, &e) && errors.Is(e, fs.ErrNotExist) && !errors.Is(err, vfs.ErrMoved) &&
		(filepath.Base(e.Path) == rowsDir || filepath.Base(filepath.Dir(e.Path)) == rowsDir)
}

func (s *Store) open() error {
	if err := s.dir.Create(); err != nil {
		return err
	}
	if err := s.lockDir(); err != nil {
		return err
	}
	if err := checkNoSalvage(s.dir); err != nil {
		return err
	}
	id, err := s.dir.Claim(s.cfg.identity(), segDir, rowsDir)
	if err != nil {
		return err
	}
	s.cfg.SegmentSize, s.cfg.Refilled = id.SegmentSize, id.Refilled
	if err := s.dir.FS.RemoveAll(s.dir.Join(sortDir)); err != nil {
		return err
	}
	s.damage.Load()
	if err := s.dir.FS.MkdirAll(s.dir.Join(segDir)); err != nil {
		return err
	}
	if err := s.dir.FS.SyncDir(s.dir.Path); err != nil {
		return err
	}
	if err := s.loadSegments(id.HasCatalog); err != nil {
		return err
	}
	if s.segs.ReliesOnCatalog() && s.segs.HasGap() {
		return &Error{Kind: ErrDamaged, Op: "open", Detail: "the log has a gap"}
	}
	s.damage.LogRepair.Load(s.segs.Newest(), s.opened)
	if err := s.recover(); err != nil {
		return err
	}
	return s.segs.Start()
}

// lockDir locks the directory. It must precede all reads and writes of the store's files.
func (s *Store) lockDir() error {
	if err := s.dir.Lock(); err != nil {
		return err
	}
	s.damage.SetDisk(damage.Disk{FS: s.dir.FS, Dir: s.dir.Path, Logger: s.cfg.Logger, Wake: s.wake.kick, Now: s.cfg.Now})
	return nil
}

// loadSegments opens the segments, and adds the parts that need them. Without useCatalog it reads every header,
// as an inspection or a repair must.
func (s *Store) loadSegments(useCatalog bool) (err error) {
	s.segs, err = segment.Open(segment.Config{
		FS: s.dir.FS, Path: s.dir.Join(segDir), Store: s.cfg.StoreID, Size: s.cfg.SegmentSize, MaxOpen: s.cfg.openSegments,
		Floor: s.positions.floor.Load, Failure: s.status.Failure, ReadOnly: s.cfg.readOnly, SkipUnreadable: s.cfg.bestEffort, UseCatalog: useCatalog,
	})
	if err != nil {
		return err
	}
	s.rows.segs = s.segs
	s.segReader = &segmentReader{
		segs: s.segs, rows: s.rows, replicas: s.replicas, pins: s.pins, status: s.status, damage: s.damage, logger: s.cfg.Logger,
	}
	s.quarantine = &quarantine{rows: s.rows, segs: s.segs, pins: s.pins, status: s.status, now: s.cfg.Now, opened: s.opened}
	s.copier = &copier{cfg: &s.cfg, rows: s.rows, replicas: s.replicas, segReader: s.segReader, quarantine: s.quarantine}
	s.publisher = &publisher{
		rows: s.rows, replicas: s.replicas, positions: s.positions, status: s.status, free: s.free, sizes: s.sizes,
		damage: s.damage, pins: s.pins, segReader: s.segReader,
	}
	return nil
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
