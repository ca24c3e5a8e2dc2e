package replicate

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/remote"
)

// This file has what one gateway remembers about the keys of a replication: which are being written, and which to check again.
//
// A request that has timed out can still take effect at the target, and two gateways can briefly send the same key. Either can put
// an old state over a newer one. So after such a request the copier schedules a recheck, which syncs the key again a little later.
// Rechecks are only in memory.

const (
	// maxRechecks bounds the memory for rechecks. If a key does not fit, a comparison of the whole bucket is requested instead.
	maxRechecks = 4096
	// maxRecheckIDs bounds the version ids that are remembered for one key.
	maxRecheckIDs = 64
)

// recheck is a key to sync again.
type recheck struct {
	// ids has the versions that an earlier request may have written. The recheck deletes those that are gone here by then.
	ids []string
	// due has the times at which to look at the key again, in order.
	due []time.Time
	// The other fields tell a key that fails from a target that is down. hasFailed is set if the last attempt has failed, and
	// successes is keyTracker.successes at that time. failures counts the failures in a row before which another key has succeeded.
	hasFailed bool
	failures  int
	successes uint64
}

// keyTracker is safe for concurrent use. It outlives a copier that is replaced after a change of settings.
type keyTracker struct {
	mu sync.Mutex
	// lockedKeys has a channel for each key that is being written. It is closed afterwards.
	lockedKeys map[string]chan struct{}
	rechecks   map[string]*recheck
	// ruleChanges counts the calls of forgetRecheckIDs.
	ruleChanges int
	// successes counts the keys that were copied.
	successes uint64
	// failedKeys has the keys whose rows this gateway has set aside.
	failedKeys map[string]bool
	// copied counts what was copied since the last write to the shared progress.
	copied adminapi.Tally
	// wantsComparison is set after a start, an outage or a dropped recheck, which can leave differences without a change row.
	wantsComparison bool
	// hasTakenOver is set once this process has searched the target for newer copies, and found none. See takeover.go.
	hasTakenOver atomic.Bool
	// copiesBackUntil is progress.CopiesBackUntil in Unix milliseconds.
	copiesBackUntil atomic.Int64
}

func newKeyTracker() *keyTracker {
	return &keyTracker{lockedKeys: map[string]chan struct{}{}, rechecks: map[string]*recheck{}, failedKeys: map[string]bool{}, wantsComparison: true}
}

func (l *keyTracker) locked(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
}

// lockKey waits until nothing else on this gateway writes a key, and locks it.
func (l *keyTracker) lockKey(ctx context.Context, key string) (unlock func(), err error) {
	own := make(chan struct{})
	for {
		var other chan struct{}
		l.locked(func() {
			other = l.lockedKeys[key]
			if other == nil {
				l.lockedKeys[key] = own
			}
		})
		if other == nil {
			return func() {
				l.locked(func() { delete(l.lockedKeys, key) })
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

// addRecheck schedules the key of a task to be synced again after each of the delays. rulesVersion is that of the caller's
// copier, whose requests may end after the rules have changed.
func (l *keyTracker) addRecheck(t remote.Task, rulesVersion int, delays ...time.Duration) {
	ids := slices.Clone(t.Removed)
	for _, v := range t.Versions {
		ids = append(ids, v.ID)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if rulesVersion != l.ruleChanges {
		ids = nil // see forgetRecheckIDs
	}
	d := l.rechecks[t.Key]
	if d == nil && len(l.rechecks) >= maxRechecks {
		l.wantsComparison = true
		return
	}
	if d == nil {
		d = &recheck{}
		l.rechecks[t.Key] = d
	}
	for _, id := range ids[max(0, len(ids)-maxRecheckIDs):] {
		if !slices.Contains(d.ids, id) {
			d.ids = append(d.ids, id)
		}
	}
	d.ids = slices.Delete(d.ids, 0, max(0, len(d.ids)-maxRecheckIDs))
	for _, delay := range delays {
		d.due = append(d.due, time.Now().Add(delay))
	}
	slices.SortFunc(d.due, time.Time.Compare)
	if len(d.due) > 3 { // keep the soonest, and the last two, which follow all requests in flight
		d.due = slices.Delete(d.due, 1, len(d.due)-2)
	}
}

// forgetRecheckIDs is called when the rules change. Otherwise rules that copy deletions would apply to those from before the
// change. It returns the version of the new rules.
func (l *keyTracker) forgetRecheckIDs() (rulesVersion int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, d := range l.rechecks {
		d.ids = nil
	}
	l.ruleChanges++
	return l.ruleChanges
}

// hasRoomForPrecaution reports whether there is room to recheck a key whose request has not failed. Such keys may fill only half of
// maxRechecks, so that there is always room for the keys whose requests have failed.
func (l *keyTracker) hasRoomForPrecaution() (has bool) {
	l.locked(func() { has = len(l.rechecks) < maxRechecks/2 })
	return has
}

// isBusy reports whether this gateway works on a key.
func (l *keyTracker) isBusy() (is bool) {
	l.locked(func() { is = len(l.lockedKeys) > 0 })
	return is
}

func (l *keyTracker) hasRecheck(key string) (has bool) {
	l.locked(func() { has = l.rechecks[key] != nil })
	return has
}

// dueRechecks returns a task for each key that is due, without its versions. Each needs a call of finishRecheck.
func (l *keyTracker) dueRechecks(now time.Time) (tasks []remote.Task) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, d := range l.rechecks {
		if !d.due[0].After(now) && l.lockedKeys[key] == nil {
			tasks = append(tasks, remote.Task{Key: key, Removed: slices.Clone(d.ids)})
		}
	}
	return tasks
}

// finishRecheck removes the checks of a key that were due by the given time.
func (l *keyTracker) finishRecheck(key string, since time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := l.rechecks[key]
	if d == nil {
		return
	}
	d.due = slices.DeleteFunc(d.due, func(t time.Time) bool { return !t.After(since) })
	if len(d.due) == 0 {
		delete(l.rechecks, key)
	}
}

// countFailure records a failure of a key, and returns how often it has failed while other keys succeeded. It returns 0 if no key
// has succeeded since its last failure, because the whole target may then be down. Only a key with a recheck is counted.
func (l *keyTracker) countFailure(key string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := l.rechecks[key]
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

func (l *keyTracker) countSuccess(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.successes++
	if d := l.rechecks[key]; d != nil {
		d.hasFailed, d.failures = false, 0
	}
}
