package pump

import (
	"slices"
	"time"

	"catena/chain/tablet"
	"catena/chain/transport/retry"
)

const (
	// maxKeyRows limits the rows of one key in memory, so that a busy key leaves space for others.
	maxKeyRows = 256
	// A failing key waits between minBackoff and maxBackoff.
	minBackoff = 100 * time.Millisecond
	maxBackoff = 30 * time.Second
	// retryPause is the pause after a failed retry. It limits the rate of retries, however many keys fail.
	retryPause = 100 * time.Millisecond
	// maxOutagePause limits the pause between the batches for a target that is unavailable.
	maxOutagePause = 5 * time.Second
	// After maxFailedInARow batches whose first tries have all failed, the target probably fails every key. Each parallel call then
	// gets only one batch in slowPause.
	maxFailedInARow = 64
	slowPause       = 50 * time.Millisecond
)

// schedule has the change rows that a worker has read, and decides which of them the handler gets next. It has no I/O, clock or
// goroutine. The result of a handled row is an edit, which tells the tablet to remove the row or to set it aside.
//
// Most rows come from the worker's cursor, which scans the tablet by key, and then follows the new rows. It does not go back for a row
// that the schedule has skipped or forgotten. The schedule reads such rows by key (toRead), or with a rescan (evict.go).
//
// Invariant: each key is in exactly one of the queues ready, failed and toRead, or in one running batch. So the handler never has a key
// in two calls at once.
type schedule struct {
	// rows has each row from its read until its edit has committed. bytes is their size in memory.
	rows  map[tablet.ChangeID]rowState
	bytes int64
	keys  map[string]*keyState
	// ready has the keys whose next row has not failed. failed has the keys that wait for a retry, earliest first. toRead has the keys
	// with no rows in memory, and more in the tablet.
	ready, failed, toRead []*keyState
	// edits has the edits that have not committed, oldest first.
	edits []tablet.Edit
	// evicted has the hashes of failing keys that were dropped from memory. Their rows stay in the tablet.
	evicted evictions

	// outagePause is the pause between batches while the target is unavailable, and otherwise 0. No batch starts before batchAt, and no
	// retry before retryAt.
	outagePause      time.Duration
	batchAt, retryAt time.Time
	failedInARow     int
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
	// last is the newest row that was loaded. hasUnloadedRows is set if later rows were left in the tablet. They are read once the
	// loaded ones are handled.
	last            tablet.Sequencer
	hasUnloadedRows bool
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

// rowSize is the memory of a row without its strings.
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
	// Stale rows belong to a subscriber that is gone, so they are removed without a call of the handler.
	for _, id := range res.Stale {
		if _, isKnown := s.rows[id]; !isKnown {
			s.edit(tablet.Edit{ChangeID: id, Verb: tablet.EditRemove})
		}
	}
}

// add loads a row, unless it is in memory already, or its key has no space for it.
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
	// A row that is older than the last one was set aside, and an operator has retried it. It is always loaded.
	if c.Sequencer.Compare(k.last) > 0 {
		k.hasUnloadedRows = k.hasUnloadedRows || !s.hasRoom(k)
		if k.hasUnloadedRows {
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

// addKey adds a key without rows. If it may have been evicted, the tablet may have older rows, which must be read first.
func (s *schedule) addKey(name string) *keyState {
	k := &keyState{name: name, hasUnloadedRows: s.evicted.mayHave(name)}
	s.keys[name] = k
	if k.hasUnloadedRows {
		s.toRead = append(s.toRead, k)
	} else {
		s.ready = append(s.ready, k)
	}
	return k
}

// hasRoom reports whether a key may load another row. A failing key may not. Half of a worker's rows are reserved for the first row of
// each key, so that a few busy keys with slow handlers cannot block the others.
func (s *schedule) hasRoom(k *keyState) bool {
	if k.backoff > 0 {
		return false
	}
	return len(k.waiting) == 0 || len(k.waiting) < maxKeyRows && len(s.rows) < maxWorkerRows/2
}

func (s *schedule) hasKeyToRead() bool { return len(s.toRead) > 0 }

// keyToRead returns the position after which the first key in toRead continues.
func (s *schedule) keyToRead() tablet.ChangeID {
	return tablet.ChangeID{Key: s.toRead[0].name, Sequencer: s.toRead[0].last}
}

// addKeyPage adds the rows after keyToRead.
func (s *schedule) addKeyPage(res *tablet.ChangesResult) {
	k := pop(&s.toRead)
	k.hasUnloadedRows = false
	for i := range res.Changes {
		s.add(&res.Changes[i])
	}
	if res.More && !k.hasUnloadedRows {
		k.hasUnloadedRows, k.last = true, res.Next.Sequencer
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
	case k.backoff >= evictAtBackoff && !s.evicted.isEmpty(): // it has had its tries, and evicted keys wait for theirs
		s.evict(k)
	case k.backoff > 0:
		i, _ := slices.BinarySearchFunc(s.failed, k.due, func(f *keyState, due time.Time) int { return f.due.Compare(due) })
		s.failed = slices.Insert(s.failed, i, k)
	case len(k.waiting) > 0:
		s.ready = append(s.ready, k)
	case k.hasUnloadedRows:
		s.toRead = append(s.toRead, k)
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

// due returns when take will have a batch. ok is false if no time is known.
func (s *schedule) due(r Route) (at time.Time, ok bool) {
	if len(s.ready) > 0 {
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

// take returns the next batch, or nil. A retry has only one key, so that it cannot make others fail. If both retries and first tries
// are due, they take turns.
func (s *schedule) take(r Route, now time.Time) *batch {
	if at, ok := s.due(r); !ok || now.Before(at) {
		return nil
	}
	at, hasRetry := s.retryDue(r)
	b := &batch{isRetry: hasRetry && !now.Before(at) && (len(s.ready) == 0 || !s.wasRetry)}
	s.wasRetry = b.isRetry
	if b.isRetry {
		s.retrying++
		b.add(pop(&s.failed), r)
	} else {
		for range min(r.BatchSize, len(s.ready)) {
			b.add(pop(&s.ready), r)
		}
	}
	switch {
	case s.outagePause > 0:
		s.outagePause = retry.Backoff(s.outagePause, minBackoff, maxOutagePause)
		s.batchAt = now.Add(s.outagePause)
	case s.failedInARow >= maxFailedInARow:
		s.batchAt = now.Add(slowPause / time.Duration(max(r.Parallel, 1)))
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

// finish applies the results of a batch, and sets the pause before the next one.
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
		s.evicted.retries++ // retries set the pace of the rescan
		s.evicted.hasRetryWorked = hasProgress
	}
	switch {
	case hasProgress:
		s.outagePause, s.batchAt, s.failedInARow = 0, time.Time{}, 0
	case slices.ContainsFunc(b.results, isUnavailable):
		if s.outagePause == 0 {
			s.outagePause, s.batchAt = minBackoff, now.Add(minBackoff)
		}
	case b.isRetry:
		s.outagePause, s.retryAt = 0, now.Add(retryPause)
	default:
		s.outagePause = 0
		s.failedInARow++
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
			if !isUnavailable(err) {
				s.postpone(k, now)
			}
			return
		}
		k.backoff = 0
	}
}

// postpone makes a key wait after a failure. It keeps only the first row, because the wait may be long.
func (s *schedule) postpone(k *keyState, now time.Time) {
	k.backoff = retry.Backoff(k.backoff, minBackoff, maxBackoff)
	k.due = now.Add(k.backoff)
	if len(k.waiting) == 1 {
		return
	}
	for i := range k.waiting[1:] {
		s.forget(k.waiting[1+i].ChangeID)
	}
	k.waiting = slices.Clone(k.waiting[:1])
	k.hasUnloadedRows, k.last = true, k.waiting[0].Sequencer
}

func (s *schedule) edit(e tablet.Edit) {
	s.rows[e.ChangeID] = rowState{size: s.rows[e.ChangeID].size, verb: e.Verb}
	s.edits = append(s.edits, e)
}

func (s *schedule) forget(id tablet.ChangeID) {
	s.bytes -= s.rows[id].size
	delete(s.rows, id)
}

// editsCommitted forgets the rows of the first n edits. It reports whether the cursor must scan the tablet again. That is so if a row
// was set aside, and a read has returned it since: an operator may have retried it, and the cursor has passed it.
func (s *schedule) editsCommitted(n int) (needsScan bool) {
	for _, e := range s.edits[:n] {
		needsScan = needsScan || e.Verb == tablet.EditSetAside && s.rows[e.ChangeID].isReadAgain
		s.forget(e.ChangeID)
	}
	s.edits = s.edits[n:]
	return needsScan
}

// oldestAfter returns a lower bound for the time of the rows that the cursor has passed, and that stay pending after the first n edits.
// It returns at most limit. The tablet computes the age of the backlog from it.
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
		if k.hasUnloadedRows {
			limit = min(limit, k.last.Time())
		}
	}
	return limit
}
