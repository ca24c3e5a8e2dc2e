package replicate

import (
	"context"
	"slices"
	"sync"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/remote"
)

const (
	// maxDoubts bounds the memory for doubts. A comparison replaces those that do not fit.
	maxDoubts = 4096
	// maxDoubtedIDs bounds the version ids of one doubt.
	maxDoubtedIDs = 64
)

// doubt is a key for which the target may get a write that is out of date.
type doubt struct {
	// ids has the newest versions that such a write may bring, or bring back.
	ids []string
	// due has the times at which to look at the key again, in order.
	due []time.Time
	// hasFailed is set if the last attempt has failed, when ledger.successes was successes. failures counts those in a row that
	// came after the success of another key.
	hasFailed bool
	failures  int
	successes uint64
}

// ledger is what this gateway remembers about a replication. It outlasts changes of the record.
type ledger struct {
	mu sync.Mutex
	// busy has a channel for each key that is being written. It is closed afterwards.
	busy      map[string]chan struct{}
	doubts    map[string]*doubt
	successes uint64
	// copied has not been added to the progress yet.
	copied adminapi.Tally
	// wantsComparison is set if something may have happened that only a comparison finds.
	wantsComparison bool
}

func newLedger() *ledger {
	return &ledger{busy: map[string]chan struct{}{}, doubts: map[string]*doubt{}, wantsComparison: true}
}

func (l *ledger) with(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
}

// lock waits until nothing else on this gateway writes a key.
func (l *ledger) lock(ctx context.Context, key string) (unlock func(), err error) {
	own := make(chan struct{})
	for {
		var other chan struct{}
		l.with(func() {
			other = l.busy[key]
			if other == nil {
				l.busy[key] = own
			}
		})
		if other == nil {
			return func() {
				l.with(func() { delete(l.busy, key) })
				close(own)
			}, nil
		}
		select {
		case <-other:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// addDoubt makes the copier look at the key of a task again after each of the delays.
func (l *ledger) addDoubt(t remote.Task, delays ...time.Duration) {
	ids := slices.Clone(t.Removed)
	for _, v := range t.Versions {
		ids = append(ids, v.ID)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	d := l.doubts[t.Key]
	if d == nil && len(l.doubts) >= maxDoubts {
		l.wantsComparison = true
		return
	}
	if d == nil {
		d = &doubt{}
		l.doubts[t.Key] = d
	}
	for _, id := range ids[max(0, len(ids)-maxDoubtedIDs):] {
		if !slices.Contains(d.ids, id) {
			d.ids = append(d.ids, id)
		}
	}
	d.ids = slices.Delete(d.ids, 0, max(0, len(d.ids)-maxDoubtedIDs))
	for _, delay := range delays {
		d.due = append(d.due, time.Now().Add(delay))
	}
	slices.SortFunc(d.due, time.Time.Compare)
	if len(d.due) > 3 { // the first look is soon, and the last one comes after all writes
		d.due = slices.Delete(d.due, 1, len(d.due)-2)
	}
}

// forgetDoubtedIDs keeps new rules from following the deletions that the old ones did not follow.
func (l *ledger) forgetDoubtedIDs() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, d := range l.doubts {
		d.ids = nil
	}
}

// hasSpareDoubts reports whether a doubt fits that has no failure as its cause. Half of them are reserved for failures.
func (l *ledger) hasSpareDoubts() (has bool) {
	l.with(func() { has = len(l.doubts) < maxDoubts/2 })
	return has
}

func (l *ledger) hasDoubt(key string) (has bool) {
	l.with(func() { has = l.doubts[key] != nil })
	return has
}

// dueDoubts returns a task for each key that is due, without its versions. Each needs a call of resolveDoubt.
func (l *ledger) dueDoubts(now time.Time) (tasks []remote.Task) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, d := range l.doubts {
		if !d.due[0].After(now) && l.busy[key] == nil {
			tasks = append(tasks, remote.Task{Key: key, Removed: slices.Clone(d.ids)})
		}
	}
	return tasks
}

// resolveDoubt records that a key has been looked at since a time.
func (l *ledger) resolveDoubt(key string, since time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := l.doubts[key]
	if d == nil {
		return
	}
	d.due = slices.DeleteFunc(d.due, func(t time.Time) bool { return !t.After(since) })
	if len(d.due) == 0 {
		delete(l.doubts, key)
	}
}

// countFailure returns how often a doubted key has failed alone, or 0 if no other key has succeeded since its last failure.
func (l *ledger) countFailure(key string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := l.doubts[key]
	if d == nil {
		return 0
	}
	hasOthersSucceeded := d.hasFailed && d.successes != l.successes
	d.hasFailed, d.successes = true, l.successes
	if !hasOthersSucceeded {
		return 0
	}
	d.failures++
	return d.failures
}

func (l *ledger) countSuccess(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.successes++
	if d := l.doubts[key]; d != nil {
		d.hasFailed, d.failures = false, 0
	}
}
