package store

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"catena/chain"
	"catena/objectd/store/internal/damage"
	"catena/objectd/store/internal/identity"
	"catena/objectd/store/internal/openchunk"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/space"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/store/internal/wal"
	"catena/objectd/vfs"
)

// Store is the open store of one disk. Use Open to create one.
type Store struct {
	cfg      Config
	metrics  *metrics
	lock     vfs.Lock
	identity *identity.File
	failure  *storeerr.Failure
	access   access
	closing  atomic.Bool
	// closingSoon is closed by BeginClose. From then on nothing may wait for disk space.
	closingSoon chan struct{}
	beginClose  sync.Once

	// feature is the level from SetFeature.
	feature atomic.Uint32

	segs *segment.Dir
	log  *wal.Log
	// rows is nil until Open opens the rows.
	rows *rowDB
	// floor is a replay position that the rows have durably reached. It never decreases after
	// Open.
	floor       atomic.Uint64
	space       *space.Space      // nil while Open replays
	chunks      *openchunk.Writer // nil while Open replays
	pins        pins
	maintenance *maintenance
	free        freeReading
	fileChecks  fileChecks
	computed    computedSums
	sizes       sizeTracker
	erasures    erasures
	countCheck  countCheck
	sweep       sweep

	damaged damage.Chunks
	// damagedReads is not reset by repairs.
	damagedReads damage.Reads
	readBack     damage.ReadBack
	logRepair    damage.LogRepair

	// rowReserve is the disk space that is kept free so that compaction can rewrite rows. A scan sets it. New rows raise
	// it at once, because a late rise would take the space that creates have left for deletes.
	rowReserve atomic.Int64
	// reads measures the reads of all files.
	reads vfs.Calls
	// opened is when Open began.
	opened time.Time
	// notRebuilt is why Open could not rebuild damaged rows and uses them as they are. It is nil otherwise.
	notRebuilt error

	replicas replicaTable
	found    []Recovered // released by Replicas

	// completed is the number of the newest record that is durable and visible. Invariant:
	// the changes of every record up to it are in the rows, unless it is a pending entry.
	completed atomic.Uint64
	// publishing is the number of the newest record whose changes may be in the rows.
	publishing atomic.Uint64
	// applied is the number of entries that were applied since Open.
	applied atomic.Uint64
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
		s.closing.Store(true)
		s.metrics.openFailed()
		s.markDamagedRows(err)
		return nil, errors.Join(openError(cfg.Dir, err), s.release())
	}
	s.access.waits.Store(true)
	s.log.Start()
	s.maintenance.start()
	return s, nil
}

func newStore(cfg Config) *Store {
	cfg.setDefaults()
	s := &Store{
		cfg: cfg, opened: cfg.Now(), replicas: replicaTable{byKey: map[Key]*replica{}}, pins: pins{count: map[uint64]int{}},
		closingSoon: make(chan struct{}), erasures: erasures{token: make(chan struct{}, 1)},
		countCheck: countCheck{requested: make(chan struct{}, 1)},
	}
	s.failure = storeerr.NewFailure(cfg.Dir, s.failed)
	s.access = access{dir: cfg.Dir, logger: cfg.Logger, failure: s.failure}
	s.maintenance, s.fileChecks = newMaintenance(s), fileChecks{s: s}
	s.metrics = newMetrics(cfg.Registerer, cfg.StoreID.String()[:8], s)
	s.free.init(s)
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
	f, dir := s.cfg.FS, s.cfg.Dir
	if err := f.MkdirAll(dir); err != nil {
		return err
	}
	if err := f.SyncDir(filepath.Dir(filepath.Clean(dir))); err != nil {
		return err
	}
	if err := s.lockDir(); err != nil {
		return err
	}
	f = s.cfg.FS
	if err := s.checkNoSalvage(); err != nil {
		return err
	}
	if err := s.claim(); err != nil {
		return err
	}
	if err := f.RemoveAll(vfs.Join(dir, sortDir)); err != nil {
		return err
	}
	s.damagedReads.Load()
	s.damaged.Load()
	s.readBack.Load()
	if err := f.MkdirAll(vfs.Join(dir, segDir)); err != nil {
		return err
	}
	if err := f.SyncDir(dir); err != nil {
		return err
	}
	if err := s.loadSegments(s.identity.HasCatalog()); err != nil {
		return err
	}
	if s.segs.ReliesOnCatalog() && s.segs.HasGap() {
		return &Error{Kind: ErrDamaged, Op: "open", Detail: "the log has a gap"}
	}
	s.logRepair.Load(s.segs.Newest(), s.opened)
	if err := s.recover(); err != nil {
		return err
	}
	return s.segs.Start()
}

// lockDir locks the directory. The store's file system then refuses changes once the path leads elsewhere.
func (s *Store) lockDir() error {
	f, dir := s.cfg.FS, s.cfg.Dir
	lock, err := f.Lock(vfs.Join(dir, lockFile))
	if errors.Is(err, vfs.ErrLocked) {
		return &Error{Kind: ErrLocked, Op: "open", Detail: dir, Err: err}
	}
	if err != nil {
		return err
	}
	s.lock = lock
	s.cfg.FS = vfs.Patient{FS: vfs.Held{FS: vfs.Watched{FS: f, Reads: &s.reads}, Intact: lock.Intact}, Retry: s.access.await}
	disk := damage.Disk{FS: s.cfg.FS, Dir: dir, Logger: s.cfg.Logger, Wake: s.maintenance.kick}
	s.damaged.Disk, s.damagedReads.Disk, s.readBack.Disk, s.logRepair.Disk = disk, disk, disk, disk
	return nil
}

// openSegments reads every header, for an inspection or a repair.
func (s *Store) openSegments() error { return s.loadSegments(false /* useCatalog */) }

func (s *Store) loadSegments(useCatalog bool) (err error) {
	s.segs, err = segment.Open(segment.Config{
		FS: s.cfg.FS, Path: vfs.Join(s.cfg.Dir, segDir), Store: s.cfg.StoreID, Size: s.cfg.SegmentSize, MaxOpen: s.cfg.openSegments,
		Floor: s.floor.Load, Failure: s.failure, ReadOnly: s.cfg.readOnly, SkipUnreadable: s.cfg.bestEffort, UseCatalog: useCatalog,
	})
	return err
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
		LastRecord: s.completed.Load(), Replay: s.floor.Load(), Damaged: s.damaged.Count(s.cfg.IsNeeded), DamagedReads: s.damagedReads.Count(),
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
