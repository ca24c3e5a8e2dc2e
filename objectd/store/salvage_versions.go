package store

import (
	"slices"

	"catena/chain/tablet"
	"catena/objectd/store/internal/wal"
)

// The entry that adds a version also moves the previous one from the current row to a version row. If that entry is lost, the next
// write of the key would overwrite the previous version. So a salvage makes the move itself. The row keeps its head, so it is uncertain.

// rowChange is a new value of a row. The value of a deleted row is empty.
type rowChange struct {
	owner      Key
	record     uint64
	row, value []byte
}

// displacedRow returns the version row that must take the old value of a row before a change, or nil.
func (v *salvager) displacedRow(c rowChange, old rowHead, oldValue []byte) []byte {
	b := v.bounds[c.owner.String()]
	isBetween := func(g wal.Gap) bool { return g.LacksRecords() && old.origin < g.To && g.To <= min(c.record, b.Record) }
	if old.useNum > b.Segment || !slices.ContainsFunc(v.in.survey.Gaps, isBetween) {
		return nil
	}
	return v.in.buckets.DisplacedRow(c.row, oldValue, c.value)
}

// moveDisplaced moves the versions that the entry in a record is about to overwrite.
func (v *salvager) moveDisplaced(r *replica, record uint64, rows tablet.Rows) error {
	changes := slices.Clone(rows.Puts)
	for _, row := range rows.Deletes {
		changes = append(changes, tablet.Put{Key: row})
	}
	for _, p := range changes {
		_, err := v.s.rows.row(r.rowKey(p.Key), func(stored []byte) error {
			old, value, err := parseRowHead(stored)
			if row := v.displacedRow(rowChange{r.key, record, p.Key, p.Value}, old, value); row != nil && err == nil {
				return v.batch.Set(r.rowKey(row), stored, nil)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return v.batch.commit()
}

// moveDisplaced moves the version that a record is about to overwrite in a rebuild. stored and next are the row's encoded values.
func (rb *rebuilder) moveDisplaced(r *Record, row, stored, next []byte) error {
	old, oldValue, err := parseRowHead(stored)
	if err != nil {
		return err
	}
	_, value, err := parseRowHead(next)
	if err != nil {
		return err
	}
	_, owner, _ := rb.locate(r.key, row)
	if to := rb.salvage.displacedRow(rowChange{owner, r.no, row, value}, old, oldValue); to != nil {
		return rb.set(&Record{key: r.key}, to, old, stored) // not a copy, so a newer value of the version row stays
	}
	return nil
}
