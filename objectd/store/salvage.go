package store

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"

	"catena/chain"
	"catena/objectd/store/internal/directory"
	"catena/objectd/store/internal/logend"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/wal"
)

// A salvage makes a store usable again after it has lost records. FORMAT.md describes its steps.

const (
	// salvageFile exists during a salvage. Open fails while it exists, because the salvage destroys the evidence of the loss.
	salvageFile = "salvage"
	// salvagedPrefix precedes the state of a salvaged replica. It makes the state undecodable, so no release starts it by accident.
	salvagedPrefix = "\xff\xffsalvaged"
)

// SalvagedReplica describes what a salvage has kept of a replica.
type SalvagedReplica struct {
	Chain       chain.ChainID `json:"chain"`
	Incarnation uint64        `json:"incarnation"`
	// CanStart reports whether an operator can force the chain to start from the replica.
	CanStart bool `json:"can_start"`
	// Chunks counts the intact chunks of a data replica.
	Chunks int `json:"chunks"`
	// Versions counts the versions that an index replica has kept, including delete markers.
	Versions int `json:"versions"`
	// MayLackRows is set if a gap may have held entries or copied rows of an index replica. The keys in them are unknown.
	MayLackRows bool `json:"may_lack_rows"`
	// Seq is the last entry of an index replica. Omitted counts the valid entries dropped after a gap.
	Seq     uint64 `json:"seq"`
	Omitted int    `json:"omitted"`
}

// salvager is the state of a salvage.
type salvager struct {
	in       *inspection
	s        *Store
	opts     RebuildOptions
	batch    *rowBatch
	replayer *replayer
	// replayed is the last record before the first gap that the rows do not cover.
	replayed uint64
	replicas map[Key]*replicaProgress
	// bounds is the content of salvageFile.
	bounds map[string]lossBound
	// copied has the rows that were copied after their bound, but within its segment. A row itself names only the segment.
	copied map[rowVersion]bool
	// orphaned has the owner keys of the versions that no replica has taken.
	orphaned map[string]bool
}

// replicaProgress is the progress of one replica.
type replicaProgress struct {
	SalvagedReplica
	// stopped is set once an index replica accepts no more entries.
	stopped bool
}

// addToReport makes sure that the report lists a replica.
func (v *salvager) addToReport(k Key) {
	if v.replicas[k] == nil {
		v.replicas[k] = &replicaProgress{SalvagedReplica: SalvagedReplica{Chain: k.Chain, Incarnation: k.Incarnation}}
	}
}

func (v *salvager) progress(k Key) *replicaProgress {
	v.addToReport(k)
	return v.replicas[k]
}

// salvage salvages a closed store, and records the result in in.Report.
func salvage(cfg Config, in *inspection, opts RebuildOptions) error {
	in.rowsUsable = in.rowsUsable && !in.rowsEmpty // only a rebuild finds the tablets whose creation is lost
	if opts.Uncertain == ListUncertain {
		if err := previewSalvage(cfg, in); err != nil {
			return err
		}
	}
	err := offline(cfg, func(s *Store) error {
		v := newSalvager(s, in, opts)
		return v.run( // numbered as in FORMAT.md
			v.findBounds, v.saveBounds, // 1
			v.openFiles, v.mergeRecords, // 2
			v.findCopies, v.listObjects, v.correctObjects, // 3 and 4
			v.reserveUseNums, v.dropLostChunks, // 5
			v.restartLog, // 6
			v.finish,     // 7
		)
	})
	if err != nil {
		return err
	}
	return openAndCompact(cfg)
}

func newSalvager(s *Store, in *inspection, opts RebuildOptions) *salvager {
	return &salvager{s: s, in: in, opts: opts, replicas: map[Key]*replicaProgress{}, orphaned: map[string]bool{}}
}

// run runs steps until one fails.
func (v *salvager) run(steps ...func() error) error {
	defer func() {
		if v.batch != nil {
			v.batch.release()
		}
	}()
	for _, step := range steps {
		if err := step(); err != nil {
			return fmt.Errorf("salvage: %w", err)
		}
	}
	return nil
}

func (v *salvager) completeReport() {
	s, in := v.s, v.in
	for _, k := range slices.SortedFunc(maps.Keys(v.replicas), Key.Compare) {
		if !isOrphanKey(k) && !in.dropped[k] {
			in.Replicas = append(in.Replicas, v.replicas[k].SalvagedReplica)
		}
	}
	in.Salvaged = true
	s.cfg.Logger.Warn("store salvaged", slog.Int("replicas", len(in.Replicas)), slog.Int("findings", len(in.Findings)))
}

// checkNoSalvage returns an error if a salvage of the store in dir was interrupted.
func checkNoSalvage(dir *directory.Dir) error {
	found, err := dir.Has(salvageFile)
	if found {
		return &Error{Kind: ErrDamaged, Op: "open", Detail: "a salvage was interrupted"}
	}
	return err
}

// openFiles opens the log and the rows. It rebuilds unusable rows from all valid records.
func (v *salvager) openFiles() (err error) {
	s, in := v.s, v.in
	if err := in.prepareOpen(&s.cfg, s.dir, s.damage); err != nil {
		return err
	}
	if err := s.loadSegments(false /* useCatalog */); err != nil {
		return err
	}
	s.positions.floor.Store(s.segs.Floor())
	if err := s.openLog(0); err != nil {
		return err
	}
	dir := s.dir.Join(rowsDir)
	if in.rowsUsable {
		err = s.rows.open(dir)
		return err
	}
	if err := s.dir.SetAside(rowsDir); err != nil { // they may hold the only copy of what the log has lost
		return err
	}
	return s.rows.replace(v.newRebuilder(), dir)
}

// mergeRecords adds all valid records that the open rows do not reflect.
func (v *salvager) mergeRecords() error {
	v.batch = newRowBatch(v.s.rows)
	if err := v.s.replicas.load(v.s.rows); err != nil {
		return err
	}
	v.s.replicas.indexShares()
	if err := v.replayPrefix(); err != nil {
		return err
	}
	return v.collectAfterGap()
}

var errGap = errors.New("gap in the log")

// walkPrefix visits consecutive records starting at next. It returns the last one visited, or next-1.
func walkPrefix(segs *segment.Dir, next uint64, visit func(wal.Record) error) (last uint64, err error) {
	_, err = wal.Walk(segs, 0, func(r wal.Record) error {
		switch {
		case r.No < next:
			return nil
		case r.No > next:
			return errGap
		}
		next++
		return visit(r)
	})
	if errors.Is(err, errGap) {
		err = nil
	}
	return next - 1, err
}

// replayPrefix replays the log as Open does, but only up to the first gap.
func (v *salvager) replayPrefix() error {
	rp, err := v.s.publisher.newReplayer(v.s.cfg.RetainBytes)
	if err != nil {
		return err
	}
	v.replayer = rp
	if v.replayed, err = walkPrefix(v.s.segs, rp.from, rp.visit); err != nil {
		return err
	}
	return rp.flush()
}

// reserveUseNums keeps new segments from getting the use number of a lost one that a row refers to.
func (v *salvager) reserveUseNums() error {
	return v.s.rows.eachPointer(v.s.rows, []byte{keyReplica}, func(_, _ []byte, useNum uint64, _ int64) (bool, error) {
		v.s.segs.SkipUseNums(useNum)
		return true, nil
	})
}

// restartLog starts a new segment and writes each replica's state to it. No replay then needs the old segments.
func (v *salvager) restartLog() error {
	s := v.s
	separator, err := s.log.Restart(max(v.in.survey.Last, v.in.survey.Synced))
	if err != nil {
		return err
	}
	if err := s.damage.LogRepair.Begin(separator, s.cfg.Now()); err != nil {
		return err
	}
	s.log.Start()
	defer s.log.Stop()
	if err := s.appender.appendAndWait(emptyRecord()); err != nil { // a replay begins in the segment of the last reflected record
		return err
	}
	for _, r := range s.replicas.list() {
		if err := s.appender.appendAndWait(v.checkpoint(r)); err != nil {
			return err
		}
	}
	return s.rows.makeDurable()
}

// checkpoint returns the record that marks a replica as salvaged.
func (v *salvager) checkpoint(r *replica) Record {
	if v.in.dropped[r.key] && !isOrphanKey(r.key) {
		return DropReplica(r.key, r.kind)
	}
	state, _ := cutSalvageMark(r.state)
	p := v.progress(r.key)
	p.CanStart = state != nil || r.kind == chain.KindData
	p.Seq = r.applied.Seq
	return State(r.key, r.kind, append([]byte(salvagedPrefix), state...))
}

// cutSalvageMark strips salvagedPrefix from a stored state.
func cutSalvageMark(stored []byte) (state []byte, isSalvaged bool) {
	if state, isSalvaged = bytes.CutPrefix(stored, []byte(salvagedPrefix)); isSalvaged && len(state) == 0 {
		return nil, true
	}
	return state, isSalvaged
}

// finish removes the marker files, salvageFile last.
func (v *salvager) finish() error {
	for _, name := range []string{damagedRowsFile, logend.File, salvageFile} {
		if err := v.s.dir.RemoveMarker(name); err != nil {
			return err
		}
	}
	v.completeReport()
	return nil
}
