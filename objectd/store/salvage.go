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
	// salvageFile exists during a salvage. Open refuses the store meanwhile, because the salvage destroys the evidence of the loss.
	salvageFile = "salvage"
	// salvagedPrefix precedes the state of a salvaged replica. No release can decode such a state by mistake.
	salvagedPrefix = "\xff\xffsalvaged"
)

// SalvagedReplica describes what a salvage has kept of a replica.
type SalvagedReplica struct {
	Chain       chain.ChainID `json:"chain"`
	Incarnation uint64        `json:"incarnation"`
	// CanStart reports whether an operator can force the chain to start from the replica.
	CanStart bool `json:"can_start"`
	// Chunks counts the chunks of a data replica.
	Chunks int `json:"chunks"`
	// Seq is the last entry of an index replica. Omitted counts the valid entries that it lacks, because they follow a lost one.
	Seq     uint64 `json:"seq"`
	Omitted int    `json:"omitted"`
}

// salvager is the state of a salvage.
type salvager struct {
	*inspection
	s *Store
	// rb only batches the changes of the rows.
	rb rebuilder
	// replayed is the last record before the first gap that the rows do not cover.
	replayed uint64
	replicas map[Key]*salvagedReplica
}

// salvagedReplica is the progress of one replica.
type salvagedReplica struct {
	SalvagedReplica
	// isCut is set once an index replica accepts no more entries. nextState becomes its state if it accepts another.
	isCut     bool
	nextState []byte
}

func (v *salvager) progress(k Key) *salvagedReplica {
	if v.replicas[k] == nil {
		v.replicas[k] = &salvagedReplica{SalvagedReplica: SalvagedReplica{Chain: k.Chain, Incarnation: k.Incarnation}}
	}
	return v.replicas[k]
}

// salvage salvages the store that was inspected.
func (in *inspection) salvage(s *Store) error {
	v := &salvager{inspection: in, s: s, rb: rebuilder{s: s}, replicas: map[Key]*salvagedReplica{}}
	for _, step := range []func() error{v.begin, v.openRows, v.replayPrefix, v.collectRest, v.verifyChunks, v.restartLog, v.finish} {
		if err := step(); err != nil {
			return fmt.Errorf("salvage: %w", err)
		}
	}
	for _, k := range slices.SortedFunc(maps.Keys(v.replicas), Key.Compare) {
		if !IsRemains(k) && !in.dropped[k] {
			in.Salvaged = append(in.Salvaged, v.replicas[k].SalvagedReplica)
		}
	}
	in.IsSalvaged = true
	s.cfg.Logger.Warn("store salvaged", slog.Int("replicas", len(in.Salvaged)), slog.Int("findings", len(in.Findings)))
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

// begin marks the store, sets the unreadable files aside, and opens the log.
func (v *salvager) begin() (err error) {
	s, f, dir := v.s, v.s.cfg.FS, v.s.cfg.Dir
	if err := vfs.WriteFile(f, dir, salvageFile, nil); err != nil {
		return err
	}
	if err := v.prepare(s); err != nil {
		return err
	}
	for _, slot := range v.unreadable {
		name := vfs.Join(dir, segmentFile(slot))
		if err := f.Rename(name, fmt.Sprintf("%s.%d.damaged", name, v.log.Last)); err != nil {
			return err
		}
	}
	if err := errors.Join(f.SyncDir(vfs.Join(dir, segDir)), s.openSegments()); err != nil {
		return err
	}
	s.floor.Store(s.segs.Floor())
	s.log, err = wal.Open(s.logConfig())
	return err
}

// openRows opens the intact rows, or rebuilds them from the log before its first gap.
func (v *salvager) openRows() (err error) {
	s, dir := v.s, vfs.Join(v.s.cfg.Dir, rowsDir)
	if v.hasRows {
		s.rows, err = s.openRows(dir)
	} else {
		err = s.replaceRows(&rebuilder{s: s, replicas: map[Key]*rebuiltReplica{}, prefixFrom: max(v.log.First, 1)}, dir)
	}
	if err == nil {
		err = s.loadReplicas()
	}
	s.indexShares()
	return err
}

var errGap = errors.New("gap in the log")

// walkPrefix visits the records from a number on, up to the first missing one. It returns the number before that.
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
// rows into a gap or behind it, so the prefix has no state that they ever had.
func (rb *rebuilder) omitIncomplete() {
	for _, r := range rb.replicas {
		root := r
		if r.share != nil {
			root = rb.replicas[r.share.root]
		}
		if r.kind == chain.KindIndex && (root == nil || !root.isCreated) {
			r.kind = 0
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

// verifyChunks deletes the chunks that do not verify. The record that removed one may be lost, and its space reused.
// It also keeps new segments from getting an incarnation that a row refers to.
func (v *salvager) verifyChunks() error {
	s := v.s
	err := s.eachPointer(s.rows, []byte{keyReplica}, func(key, value []byte, inc uint64, _ int64) (bool, error) {
		s.segs.SkipIncarnations(inc)
		c, err := parseAnyChunk(key, value)
		if c == nil || err != nil {
			return true, err
		}
		ok, err := s.isChunkIntact(c)
		k, _, _, isInReplica := parseReplicaKey(key)
		switch {
		case !isInReplica || v.dropped[k]:
		case ok:
			v.progress(k).Chunks++
		default:
			v.Findings = append(v.Findings, chunkFinding(k, c))
		}
		if ok || err != nil {
			return true, err
		}
		return true, v.rb.b.Delete(key, nil)
	})
	if err != nil {
		return err
	}
	return v.rb.commit()
}

// parseAnyChunk returns the sealed or quarantined chunk in a row, or nil for another row.
func parseAnyChunk(key, value []byte) (*sealedChunk, error) {
	switch _, sub, _, ok := parseReplicaKey(key); {
	case sub == subChunks:
		c, _, _, err := parseChunkRow(value)
		return c, err
	case ok:
		return nil, nil
	}
	q, err := parseQuarantineRow(key, value)
	if err != nil {
		return nil, err
	}
	return q.quarantined.chunk, nil
}

// restartLog continues the log with all that the rows lack, so that no replay needs the old segments.
func (v *salvager) restartLog() error {
	s := v.s
	separator, err := s.log.Restart(max(v.log.Last, v.log.Synced))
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

// checkpoint returns the records that mark a replica as salvaged, and repeat its pending entries.
func (v *salvager) checkpoint(r *replica) []Record {
	if v.dropped[r.key] && !IsRemains(r.key) {
		return []Record{DropReplica(r.key, r.kind)}
	}
	state, _ := parseState(r.state)
	p := v.progress(r.key)
	p.CanStart, p.Seq = state != nil || r.kind == chain.KindData, r.applied.Seq+uint64(len(r.pending))
	recs := []Record{State(r.key, r.kind, append([]byte(salvagedPrefix), state...))}
	for _, e := range r.pending {
		recs = append(recs, Entry(r.key, e.entry))
	}
	return recs
}

// parseState removes the mark of a salvage from a stored state.
func parseState(stored []byte) (state []byte, isSalvaged bool) {
	if state, isSalvaged = bytes.CutPrefix(stored, []byte(salvagedPrefix)); isSalvaged && len(state) == 0 {
		return nil, true
	}
	return state, isSalvaged
}

// finish lets the store open again.
func (v *salvager) finish() error {
	f, dir := v.s.cfg.FS, v.s.cfg.Dir
	for _, name := range []string{damagedRowsFile, logEndFile, salvageFile} {
		if err := errors.Join(f.RemoveAll(vfs.Join(dir, name)), f.SyncDir(dir)); err != nil {
			return err
		}
	}
	return v.rb.b.Close()
}
