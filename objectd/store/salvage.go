package store

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"

	"catena/chain"
	"catena/objectd/store/internal/wal"
	"catena/objectd/vfs"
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
	// Seq is the last entry of an index replica. Omitted counts the valid entries dropped after a gap.
	Seq     uint64 `json:"seq"`
	Omitted int    `json:"omitted"`
}

// salvager is the state of a salvage.
type salvager struct {
	in    *inspection
	s     *Store
	batch *rowBatch
	// replayed is the last record before the first gap that the rows do not cover.
	replayed uint64
	replicas map[Key]*replicaProgress
}

// replicaProgress is the progress of one replica.
type replicaProgress struct {
	SalvagedReplica
	// stopped is set once an index replica accepts no more entries.
	stopped bool
	// nextState takes effect with the next accepted entry.
	nextState []byte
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

// salvage runs the steps in FORMAT.md and records the result in in.Report.
func (s *Store) salvage(in *inspection) error {
	if err := s.beginSalvage(in); err != nil {
		return fmt.Errorf("salvage: %w", err)
	}
	v := &salvager{s: s, in: in, batch: newRowBatch(s.rows), replicas: map[Key]*replicaProgress{}}
	defer v.batch.release()
	for _, step := range []func() error{v.replayPrefix, v.collectAfterGap, v.reserveIncarnations, v.dropLostChunks, v.restartLog, v.finish} {
		if err := step(); err != nil {
			return fmt.Errorf("salvage: %w", err)
		}
	}
	for _, k := range slices.SortedFunc(maps.Keys(v.replicas), Key.Compare) {
		if !isOrphanKey(k) && !in.dropped[k] {
			in.Replicas = append(in.Replicas, v.replicas[k].SalvagedReplica)
		}
	}
	in.Salvaged = true
	s.cfg.Logger.Warn("store salvaged", slog.Int("replicas", len(in.Replicas)), slog.Int("findings", len(in.Findings)))
	return nil
}

// checkNoSalvage returns an error if a salvage was interrupted.
func (s *Store) checkNoSalvage() error {
	found, err := exists(s.cfg.FS, vfs.Join(s.cfg.Dir, salvageFile))
	if found {
		return &Error{Kind: ErrDamaged, Op: "open", Detail: "a salvage was interrupted"}
	}
	return err
}

// beginSalvage marks the store, and opens its log and rows.
func (s *Store) beginSalvage(in *inspection) (err error) {
	if err := vfs.WriteFile(s.cfg.FS, s.cfg.Dir, salvageFile, nil); err != nil {
		return err
	}
	if err := s.prepareOpen(in); err != nil {
		return err
	}
	if err := s.openSegments(); err != nil {
		return err
	}
	s.floor.Store(s.segs.Floor())
	if s.log, err = wal.Open(s.logConfig()); err != nil {
		return err
	}
	if err := s.openOrRebuildPrefix(in); err != nil {
		return err
	}
	if err := s.loadReplicas(); err != nil {
		return err
	}
	s.indexShares()
	return nil
}

// openOrRebuildPrefix opens usable rows, or rebuilds them from the log before its first gap.
func (s *Store) openOrRebuildPrefix(in *inspection) (err error) {
	dir := vfs.Join(s.cfg.Dir, rowsDir)
	if in.rowsUsable {
		s.rows, err = s.openRows(dir)
		return err
	}
	if err := s.setAside(rowsDir); err != nil { // they may hold the only copy of what the log has lost
		return err
	}
	rb := newRebuilder(s, max(in.survey.First, 1), s.walkPrefix)
	rb.lacksRecords = !in.isLogComplete()
	return s.replaceRows(rb, dir)
}

var errGap = errors.New("gap in the log")

// walkPrefix visits consecutive records starting at next. It returns the last one visited, or next-1.
func (s *Store) walkPrefix(next uint64, visit func(wal.Record) error) (last uint64, err error) {
	_, err = wal.Walk(s.segs, 0, func(r wal.Record) error {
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

// omitIncomplete drops the index replicas whose history begins before the log does. Compaction may have moved any of their
// rows into a gap or past it, so replaying the prefix could produce a state that never existed.
func (rb *rebuilder) omitIncomplete() {
	for _, r := range rb.replicas {
		root := r
		if r.share != nil {
			root = rb.replicas[r.share.root]
		}
		if r.kind == chain.KindIndex && (root == nil || !root.isCreated) {
			r.isOmitted = true
		}
	}
}

// replayPrefix replays the log as Open does, but only up to the first gap.
func (v *salvager) replayPrefix() error {
	rp, err := v.s.newReplayer()
	if err != nil {
		return err
	}
	if v.replayed, err = v.s.walkPrefix(rp.from, rp.visit); err != nil {
		return err
	}
	return rp.flush()
}

// reserveIncarnations keeps new segments from getting the incarnation of a lost one that a row refers to.
func (v *salvager) reserveIncarnations() error {
	return v.s.eachPointer(v.s.rows, []byte{keyReplica}, func(_, _ []byte, inc uint64, _ int64) (bool, error) {
		v.s.segs.SkipIncarnations(inc)
		return true, nil
	})
}

// restartLog starts a new segment and writes each replica's state and pending entries to it. No replay then needs the old segments.
func (v *salvager) restartLog() error {
	s := v.s
	separator, err := s.log.Restart(max(v.in.survey.Last, v.in.survey.Synced))
	if err != nil {
		return err
	}
	s.markDamagedLog(separator)
	s.log.Start()
	defer s.log.Stop()
	if err := s.appendAndWait(emptyRecord()); err != nil { // a replay begins in the segment of the last reflected record
		return err
	}
	for _, r := range s.replicaList() {
		if err := s.appendAndWait(v.checkpoint(r)...); err != nil {
			return err
		}
	}
	return s.maintenance.flush()
}

// checkpoint returns the record that marks a replica as salvaged, followed by its pending entries.
func (v *salvager) checkpoint(r *replica) []Record {
	if v.in.dropped[r.key] && !isOrphanKey(r.key) {
		return []Record{DropReplica(r.key, r.kind)}
	}
	state, _ := cutSalvageMark(r.state)
	p := v.progress(r.key)
	p.CanStart = state != nil || r.kind == chain.KindData
	p.Seq = r.applied.Seq + uint64(len(r.pending))
	recs := []Record{State(r.key, r.kind, append([]byte(salvagedPrefix), state...))}
	for _, e := range r.pending {
		recs = append(recs, Entry(r.key, e.entry))
	}
	return recs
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
	for _, name := range []string{damagedRowsFile, logEndFile, salvageFile} {
		if err := v.s.removeMarker(name); err != nil {
			return err
		}
	}
	return nil
}
