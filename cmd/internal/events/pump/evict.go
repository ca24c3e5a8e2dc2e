package pump

import (
	"hash/crc32"
	"maps"
	"math"

	"catena/chain/tablet"
)

// A worker has a limited number of change rows in memory. Keys that keep failing would fill that space, and no other key would be
// delivered. So the schedule evicts failed keys: it forgets their rows, which stay in the tablet.
//
// The worker's cursor only moves forward, and does not return these rows again. A second scan of the tablet, the rescan, brings evicted
// keys back a few at a time. It starts over as long as any key is evicted.
//
// Invariant: if the cursor has passed a pending row, its key is in schedule.keys, or the key's hash is in evictions.hashes. A key with
// such a hash is read again from its oldest row, which keeps its rows in order. The hashes have 16 bits, so they need little memory. A
// collision costs one needless read.

// evictAtBackoff is the backoff at which a failed key is evicted if other evicted keys wait for their turn. A key that a rescan has
// loaded reaches it after three tries.
const evictAtBackoff = 8 * minBackoff

// These numbers slow the rescan down while retries fail.
const (
	// The rescan then reads small pages, of which smallPagesPerPage make a usual one.
	smallPagesPerPage = 8
	// The rescan reads its next page at once if memory has at most one failed key for rowsPerFailedKey rows of that page.
	rowsPerFailedKey = 4
	// Otherwise it waits for retriesPerRow retries for each row. So the failed keys in memory get half of the retries or more.
	retriesPerRow = 2
)

// evictions describes the keys that a schedule has evicted.
type evictions struct {
	// hashes has the hashes of the evicted keys, each with the number of the rescan during which it was last added. rescan is the
	// number of the current one.
	hashes map[uint16]uint8
	rescan uint8
	// oldest is the time of the oldest row that was evicted during this rescan. oldestBefore is the same for the previous rescan, and
	// counts until this one ends.
	oldest, oldestBefore int64

	// after is the position of the rescan, or zero between two rescans.
	after tablet.ChangeID
	// retries counts the retries since the rescan read its last page. hasRetryWorked reports whether the last retry has handled a row.
	retries        int
	hasRetryWorked bool
}

func newEvictions() evictions {
	return evictions{hashes: map[uint16]uint8{}, oldest: math.MaxInt64, oldestBefore: math.MaxInt64}
}

func hashOf(key string) uint16 { return uint16(crc32.ChecksumIEEE([]byte(key))) }

func (e *evictions) isEmpty() bool { return len(e.hashes) == 0 }

// mayHave reports whether a key may have been evicted. It errs only towards true, if two keys have the same hash.
func (e *evictions) mayHave(key string) bool {
	if e.isEmpty() {
		return false
	}
	_, ok := e.hashes[hashOf(key)]
	return ok
}

// evict forgets a failed key and its rows. The caller has taken the key out of the schedule's queues.
func (s *schedule) evict(k *keyState) {
	e := &s.evicted
	e.hashes[hashOf(k.name)] = e.rescan
	e.oldest = min(e.oldest, k.waiting[0].Sequencer.Time())
	for i := range k.waiting {
		s.forget(k.waiting[i].ChangeID)
	}
	delete(s.keys, k.name)
}

// keepFailed evicts all but the n failed keys that are due first.
func (s *schedule) keepFailed(n int) {
	for last := len(s.failed) - 1; last >= n; last-- {
		s.evict(s.failed[last])
		s.failed[last], s.failed = nil, s.failed[:last]
	}
}

// rescanRows returns how many rows the rescan should read now. limit is the most that the worker may read.
func (s *schedule) rescanRows(limit int) int {
	e := &s.evicted
	// The rescan leaves half of the worker's rows to the cursor, and waits while the keys that are known already fill a read.
	isFull := len(s.rows) >= maxWorkerRows/2 || len(s.toRead) >= limit
	if e.isEmpty() || isFull {
		return 0
	}
	smallPage := min(limit, max(limit/smallPagesPerPage, minPageRows))
	hasFailedKeys := len(s.failed) > smallPage/rowsPerFailedKey
	if hasFailedKeys && e.retries < smallPage*retriesPerRow {
		return 0
	}
	if e.hasRetryWorked {
		return limit
	}
	return smallPage
}

// addRescanPage loads the oldest row of each evicted key in a page of the rescan. While retries succeed, these keys start without a
// backoff, so that a target that has recovered gets full batches.
func (s *schedule) addRescanPage(res *tablet.ChangesResult) {
	e := &s.evicted
	if e.after.Key == "" {
		e.rescan++
		e.oldest, e.oldestBefore = math.MaxInt64, e.oldest
	}
	e.retries = 0
	if key := res.Next.Key; res.More && s.keys[key] == nil && e.mayHave(key) { // the page may lack some of its rows
		s.addKey(key)
	}
	var loaded *keyState
	for i := range res.Changes {
		c := &res.Changes[i]
		_, isKnown := s.rows[c.ChangeID]
		switch {
		case isKnown:
		case loaded != nil && loaded.name == c.Key:
			loaded.hasUnloadedRows = true
		case s.keys[c.Key] == nil && e.mayHave(c.Key):
			loaded = &keyState{name: c.Key}
			s.keys[c.Key] = loaded
			s.add(c)
			if !e.hasRetryWorked {
				loaded.backoff = minBackoff
			}
			s.enqueue(loaded)
		}
	}
	e.after = tablet.ChangeID{Key: res.Next.Key, Sequencer: tablet.LastSequencer}
	// At the end of a rescan, each key that was evicted before it began has been loaded, so the older hashes can go.
	if !res.More {
		e.after, e.oldestBefore = tablet.ChangeID{}, math.MaxInt64
		maps.DeleteFunc(e.hashes, func(_ uint16, addedIn uint8) bool { return addedIn != e.rescan })
	}
}
