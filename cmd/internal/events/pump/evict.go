package pump

import (
	"hash/crc32"
	"maps"
	"math"

	"catena/chain/tablet"
)

// A schedule evicts failed keys, so that any number of them leave room for others. Their rows stay in the tablet, and a sweep,
// which is a scan apart from the cursor, brings them back a few at a time.
//
// Invariant: a key with pending rows that the cursor has passed is in schedule.keys or is marked. A marked key is read from its
// oldest row on, which keeps its order. Keys share marks, so these need little memory, and a false one costs only a read.

// evictFrom is the backoff at which a key makes way for evicted ones. A key that a sweep has loaded reaches it with three tries.
const evictFrom = 8 * minBackoff

// evictions describes the keys that a schedule has evicted.
type evictions struct {
	// marks has the round in which each was last set. A round begins with each sweep.
	marks map[uint16]uint8
	round uint8
	// oldest is the time of the oldest row that was evicted in this round, and oldestBefore that for the previous one.
	oldest, oldestBefore int64

	// after is the position of the sweep, or zero between two.
	after tablet.ChangeID
	// retries counts the retries since the sweep's last page. hasRetryWorked reports whether the last one has made progress.
	retries        int
	hasRetryWorked bool
}

func newEvictions() evictions {
	return evictions{marks: map[uint16]uint8{}, oldest: math.MaxInt64, oldestBefore: math.MaxInt64}
}

func markOf(key string) uint16 { return uint16(crc32.ChecksumIEEE([]byte(key))) }

func (e *evictions) isEmpty() bool { return len(e.marks) == 0 }

func (e *evictions) mayHave(key string) bool {
	if e.isEmpty() {
		return false
	}
	_, ok := e.marks[markOf(key)]
	return ok
}

// evict forgets a failed key that is in no queue.
func (s *schedule) evict(k *keyState) {
	e := &s.evicted
	e.marks[markOf(k.name)] = e.round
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

// sweepRows returns how many rows the sweep should read now. It takes at most half of the lane, and half of the retries if
// other failed keys wait.
func (s *schedule) sweepRows(room int) int {
	e, page := &s.evicted, min(room, max(room/8, minPageRows))
	switch {
	case e.isEmpty() || len(s.rows) >= maxLaneRows/2 || len(s.drained) >= room:
	case len(s.failed) > page/4 && e.retries < 2*page:
	case e.hasRetryWorked:
		return room
	default:
		return page
	}
	return 0
}

// addSweepPage loads the evicted keys in the rows after evictions.after. They count as fresh while retries succeed, so that
// a target that has recovered gets full batches.
func (s *schedule) addSweepPage(res *tablet.ChangesResult) {
	e := &s.evicted
	if e.after.Key == "" {
		e.round++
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
			loaded.isCut = true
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
	if !res.More {
		e.after, e.oldestBefore = tablet.ChangeID{}, math.MaxInt64
		maps.DeleteFunc(e.marks, func(_ uint16, round uint8) bool { return round != e.round })
	}
}
