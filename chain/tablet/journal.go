package tablet

import (
	"bytes"

	"catena/chain"
)

// Journal lists the change rows that a tail has recently applied, in the order of its log. Rows sort by key, and scans step over
// the tombstones of removed ones, so readers that keep up use the journal instead. It is only in memory: a reader whose
// position it does not cover scans. It is not safe for concurrent use.
type Journal struct {
	// floor is the rev after which the journal has seen all entries. newest is the last one that is of interest to readers.
	floor, newest uint64
	slots         map[BucketSlot]*slotJournal
	// buckets has the rev at which the row of each bucket last changed.
	buckets map[chain.BucketID]uint64
	size    int
}

// BucketSlot is a slot of a bucket.
type BucketSlot struct {
	Bucket chain.BucketID
	Slot   uint8
}

// slotJournal has all rows of a slot that entries after floor have put. The last of them had the rev newest.
type slotJournal struct {
	floor, newest uint64
	rows          []journalRow
	size          int
}

type journalRow struct {
	rev uint64
	row []byte
}

func (r journalRow) size() int { return len(r.row) + 48 }

const (
	// maxJournalBytes limits the rows of a journal, and maxJournalSlots its slots and buckets.
	maxJournalBytes = 2 << 20
	maxJournalSlots = 1 << 14
)

// Reset empties the journal. The caller uses it for each rev that the rows reach without Add.
func (j *Journal) Reset(rev uint64) { *j = Journal{floor: rev} }

// Add adds an entry. It must be called before readers can see the entry's rows.
func (j *Journal) Add(rev uint64, rows *Rows) {
	if len(j.slots)+len(j.buckets) > maxJournalSlots {
		j.Reset(j.newest)
	}
	for i := range rows.Puts {
		switch row := rows.Puts[i].Key; {
		case rowKind(row[0]).isChange():
			j.addChange(rev, row)
		case IsBucketRow(row):
			if j.buckets == nil {
				j.buckets = map[chain.BucketID]uint64{}
			}
			j.buckets[chain.BucketID(row[1:])], j.newest = rev, rev
		}
	}
	for j.size > maxJournalBytes {
		j.evict()
	}
}

func (j *Journal) addChange(rev uint64, row []byte) {
	at := BucketSlot{chain.BucketID(row[1:]), row[0] - byte(kindChange)}
	s := j.slots[at]
	if s == nil {
		if j.slots == nil {
			j.slots = map[BucketSlot]*slotJournal{}
		}
		s = &slotJournal{}
		j.slots[at] = s
	}
	r := journalRow{rev, bytes.Clone(row)}
	s.rows = append(s.rows, r)
	s.size += r.size()
	j.size += r.size()
	s.newest, j.newest = rev, rev
}

// evict drops the rows of the slot that is furthest behind, so that it does not disturb the others.
func (j *Journal) evict() {
	largest := &slotJournal{}
	for _, s := range j.slots {
		if s.size > largest.size {
			largest = s
		}
	}
	j.trim(largest, largest.newest)
}

// trim drops the rows of a slot up to a rev.
func (j *Journal) trim(s *slotJournal, rev uint64) {
	for len(s.rows) > 0 && s.rows[0].rev <= rev {
		s.size -= s.rows[0].size()
		j.size -= s.rows[0].size()
		s.floor, s.rows = s.rows[0].rev, s.rows[1:]
	}
	if len(s.rows) == 0 {
		s.rows = nil
	}
}

// take returns the rows of a slot after a rev, and forgets the earlier ones. ok is false if the journal lacks some. The
// result stays valid.
func (j *Journal) take(at BucketSlot, after uint64) (rows []journalRow, ok bool) {
	s := j.slots[at]
	if s == nil {
		return nil, after >= j.floor
	}
	j.trim(s, after)
	return s.rows, after >= max(j.floor, s.floor)
}

// IsQuiet reports whether an AskActivity after a rev would find nothing.
func (j *Journal) IsQuiet(after uint64) bool { return after >= max(j.floor, j.newest) }

// activity returns the slots and buckets that have changed after a rev. ok is false if the journal does not know.
func (j *Journal) activity(after uint64) (slots []BucketSlot, buckets []chain.BucketID, ok bool) {
	for at, s := range j.slots {
		if s.newest > after {
			slots = append(slots, at)
		}
	}
	for id, rev := range j.buckets {
		if rev > after {
			buckets = append(buckets, id)
		}
	}
	return slots, buckets, after >= j.floor
}
