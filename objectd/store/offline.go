package store

import (
	"errors"
	"fmt"
	"log/slog"
	"math"

	"catena/chain"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// Report is the result of Check or Rebuild.
type Report struct {
	Store chain.StoreID `json:"store"`
	// Findings lists the damage.
	Findings []Finding `json:"findings"`
	// IsSalvaged is set if Rebuild has given up records. Salvaged then lists the replicas.
	IsSalvaged bool              `json:"salvaged"`
	Salvaged   []SalvagedReplica `json:"replicas,omitempty"`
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

func segmentFile(slot uint32) string { return vfs.Join(segDir, segment.Name(slot)) }

// ErrNeedsSalvage means that Rebuild cannot repair a store without giving up records.
var ErrNeedsSalvage = errors.New("the log has lost records that the rows do not reflect")

// Check verifies a store that is not open, and changes nothing. Config.StoreID may be zero.
func Check(cfg Config) (Report, error) {
	in, err := inspect(cfg, true)
	return in.Report, err
}

// Rebuild repairs a store that is not open, and returns the damage that it found. It rebuilds missing or damaged rows, and
// compacts a damaged log. If neither has everything, it salvages the store if maySalvage is set, and returns ErrNeedsSalvage
// otherwise. An interrupted Rebuild can be repeated. Config.StoreID may be zero.
func Rebuild(cfg Config, maySalvage bool) (Report, error) {
	cfg.OnFail, cfg.OnDamage, cfg.Registerer = nil, nil, nil
	in, err := inspect(cfg, false)
	if err != nil {
		return in.Report, err
	}
	cfg.StoreID, cfg.SegmentSize = in.Store, in.segmentSize
	if !in.hasLoss() {
		if err = offline(cfg, in.prepare); err == nil {
			err = openAndCompact(cfg)
		}
		if !errors.Is(err, ErrDamaged) {
			return in.Report, err
		}
	}
	if !maySalvage {
		return in.Report, errors.Join(ErrNeedsSalvage, err)
	}
	if err = offline(cfg, in.salvage); err == nil {
		err = openAndCompact(cfg)
	}
	return in.Report, err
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

// prepare leaves notes for Open about the damage, and writes a lost identity again.
func (in *inspection) prepare(s *Store) error {
	if in.lacksIdentity {
		s.hasShares.Store(in.hasShares)
		if err := s.writeIdentity(); err != nil {
			return err
		}
		s.cfg.Logger.Warn("restored the store's identity from its segments", slog.String("dir", s.cfg.Dir))
	}
	for _, gap := range in.log.Gaps {
		s.markDamagedLog(gap.Inc)
	}
	if len(in.Findings) > 0 {
		s.damagedReads.load(s.cfg.FS, s.cfg.Dir)
		s.countDamagedRead()
		s.maintenance.saveDamagedReads()
	}
	if in.hasRows {
		return nil
	}
	return vfs.WriteFile(s.cfg.FS, s.cfg.Dir, damagedRowsFile, nil)
}

// openAndCompact opens a store, repairs its log as far as space and pending entries allow, and closes it.
func openAndCompact(cfg Config) error {
	files := vfs.NewRevocable(cfg.FS)
	defer files.Revoke()
	cfg.FS, cfg.skipRereads = files, true
	s, err := Open(cfg)
	if err != nil {
		return err
	}
	s.BeginClose()
	err = s.notRebuilt
	for left := math.MaxInt; err == nil && s.IsRepairingLog(); {
		err = errors.Join(s.Maintain(), s.Maintain()) // the first copies records, the second frees their segments
		before := left
		if left = s.countToRepair(s.segs.ByKind(segment.Record)); left == before {
			break
		}
	}
	if errors.Is(err, ErrFull) || errors.Is(err, ErrClosed) {
		err = nil // the repair continues when there is space
	}
	if err = errors.Join(err, s.Close()); err != nil {
		return fmt.Errorf("repair log: %w", err)
	}
	return nil
}
