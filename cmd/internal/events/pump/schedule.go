package pump

import (
	"slices"
	"time"

	"catena/chain/tablet"
)

const (
	// maxKeyRows limits the rows of one key in memory, so that it leaves room for others.
	maxKeyRows = 256
	// A failing key waits between minBackoff and maxBackoff.
	minBackoff = 100 * time.Millisecond
	maxBackoff = 30 * time.Second
	// retryPause follows a failed retry, so that many failing keys cost no more than a few.
	retryPause = 100 * time.Millisecond
	// maxAwayPause limits the interval between the batches for a target that is away.
	maxAwayPause = 5 * time.Second
	// After maxStreak batches that have all failed at their first try, the next ones are streakPause apart for each parallel call.
	maxStreak   = 64
	streakPause = 50 * time.Millisecond
)

// schedule has the rows that a lane has read, and decides which are handled next. It has no I/O, clock or goroutine.
//
// Invariant: each key is in exactly one of fresh, failed and drained, or in one running batch.
type schedule struct {
	// rows has each row from its read until its edit is confirmed. bytes is their size.
	rows  map[tablet.ChangeID]rowState
	bytes int64
	keys  map[string]*keyState
	// fresh has the keys whose next row has not failed. failed has the others, by the time of their retry. drained has the cut keys
	// without rows.
	fresh, failed, drained []*keyState
	// edits has the edits that are not confirmed, oldest first.
	edits   []tablet.Edit
	evicted evictions

	// awayPause is 0 unless the target is away. No batch starts before batchAt, and no retry before retryAt.
	awayPause        time.Duration
	batchAt, retryAt time.Time
	streak           int
	// retrying is the number of running retries. wasRetry reports whether the last batch was one.
	retrying int
	wasRetry bool
}

type rowState struct {
	size int64
	// verb is 0 until the row has an edit. isReadAgain is set if a read has returned the row after that.
	verb        tablet.EditVerb
	isReadAgain bool
}

type keyState struct {
	name string
	// waiting has the rows that are in no batch, in order.
	waiting []tablet.Change
	// last is the newest row that was accepted. If isCut is set, later ones were left out, and are read when the key has drained.
	last  tablet.Sequencer
	isCut bool
	// backoff is 0 unless the next row has failed. It is then tried again at due.
	backoff time.Duration
	due     time.Time
}

// batch is one call of a handler. The changes of each key are adjacent.
type batch struct {
	changes []tablet.Change
	results []error
	isRetry bool
}

func newSchedule() *schedule {
	return &schedule{rows: map[tablet.ChangeID]rowState{}, keys: map[string]*keyState{}, evicted: newEvictions()}
}

func (s *schedule) isEmpty() bool { return len(s.rows) == 0 && len(s.keys) == 0 && s.evicted.isEmpty() }

// rowSize is the memory of a row without its texts.
const rowSize = 1000

// sizeOf estimates the memory of a row.
func sizeOf(c *tablet.Change) int64 {
	const perPair = 32
	size := rowSize + len(c.Key) + len(c.VersionID) + len(c.Origin.UserAgent)
	for _, pairs := range [...][]tablet.Pair{c.Headers, c.User, c.Tags} {
		for _, p := range pairs {
			size += perPair + len(p.Name) + len(p.Value)
		}
	}
	return int64(size)
}

// addPage adds the result of a read with the cursor.
func (s *schedule) addPage(res *tablet.ChangesResult) {
	for i := range res.Changes {
		s.add(&res.Changes[i])
	}
	for _, id := range res.Stale {
		if _, isKnown := s.rows[id]; !isKnown {
			s.edit(tablet.Edit{ChangeID: id, Verb: tablet.EditRemove})
		}
	}
}

func (s *schedule) add(c *tablet.Change) {
	if state, isKnown := s.rows[c.ChangeID]; isKnown {
		state.isReadAgain = state.verb != 0
		s.rows[c.ChangeID] = state
		return
	}
	k := s.keys[c.Key]
	if k == nil {
		k = s.addKey(c.Key)
	}
	if c.Sequencer.Compare(k.last) > 0 { // an older row was set aside and is sent again
		k.isCut = k.isCut || !s.hasRoom(k)
		if k.isCut {
			return
		}
		k.last = c.Sequencer
	}
	i, _ := slices.BinarySearchFunc(k.waiting, c.Sequencer, func(w tablet.Change, seq tablet.Sequencer) int { return w.Sequencer.Compare(seq) })
	k.waiting = slices.Insert(k.waiting, i, *c)
	size := sizeOf(c)
	s.rows[c.ChangeID] = rowState{size: size}
	s.bytes += size
}

// addKey adds a key without rows. One that may be evicted counts as cut before its first row.
func (s *schedule) addKey(name string) *keyState {
	k := &keyState{name: name, isCut: s.evicted.mayHave(name)}
	s.keys[name] = k
	if k.isCut {
		s.drained = append(s.drained, k)
	} else {
		s.fresh = append(s.fresh, k)
	}
	return k
}

// hasRoom reports whether a key may have another row in memory. Half of a lane is kept for the first rows of keys, so that
// a few busy ones with slow handlers cannot fill it.
func (s *schedule) hasRoom(k *keyState) bool {
	if k.backoff > 0 {
		return false
	}
	return len(k.waiting) == 0 || len(k.waiting) < maxKeyRows && len(s.rows) < maxLaneRows/2
}

func (s *schedule) hasKeyToRead() bool { return len(s.drained) > 0 }

// keyToRead returns the position after which the first drained key continues.
func (s *schedule) keyToRead() tablet.ChangeID {
	return tablet.ChangeID{Key: s.drained[0].name, Sequencer: s.drained[0].last}
}

// addKeyPage adds the rows after keyToRead.
func (s *schedule) addKeyPage(res *tablet.ChangesResult) {
	k := pop(&s.drained)
	k.isCut = false
	for i := range res.Changes {
		s.add(&res.Changes[i])
	}
	if res.More && !k.isCut {
		k.isCut, k.last = true, res.Next.Sequencer
	}
	s.enqueue(k)
}

func pop(queue *[]*keyState) *keyState {
	k := (*queue)[0]
	(*queue)[0], *queue = nil, (*queue)[1:]
	return k
}

// enqueue puts a key into the queue for its state, or forgets it.
func (s *schedule) enqueue(k *keyState) {
	switch {
	case k.backoff >= evictFrom && !s.evicted.isEmpty():
		s.evict(k)
	case k.backoff > 0:
		i, _ := slices.BinarySearchFunc(s.failed, k.due, func(f *keyState, due time.Time) int { return f.due.Compare(due) })
		s.failed = slices.Insert(s.failed, i, k)
	case len(k.waiting) > 0:
		s.fresh = append(s.fresh, k)
	case k.isCut:
		s.drained = append(s.drained, k)
	default:
		delete(s.keys, k.name)
	}
}

// retryDue returns when the next retry may start. Retries get half of the calls, because they may be slow to fail.
func (s *schedule) retryDue(r Route) (at time.Time, ok bool) {
	if len(s.failed) == 0 || s.retrying >= max(r.Parallel/2, 1) {
		return at, false
	}
	return later(s.failed[0].due, later(s.retryAt, s.batchAt)), true
}

// due returns when take has a batch.
func (s *schedule) due(r Route) (at time.Time, ok bool) {
	if len(s.fresh) > 0 {
		return s.batchAt, true
	}
	return s.retryDue(r)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// take returns the next batch, or nil. A retry has only one key, so that it cannot make others fail.
func (s *schedule) take(r Route, now time.Time) *batch {
	if at, ok := s.due(r); !ok || now.Before(at) {
		return nil
	}
	at, hasRetry := s.retryDue(r)
	b := &batch{isRetry: hasRetry && !now.Before(at) && (len(s.fresh) == 0 || !s.wasRetry)}
	s.wasRetry = b.isRetry
	if b.isRetry {
		s.retrying++
		b.add(pop(&s.failed), r)
	} else {
		for range min(r.BatchSize, len(s.fresh)) {
			b.add(pop(&s.fresh), r)
		}
	}
	switch {
	case s.awayPause > 0:
		s.awayPause = min(2*s.awayPause, maxAwayPause)
		s.batchAt = now.Add(s.awayPause)
	case s.streak >= maxStreak:
		s.batchAt = now.Add(streakPause / time.Duration(max(r.Parallel, 1)))
	}
	return b
}

func (b *batch) add(k *keyState, r Route) {
	n := 1
	if r.WholeKeys {
		n = len(k.waiting)
	}
	b.changes = append(b.changes, k.waiting[:n]...)
	k.waiting = k.waiting[n:]
}

// finish applies the results of a batch.
func (s *schedule) finish(b *batch, now time.Time) {
	edits := len(s.edits)
	for from, to := 0, 0; from < len(b.changes); from = to {
		for to < len(b.changes) && b.changes[to].Key == b.changes[from].Key {
			to++
		}
		s.finishKey(b.changes[from:to], b.results[from:to], now)
	}
	hasProgress := len(s.edits) > edits
	if b.isRetry {
		s.retrying--
		s.evicted.retries++
		s.evicted.hasRetryWorked = hasProgress
	}
	switch {
	case hasProgress:
		s.awayPause, s.batchAt, s.streak = 0, time.Time{}, 0
	case slices.ContainsFunc(b.results, isAway):
		if s.awayPause == 0 {
			s.awayPause, s.batchAt = minBackoff, now.Add(minBackoff)
		}
	case b.isRetry:
		s.awayPause, s.retryAt = 0, now.Add(retryPause)
	default:
		s.awayPause = 0
		s.streak++
	}
}

// finishKey applies the results for the changes of one key, up to the first failure.
func (s *schedule) finishKey(changes []tablet.Change, results []error, now time.Time) {
	k := s.keys[changes[0].Key]
	defer s.enqueue(k)
	for i, err := range results {
		switch {
		case err == nil:
			s.edit(tablet.Edit{ChangeID: changes[i].ChangeID, Verb: tablet.EditRemove})
		case isAside(err):
			s.edit(tablet.Edit{ChangeID: changes[i].ChangeID, Verb: tablet.EditSetAside, Reason: err.Error()})
		default:
			k.waiting = slices.Concat(changes[i:], k.waiting)
			slices.SortFunc(k.waiting, func(a, b tablet.Change) int { return a.Sequencer.Compare(b.Sequencer) })
			if !isAway(err) {
				s.postpone(k, now)
			}
			return
		}
		k.backoff = 0
	}
}

// postpone makes a key wait after a failure. It keeps only the first row, because the wait may be long.
func (s *schedule) postpone(k *keyState, now time.Time) {
	k.backoff = min(max(2*k.backoff, minBackoff), maxBackoff)
	k.due = now.Add(k.backoff)
	if len(k.waiting) == 1 {
		return
	}
	for i := range k.waiting[1:] {
		s.forget(k.waiting[1+i].ChangeID)
	}
	k.waiting = slices.Clone(k.waiting[:1])
	k.isCut, k.last = true, k.waiting[0].Sequencer
}

func (s *schedule) edit(e tablet.Edit) {
	s.rows[e.ChangeID] = rowState{size: s.rows[e.ChangeID].size, verb: e.Verb}
	s.edits = append(s.edits, e)
}

func (s *schedule) forget(id tablet.ChangeID) {
	s.bytes -= s.rows[id].size
	delete(s.rows, id)
}

// confirm forgets the rows of the first n edits. It reports whether one that was set aside may have been sent again meanwhile. The
// cursor has then passed it.
func (s *schedule) confirm(n int) (needsScan bool) {
	for _, e := range s.edits[:n] {
		needsScan = needsScan || e.Verb == tablet.EditSetAside && s.rows[e.ChangeID].isReadAgain
		s.forget(e.ChangeID)
	}
	s.edits = s.edits[n:]
	return needsScan
}

// oldestAfter returns the time of the oldest row that was read and is still pending after the first n edits, but at most limit.
func (s *schedule) oldestAfter(n int, limit int64) int64 {
	limit = min(limit, s.evicted.oldest, s.evicted.oldestBefore)
	for id, state := range s.rows {
		if state.verb == 0 || state.verb == tablet.EditSetAside && state.isReadAgain {
			limit = min(limit, id.Sequencer.Time())
		}
	}
	for _, e := range s.edits[n:] {
		limit = min(limit, e.Sequencer.Time())
	}
	for _, k := range s.keys {
		if k.isCut {
			limit = min(limit, k.last.Time())
		}
	}
	return limit
}
