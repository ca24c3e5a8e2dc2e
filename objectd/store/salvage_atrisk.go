package store

import (
	"log/slog"
	"maps"
	"math"
	"slices"

	"catena/chain/tablet"
	"catena/objectd/store/internal/wal"
)

// MaxAtRisk limits Report.AtRisk.
const MaxAtRisk = 100_000

// listAtRisk sets Report.AtRisk. It changes no file, so an operator sees the list before a salvage.
func (in *inspection) listAtRisk(cfg Config) error {
	cfg.readOnly = true
	cfg.Logger = slog.New(slog.DiscardHandler)
	from := in.firstLostRecord()
	objects := map[string]bool{}
	err := offline(cfg, func(s *Store) error {
		if err := s.openSegments(); err != nil {
			return err
		}
		_, err := wal.Walk(s.segs, in.synced, decoding(func(r *Record) error {
			if r.no < from || r.entry() == nil {
				return nil
			}
			rows, err := s.cfg.DecodeRows(r.entry().Body)
			if err != nil {
				return &Error{Kind: ErrTooNew, Op: "salvage", Key: r.key, Err: err}
			}
			addChangedObjects(objects, rows)
			return nil
		}))
		return err
	})
	in.AtRisk = slices.Sorted(maps.Keys(objects))
	return err
}

// firstLostRecord returns the first record that is missing from both the log and the rows, or math.MaxUint64.
func (in *inspection) firstLostRecord() uint64 {
	for _, g := range in.survey.Gaps {
		if g.LacksRecords() && (g.To == 0 || g.To > in.position) {
			return g.From
		}
	}
	return math.MaxUint64
}

func addChangedObjects(objects map[string]bool, rows tablet.Rows) {
	changed := slices.Clone(rows.Deletes)
	for _, put := range rows.Puts {
		changed = append(changed, put.Key)
	}
	for _, row := range changed {
		if len(objects) < MaxAtRisk {
			objects[describeRow(row)] = true
		}
	}
}
