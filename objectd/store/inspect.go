package store

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"

	"catena/chain/tablet"
	"catena/objectd/store/internal/identity"
	"catena/objectd/store/internal/logend"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/wal"
	"catena/objectd/vfs"
)

// inspection holds the results of a read-only scan of a closed store.
type inspection struct {
	Report
	segmentSize                          int64
	lacksIdentity, hasShares, hasCatalog bool
	// isInterrupted is set if an earlier salvage did not finish.
	isInterrupted bool
	// headerless lists the numbers of the files without a valid header. obsolete lists old copies of freed record segments.
	headerless, obsolete []uint32
	// restorable maps the headerless files that hold chunks to their use numbers.
	restorable map[uint32]uint64
	// rowsSuspect is set if damagedRowsFile exists.
	rowsSuspect bool
	// rowsUsable is set if the rows are intact and up to date. position is their replay position.
	rowsUsable bool
	position   uint64
	// rowsEmpty is set if the rows reflect no record yet.
	rowsEmpty bool
	// synced is the highest record known to be durable from evidence outside the log.
	synced  uint64
	survey  wal.Survey
	losses  *lossFinder
	buckets tablet.BucketHistory
	// dropped is the set of replicas with a drop record.
	dropped map[Key]bool
	// contentFindings holds the findings about chunks and payloads, by row key. It is empty unless withContent is set.
	withContent     bool
	contentFindings map[string]contentFinding
}

// inspect reads the headers, the rows and the log. If withContent is set, it also verifies chunks and payloads.
func inspect(cfg Config, withContent bool) (*inspection, error) {
	in := &inspection{
		Report: Report{Findings: []Finding{}}, withContent: withContent, buckets: tablet.BucketHistory{},
		restorable: map[uint32]uint64{}, dropped: map[Key]bool{}, contentFindings: map[string]contentFinding{},
	}
	if err := in.identify(&cfg); err != nil {
		return in, err
	}
	cfg.FS = vfs.Uncached{FS: cfg.FS}
	cfg.readOnly = true
	cfg.Logger = slog.New(slog.DiscardHandler)
	err := offline(cfg, func(s *Store) error {
		for _, step := range []func(*Store) error{in.readHeaders, in.readMarkers, in.readRows, in.readLog} {
			if err := step(s); err != nil {
				return err
			}
		}
		return nil
	})
	for _, key := range slices.Sorted(maps.Keys(in.contentFindings)) {
		in.addContent(in.contentFindings[key])
	}
	return in, err
}

// isLogComplete reports whether the rows can be rebuilt from the log. A file without a header may hold its first or last records.
func (in *inspection) isLogComplete() bool {
	return !in.isInterrupted && !slices.ContainsFunc(in.survey.Gaps, wal.Gap.LacksRecords) && (len(in.headerless) == 0 || in.survey.HasBothEnds)
}

// hasLoss reports whether records may be missing from both the log and the rows.
func (in *inspection) hasLoss() bool {
	if in.isLogComplete() {
		return false
	}
	isUnreflected := func(g wal.Gap) bool { return g.LacksRecords() && (g.To == 0 || g.To > in.position) }
	return in.isInterrupted || !in.rowsUsable || len(in.headerless) > len(in.restorable) || slices.ContainsFunc(in.survey.Gaps, isUnreflected)
}

// identify fills in cfg from the identity file, falling back to segment headers.
func (in *inspection) identify(cfg *Config) error {
	id, ok, err := identity.Read(vfs.Uncached{FS: cfg.FS}, cfg.Dir)
	switch {
	case ok:
		in.Store, in.segmentSize, in.hasCatalog = id.Store, id.SegmentSize, id.HasCatalog
	case err == nil || errors.Is(err, ErrDamaged) || cfg.bestEffort && segment.IsUnreadable(err):
		in.lacksIdentity = true
		in.add("identity", identity.FileName, "missing or damaged")
		in.Store, in.segmentSize, err = segment.Identify(cfg.FS, vfs.Join(cfg.Dir, segDir))
	}
	if err != nil {
		return err
	}
	cfg.StoreID = cmp.Or(cfg.StoreID, in.Store)
	cfg.SegmentSize = in.segmentSize
	if cfg.StoreID != in.Store {
		return &Error{Kind: ErrIdentity, Op: "inspect", Detail: fmt.Sprintf("%s belongs to store %s, not %s", cfg.Dir, in.Store, cfg.StoreID)}
	}
	return cfg.Validate()
}

func (in *inspection) readHeaders(s *Store) error {
	if err := s.loadSegments(false /* useCatalog */); err != nil {
		return err
	}
	for _, g := range append(s.segs.ByKind(segment.Chunk), s.segs.ByKind(segment.Record)...) {
		g.Uncache(0, 0)
	}
	in.noteSyncedBefore(s.segs.Floor())
	in.headerless, in.obsolete = s.segs.HeaderProblems().Unreadable, s.segs.HeaderProblems().Obsolete
	// The newest one is not damage: a crash in FreeOldest leaves it behind.
	for _, fileNum := range in.obsolete[:max(len(in.obsolete)-1, 0)] {
		in.add("log", segmentFile(fileNum), "old copy of a freed segment")
	}
	for _, fileNum := range in.headerless {
		in.add("header", segmentFile(fileNum), "both copies are damaged")
	}
	for _, fileNum := range s.segs.HeaderProblems().Degraded {
		in.add("header", segmentFile(fileNum), "one copy is damaged")
	}
	return nil
}

// readMarkers reads the log.end, rows.damaged and salvage marker files.
func (in *inspection) readMarkers(s *Store) error {
	end, err := s.dir.LogEnd()
	if errors.Is(err, ErrDamaged) {
		in.add("log", logend.File, "not a number")
	} else if err != nil {
		return err
	}
	in.synced = max(in.synced, end)
	if in.rowsSuspect, err = s.dir.Has(damagedRowsFile); err != nil {
		return err
	}
	if in.isInterrupted, err = s.dir.Has(salvageFile); err != nil {
		return err
	}
	if in.isInterrupted {
		in.add("log", salvageFile, "a salvage was interrupted; files put back since then may be ignored: to use them, begin again from a copy of the directory")
	}
	return nil
}

// readRows decides whether the rows can be used. Pebble does not classify all damage, so most errors count as damage. Only
// system call errors besides ENOENT and EIO abort the inspection.
func (in *inspection) readRows(s *Store) error {
	err := cmp.Or(in.scanRows(s), s.Failed())
	isLost := errors.Is(err, fs.ErrNotExist) || errors.Is(err, vfs.ErrIO) || s.cfg.bestEffort && segment.IsUnreadable(err)
	if _, isPathErr := errors.AsType[*fs.PathError](err); isPathErr && !isLost && !IsDamage(err) {
		return err
	}
	in.rowsUsable = err == nil
	switch {
	case err != nil:
		in.position = 0
		clear(in.contentFindings)
		in.add("rows", rowsDir, err.Error())
	case in.rowsSuspect:
		in.add("rows", rowsDir, "an earlier read found damage")
	}
	return nil
}

func (in *inspection) scanRows(s *Store) (err error) {
	if err := s.rows.open(s.dir.Join(rowsDir)); err != nil {
		return err
	}
	if err := in.readPosition(s); err != nil {
		return err
	}
	if err := s.replicas.load(s.rows); err != nil {
		return err
	}
	in.rowsEmpty = in.position == 1 && len(s.replicas.byKey) == 0
	for _, r := range s.replicas.byKey {
		in.synced = max(in.synced, r.reflected)
		in.hasShares = in.hasShares || r.share.Load() != nil
	}
	if in.rowsSuspect || s.cfg.bestEffort { // a scan does not read all blocks of a table
		if err := s.rows.verifyTables(); err != nil {
			return err
		}
	}
	err = s.rows.eachPointer(s.rows, []byte{keyReplica}, func(key, v []byte, _ uint64, _ int64) (bool, error) { return true, in.checkRow(s, key, v) })
	if err != nil || !in.withContent {
		return err
	}
	return s.locator.verifyInBulk(s.segs, s.cfg.SortBytes, func(l *Located, isIntact bool) error { return in.checkContent(s, l, isIntact) })
}

// readPosition reads the replay position. It returns an error if the rows are stale.
func (in *inspection) readPosition(s *Store) error {
	pos, err := s.rows.ReadPosition(false)
	if err != nil {
		return err
	}
	in.position = max(pos, 1)
	in.noteSyncedBefore(pos)
	rebuilt, err := s.rows.ReadRebuilt()
	if err != nil {
		return err
	}
	in.noteSyncedBefore(rebuilt)
	if max(in.position, rebuilt) < s.segs.Floor() {
		return errors.New("rows are stale: replay position precedes the log")
	}
	return nil
}

// noteSyncedBefore records that all records before next were durable.
func (in *inspection) noteSyncedBefore(next uint64) {
	if next > in.synced {
		in.synced = next - 1
	}
}

func (in *inspection) readLog(s *Store) (err error) {
	damaged := map[uint64][]contentFinding{} // by record
	in.losses = in.newLossFinder(s)
	in.survey, err = wal.Walk(s.segs, in.synced, decoding(func(r *Record) error {
		switch c := r.content.(type) {
		case *dropRecord:
			in.dropped[r.key] = true
		case *shortenRecord:
			in.hasShares = true
		case *imageRecord:
			in.hasShares = in.hasShares || c.share != nil
		}
		if r.no < in.position {
			return nil
		}
		rows := in.observeRows(s, r)
		in.losses.visit(s, r, rows.Deletes)
		if r.damaged && in.withContent {
			damaged[r.no] = payloadFindings(r, rows)
		}
		return in.checkRecord(s, r)
	}))
	if err != nil {
		return err
	}
	if in.rowsUsable && len(s.replicas.byKey) == 0 && len(s.segs.ByKind(segment.Record)) == 0 && in.synced < in.position {
		in.survey.Gaps = nil // an empty store frees its whole log
	}
	for _, g := range in.survey.Gaps {
		in.add("log", segmentFile(g.FileNum), describeGap(g))
	}
	for _, no := range slices.Sorted(maps.Keys(damaged)) {
		if no <= in.survey.Synced { // otherwise its write was interrupted
			in.addContent(damaged[no]...)
		}
	}
	return nil
}

// observeRows adds the buckets in a record to in.buckets. It returns the rows of an entry.
func (in *inspection) observeRows(s *Store, r *Record) (rows tablet.Rows) {
	switch c := r.content.(type) {
	case *entryRecord:
		rows, _ = s.cfg.DecodeRows(c.Body) // applying the entry reports the error
		for _, p := range rows.Puts {
			in.buckets.Observe(p.Key, p.Value)
		}
	case *pageRecord:
		for i := range c.rows {
			in.buckets.Observe(c.rows[i].key, c.rows[i].value)
		}
	}
	return rows
}

func describeGap(g wal.Gap) string {
	switch {
	case g.To == 0:
		return fmt.Sprintf("log truncated at record %d", g.From)
	case g.From == 0:
		return fmt.Sprintf("the beginning of the log is missing, before record %d", g.To)
	case !g.LacksRecords():
		return fmt.Sprintf("the end mark before record %d is missing", g.To)
	}
	return fmt.Sprintf("records %d to %d are missing or damaged", g.From, g.To-1)
}
