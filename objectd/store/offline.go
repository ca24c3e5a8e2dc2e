package store

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"

	"catena/chain"
	"catena/objectd/store/internal/damage"
	"catena/objectd/store/internal/directory"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// Report is the result of Check or Rebuild.
type Report struct {
	Store chain.StoreID `json:"store"`
	// Findings lists the damage.
	Findings []Finding `json:"findings"`
	// Salvaged is set if Rebuild discarded records. Replicas then lists the replicas.
	Salvaged bool              `json:"salvaged"`
	Replicas []SalvagedReplica `json:"replicas,omitempty"`
	// Objects lists the keys that a salvage cannot fully restore, as far as a record still names them.
	Objects []AffectedObject `json:"objects,omitempty"`
	// RemovedKeys counts the keys of which this run has removed a version or an upload.
	RemovedKeys int `json:"removed_keys,omitempty"`
}

// Finding describes damage in a store.
type Finding struct {
	// Part is identity, header, log, rows, chunk or payload.
	Part string `json:"part"`
	// File is relative to the store's directory.
	File   string `json:"file"`
	Detail string `json:"detail"`
}

func (r *Report) add(part, file, detail string) {
	r.Findings = append(r.Findings, Finding{Part: part, File: file, Detail: detail})
}

func segmentFile(fileNum uint32) string { return vfs.Join(segDir, segment.Name(fileNum)) }

// ErrNeedsSalvage means that Rebuild cannot repair a store without discarding records.
var ErrNeedsSalvage = errors.New("the log has lost records that the rows do not reflect")

// Check verifies a store that is not open, and changes nothing. Config.StoreID may be zero.
func Check(cfg Config) (Report, error) {
	in, err := inspect(cfg, true)
	return in.Report, err
}

// RebuildOptions are the decisions about a store that has lost records. The zero value discards nothing.
type RebuildOptions struct {
	// Salvage allows a salvage.
	Salvage   bool
	Uncertain UncertainPolicy
	// KeepSettings exempts settings and identities from OmitUncertain.
	KeepSettings bool
	// SkipList leaves Report.Objects empty, which may otherwise hold every key. ListUncertain ignores it.
	SkipList bool
}

// Rebuild repairs a store that is not open, and returns the damage that it found. It rebuilds missing or damaged rows, and
// compacts a damaged log. If records are missing from both, it salvages the store if opts.Salvage is set, and returns
// ErrNeedsSalvage otherwise. An interrupted Rebuild can be repeated. Config.StoreID may be zero.
func Rebuild(cfg Config, opts RebuildOptions) (Report, error) {
	cfg.OnFail, cfg.OnDamage, cfg.Registerer = nil, nil, nil
	in, err := inspect(cfg, false)
	if err == nil && in.hasLoss() && !in.rowsUsable { // a transient read error must not cost the only copy of these records
		in, err = inspect(cfg, false)
	}
	if err != nil {
		return in.Report, err
	}
	cfg.StoreID, cfg.SegmentSize = in.Store, in.segmentSize
	var damage error
	for attempt := 0; attempt < 2 && !in.hasLoss(); attempt++ { // a transient read error looks like damage
		if damage = repairWithoutLoss(cfg, in); !errors.Is(damage, ErrDamaged) {
			return in.Report, damage
		}
		report := in.Report
		if in, err = inspect(cfg, false); err != nil { // the attempt has changed the files
			return report, err
		}
		in.Report = report
	}
	if !opts.Salvage {
		return in.Report, errors.Join(ErrNeedsSalvage, damage)
	}
	err = salvage(cfg, in, opts)
	return in.Report, err
}

func repairWithoutLoss(cfg Config, in *inspection) error {
	if err := offline(cfg, func(s *Store) error { return in.prepareOpen(&s.cfg, s.dir, s.damage) }); err != nil {
		return err
	}
	return openAndCompact(cfg)
}

// offline calls work with a store that is locked but not open. It then closes all files, even if the store has failed.
func offline(cfg Config, work func(*Store) error) error {
	files := vfs.NewRevocable(cfg.FS)
	defer files.Revoke()
	cfg.FS = files
	s := newStore(cfg)
	s.BeginClose() // nothing may wait for disk space
	err := s.lockDir()
	if err == nil {
		err = work(s)
	}
	return errors.Join(err, s.release())
}

// prepareOpen repairs the identity and the segment files, and writes marker files about the other damage.
func (in *inspection) prepareOpen(cfg *Config, dir *directory.Dir, found *damage.Tracker) error {
	if err := removeCatalog(dir); err != nil {
		return err
	}
	if in.lacksIdentity {
		id := cfg.identity()
		id.HasShares = in.hasShares
		if err := dir.CreateIdentity(id); err != nil {
			return err
		}
		cfg.Logger.Warn("restored the store's identity from its segments", slog.String("dir", dir.Path))
	}
	if err := in.repairSegmentFiles(dir); err != nil {
		return err
	}
	for _, gap := range in.survey.Gaps {
		if err := found.LogRepair.Begin(gap.UseNum, cfg.Now()); err != nil {
			return err
		}
	}
	if len(in.Findings) > 0 {
		found.Reads.Load()
		found.Reads.Add()
		found.Reads.Save()
	}
	switch {
	case !in.rowsUsable:
		return dir.WriteFile(damagedRowsFile, nil)
	case in.rowsSuspect && !in.isLogComplete(): // the rows verify now, and the log cannot replace them
		return dir.RemoveMarker(damagedRowsFile)
	}
	return nil
}

// repairSegmentFiles restores the headers of chunk segments, and sets aside the files that Open cannot use.
func (in *inspection) repairSegmentFiles(dir *directory.Dir) (err error) {
	for _, fileNum := range slices.Concat(in.headerless, in.obsolete) {
		if useNum, ok := in.restorable[fileNum]; ok {
			h := segment.Header{Kind: segment.Chunk, Size: in.segmentSize, Store: in.Store, FileNum: fileNum, UseNum: useNum}
			err = segment.RestoreHeader(dir.FS, dir.Join(segDir), h)
		} else {
			err = dir.SetAside(segmentFile(fileNum))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// openAndCompact opens a store, repairs its log as far as space and pending entries allow, and closes it.
func openAndCompact(cfg Config) error {
	files := vfs.NewRevocable(cfg.FS)
	defer files.Revoke()
	cfg.FS, cfg.rereadsAtOnce = files, true
	s, err := Open(cfg)
	if err != nil {
		return err
	}
	s.BeginClose()
	err = s.rows.notRebuilt
	if err == nil {
		err = s.maintenance.compactDamagedLog()
	}
	if errors.Is(err, ErrFull) || errors.Is(err, ErrClosed) {
		err = nil // the repair continues when there is space
	}
	if err = errors.Join(err, s.Close()); err != nil {
		return fmt.Errorf("repair log: %w", err)
	}
	return nil
}

// compactDamagedLog runs maintenance until the repair of the log ends or stalls.
func (m *maintenance) compactDamagedLog() error {
	for before := math.MaxInt; m.damage.LogRepair.IsActive(); {
		for range 2 { // the first round copies records, the second frees their segments
			if err := m.catchUp(); err != nil {
				return err
			}
		}
		m.mu.Lock() // a background round may free these segments
		left := m.damage.LogRepair.Count(m.segs.ByKind(segment.Record))
		m.mu.Unlock()
		if left == before {
			break
		}
		before = left
	}
	return nil
}
