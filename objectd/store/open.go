package store

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"catena/objectd/store/internal/damage"
	"catena/objectd/store/internal/directory"
	"catena/objectd/store/internal/openchunk"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/space"
	"catena/objectd/store/internal/wal"
)

// This file puts a Store together. A part is added as soon as all that it needs exists: newStore, loadSegments, openLog,
// loadChunks and addBackground are the stages. An inspection, a salvage and a ReadOnly end before loadChunks.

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
		s = newStore(cfg)
		if err == nil {
			err = s.open()
		}
	}
	if err == nil {
		s.addBackground()
		s.Free() // the metrics return the last result
		err = s.metrics.register()
	}
	if err != nil {
		s.status.closing.Store(true)
		s.metrics.openFailed()
		s.rows.markDamaged(err)
		return nil, errors.Join(openError(cfg.Dir, err), s.release())
	}
	s.start()
	return s, nil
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

// newStore returns a store with the parts that need no file.
func newStore(cfg Config) *Store {
	cfg.setDefaults()
	s := &Store{
		cfg: cfg, opened: cfg.Now(), sizes: &sizeTracker{}, wake: make(wakeup, 1), damage: &damage.Tracker{}, pins: &pins{count: map[uint64]int{}},
		eraseRuns: eraseRuns{token: make(chan struct{}, 1)},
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
	s.metrics = newMetrics(cfg.Registerer, cfg.StoreID.String()[:8], s)
	return s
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

// openLog opens the log, and adds the parts that write to it. synced is a record that is known to have been durable, or 0.
func (s *Store) openLog(synced uint64) (err error) {
	m := s.metrics
	cfg := wal.Config{
		Segments: s.segs, Synced: synced, ReadOnly: s.cfg.readOnly, Publish: s.publisher.publish, RowReserve: s.free.rowReserve.Load,
		Wake: s.wake.kick, Abandoned: s.replicas.wakeAll, Skipped: s.damage.ReportSkipped,
		Closing: s.status.closingSoon, Failure: s.status.Failure, Logger: s.cfg.Logger, Now: s.cfg.Now,
		Metrics: wal.Metrics{Records: m.records, Batches: m.batches, Bytes: m.logBytes, SyncSeconds: m.syncSeconds, CommitSeconds: m.commitSeconds},
	}
	if s.cfg.readOnly {
		cfg.Skipped = func(*segment.File) {} // nothing can be repaired
	}
	if s.log, err = wal.Open(cfg); err != nil {
		return err
	}
	s.free.segs, s.free.log = s.segs, s.log
	s.appender = &appender{log: s.log, replicas: s.replicas, status: s.status, maxRecord: wal.MaxRecord(s.cfg.SegmentSize)}
	s.splitter = &splitter{cfg: &s.cfg, dir: s.dir, appender: s.appender, replicas: s.replicas, rows: s.rows, free: s.free}
	return nil
}

// loadChunks counts the chunks, and adds the parts that allocate and free their space. The replay must have ended.
func (s *Store) loadChunks() error {
	sp := space.New(space.Config{Segments: s.segs, IsClear: s.pins.isClear, Wake: s.wake.kick, Failure: s.status.Failure})
	loader := countLoader{cfg: &s.cfg, dir: s.dir, rows: s.rows, segs: s.segs, replicas: s.replicas, quarantine: s.quarantine, damage: s.damage}
	needsCheck, err := loader.load(sp, s.positions.completed.Load())
	if err != nil {
		return err
	}
	s.countCheck = &countCheck{
		rows: s.rows, space: sp, free: s.free, positions: s.positions, pins: s.pins, status: s.status, logger: s.cfg.Logger, wake: s.wake,
		flush:     func() error { return s.maintenance.round(duty{flush: true}) },
		requested: make(chan struct{}, 1),
	}
	s.countCheck.isDue.Store(needsCheck)
	s.space, s.publisher.space = sp, sp
	s.chunks = openchunk.NewWriter(sp, s.status.Failure, s.status.closingSoon)
	return nil
}

// addBackground adds the parts that work in the background of an open store.
func (s *Store) addBackground() {
	s.tasks = &tasks{quit: make(chan struct{})}
	s.catalog = &catalogKeeper{dir: s.dir, segs: s.segs, status: s.status, minSegments: s.cfg.catalogFrom}
	s.fileChecks = &fileChecks{dir: s.dir, segs: s.segs, log: s.log, positions: s.positions, status: s.status, idle: s.cfg.Idle, logger: s.cfg.Logger}
	s.logScan = logScan{segs: s.segs, status: s.status, tasks: s.tasks, inDiskOrder: s.InDiskOrder}
	s.maintenance = &maintenance{
		cfg: &s.cfg, status: s.status, positions: s.positions, rows: s.rows, segs: s.segs, log: s.log, space: s.space, free: s.free,
		replicas: s.replicas, pins: s.pins, sizes: s.sizes, damage: s.damage, appender: s.appender, copier: s.copier,
		countCheck: s.countCheck, wake: s.wake, scanAt: scanFirst,
	}
}

// start starts the log and the work in the background.
func (s *Store) start() {
	s.dir.WaitForAccess()
	s.log.Start()
	running, quit := &s.tasks.running, s.tasks.quit
	running.Go(func() { s.damage.Chunks.Reread(quit, s.segReader.reread) })
	running.Go(func() { s.fileChecks.watch(quit) })
	running.Go(func() { s.damage.ReadBack.Run(quit, s.status.Failure, s.status.usable) })
	running.Go(func() { trackLogEnd(s.dir, s.positions.completed.Load, s.status, quit) })
	running.Go(func() { s.catalog.run(quit) })
	running.Go(func() { s.verifyUnreadHeaders(quit) })
	running.Go(func() { s.countCheck.serve(quit) })
	running.Go(func() { s.maintenance.run(quit) })
	s.wake.kick()
}
