package store

import (
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"catena/chain/tablet"
)

// A row that is copied with a damaged payload gets a mark in the same batch. Otherwise nobody would know of the
// damage after a restart until the row is read, and the replica could replace an intact one.

// markDamagedRow marks a row of a page if its payload is damaged.
func markDamagedRow(b *pebble.Batch, k Key, p placedRow) error {
	if !p.hasPayload || p.at.CRCDiff(p.payload) == 0 {
		return nil
	}
	return b.Set(append(metaKey(k, metaDamaged), p.key...), nil, nil)
}

// passDamageMarks moves the marks of the rows from an owner key on to the child of a split.
func (st *stager) passDamageMarks(parent, child Key, start []byte) error {
	it, err := st.rows.NewIter(&pebble.IterOptions{LowerBound: metaKey(parent, metaDamaged), UpperBound: metaKey(parent, metaDamaged+1)})
	if err != nil {
		return err
	}
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		row := it.Key()[prefixLen+1:]
		if owner, _, _ := tablet.RowOwner(row); slices.Compare(owner, start) >= 0 {
			err = errors.Join(st.b.Delete(it.Key(), nil), st.b.Set(append(metaKey(child, metaDamaged), row...), nil, nil))
		}
	}
	return errors.Join(err, it.Error(), it.Close())
}

// findDamagedRows returns the marked rows of a replica that are still damaged. It removes the marks of the
// others, which were repaired, replaced or deleted. Open calls it, so no row changes meanwhile.
func (sr *segmentReader) findDamagedRows(r *replica) (damaged [][]byte, err error) {
	it, err := sr.rows.NewIter(&pebble.IterOptions{LowerBound: metaKey(r.key, metaDamaged), UpperBound: metaKey(r.key, metaDamaged+1)})
	if err != nil {
		return nil, err
	}
	b := sr.rows.NewBatch()
	defer b.Close()
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		row := slices.Clone(it.Key()[prefixLen+1:])
		if sr.isRowDamaged(r, row) {
			damaged = append(damaged, row)
			continue
		}
		err = b.Delete(it.Key(), nil)
	}
	if err = errors.Join(err, it.Error(), it.Close()); err != nil || b.Empty() {
		return damaged, err
	}
	return damaged, sr.rows.Commit(b, nil)
}

// isRowDamaged reports whether a row exists and has a payload that cannot be read.
func (sr *segmentReader) isRowDamaged(r *replica, row []byte) bool {
	_, err := sr.rows.row(r.rowKey(row), func(v []byte) error {
		h, rest, err := parseRowHead(v)
		if err == nil && h.tag != tagValue {
			_, _, err = sr.payload(r.key, row, h, rest)
		}
		return err
	})
	return err != nil
}
