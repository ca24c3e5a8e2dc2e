package counts

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"catena/chain/data"
	"catena/objectd/store/internal/space"
	"catena/objectd/store/internal/storeerr"
)

// Table has counts in memory: either all of a store, or what a batch adds to them.
type Table map[key]value

// Chunk is what the counts of a replica need to know about a chunk.
type Chunk struct {
	Digest data.Digest
	Size   uint32
}

// plus returns the sum of two values if sign is 1, and their difference if it is -1.
func (v value) plus(other value, sign int) value {
	for i := range v {
		v[i] += uint64(sign) * other[i]
	}
	return v
}

func (t Table) add(k key, v value, sign int) { t[k] = t[k].plus(v, sign) }

// CountChunk adds a chunk to a replica if sign is 1, and removes it if sign is -1. That does not change the count of its extent.
// It returns what it has added to the replica's tally.
func (t Table) CountChunk(k storeerr.Key, c Chunk, sign int) Tally {
	d, size := c.Digest, uint64(c.Size)
	change := value{}.plus(value{1, size, size - d.Clones*size}, sign)
	t.add(digestKey(k, d.Range), value{d.Chunks, d.Clones, d.Headers, d.Contents}, sign)
	t.add(replicaKey(k), change, 1)
	return change.tally()
}

// Refer adds a reference to an extent. Only that of a clone is not the first.
func (t Table) Refer(e space.Extent, isClone bool) {
	if isClone {
		t.add(sharedKey(e.ID()), value{1}, 1)
	} else {
		t.add(segmentKey(e.Use()), segmentValue(space.SumOf(e)), 1)
	}
}

// Release removes a reference to an extent. The table must have the changes to the counts in r.
func (t Table) Release(r pebble.Reader, e space.Extent) error {
	shared := sharedKey(e.ID())
	stored, err := get(r, shared)
	if stored[0]+t[shared][0] > 0 {
		t.add(shared, value{1}, -1)
	} else {
		t.add(segmentKey(e.Use()), segmentValue(space.SumOf(e)), -1)
	}
	return err
}

// AddExtents adds the result of a counter.
func (t Table) AddExtents(found space.Counts) {
	for use, sum := range found.Segments {
		t.add(segmentKey(use), segmentValue(sum), 1)
	}
	for id, n := range found.Shared {
		t.add(sharedKey(id), value{uint64(n)}, 1)
	}
}

// Summary returns the summary of a complete table.
func (t Table) Summary() Summary {
	s := newSummary()
	for k, v := range t {
		s.add(k, v)
	}
	return s
}

// AddTo adds the table to the counts in r, and writes the results to a batch.
func (t Table) AddTo(r pebble.Reader, b *pebble.Batch) error {
	for k, change := range t {
		stored, err := get(r, k)
		if err != nil {
			return err
		}
		sum := stored.plus(change, 1)
		if sum == (value{}) {
			err = b.Delete(k.encode(), nil)
		} else {
			err = b.Set(k.encode(), sum.encode(), nil)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Replace writes a complete table to a batch, in place of all counts in r.
func (t Table) Replace(r pebble.Reader, b *pebble.Batch) error {
	from, to := []byte{Prefix}, []byte{Prefix + 1}
	old, err := r.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return err
	}
	hasCounts := old.First()
	if hasCounts { // a deleted range slows all reads until Pebble has compacted it
		err = b.DeleteRange(from, to, nil)
	}
	err = errors.Join(err, old.Close())
	for k, v := range t {
		err = errors.Join(err, b.Set(k.encode(), v.encode(), nil))
	}
	return err
}

// Prefetch reads the counts that the removal of a chunk changes, so that they are in the cache then.
func Prefetch(r pebble.Reader, k storeerr.Key, in data.Range, e space.Extent) {
	for _, count := range []key{digestKey(k, in), segmentKey(e.Use()), sharedKey(e.ID())} {
		_, _ = get(r, count) // the removal meets the error again
	}
}
