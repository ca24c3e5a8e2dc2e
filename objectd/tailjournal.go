package objectd

import (
	"context"
	"sync"
	"time"

	"catena/chain/tablet"
	"catena/objectd/store"
)

// tailJournal shares a replica's tablet.Journal between its actor and queries, and wakes the queries that wait for changes.
type tailJournal struct {
	mu      sync.Mutex
	journal tablet.Journal
	// wake is nil unless a query waits. Its closing wakes all of them. They wait for entries after waitsAfter.
	wake       chan struct{}
	waitsAfter uint64
}

// with implements tablet.View.WithJournal.
func (t *tailJournal) with(use func(*tablet.Journal)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	use(&t.journal)
}

func (t *tailJournal) reset(rev uint64) { t.with(func(j *tablet.Journal) { j.Reset(rev) }) }

// add adds entries that are about to be applied. Only a tail has readers, so the other replicas keep nothing.
func (t *tailJournal) add(entries []store.Committed, isTail bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range entries {
		if e := &entries[i]; isTail {
			t.journal.Add(e.After.Rev, &e.Rows)
		} else {
			t.journal.Reset(e.After.Rev)
		}
	}
}

// wakeActive wakes the waiting queries if there is anything for them.
func (t *tailJournal) wakeActive() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.journal.IsQuiet(t.waitsAfter) {
		t.wakeLocked()
	}
}

func (t *tailJournal) wakeAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.wakeLocked()
}

func (t *tailJournal) wakeLocked() {
	if t.wake != nil {
		close(t.wake)
		t.wake = nil
	}
}

// watch returns a channel that is closed once there is activity after a rev, or nil if there is some already.
func (t *tailJournal) watch(after uint64) <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.journal.IsQuiet(after) {
		return nil
	}
	if t.wake == nil {
		t.wake, t.waitsAfter = make(chan struct{}), after
	}
	t.waitsAfter = min(t.waitsAfter, after)
	return t.wake
}

// awaitActivity waits until a tablet.AskActivity may have something to report, or until the replica loses its lease.
func (r *indexReplica) awaitActivity(ctx context.Context, since tablet.LogPosition, limit time.Duration) {
	wake := r.journal.watch(since.Rev)
	epoch, _, hasLease := r.currentLease() // after watch, so that its loss closes the channel
	keys := r.keys.Load()
	if wake == nil || !hasLease || epoch != since.Epoch || keys.ID != since.Tablet || keys.Generation != since.Generation {
		return
	}
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-wake:
	case <-timer.C:
	case <-r.disk.failedCh:
	case <-ctx.Done():
	}
}
