package idle

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain/transport/retry"
)

const (
	// BusyFor exceeds the intervals at which recurring work asks IsBusy. It must be short, because such work may write.
	BusyFor = 15 * time.Second
	// RestAfter is less than any timeout after which a disk should spin down.
	RestAfter = time.Minute
	// SpinUp is how long a disk may take to wake. After that, it is judged like any other.
	SpinUp = 35 * time.Second
	// resolution is the precision of the time of the last use. It keeps concurrent uses from contending.
	resolution = 100 * time.Millisecond
	// day is the interval of the daily check, and clockEvery how often the wall clock is read for it.
	day, clockEvery = 24 * time.Hour, 10 * time.Second
)

// Tracker is the state of one server. It is safe for concurrent use. A nil Tracker is always busy, as the nodes of a cluster are.
type Tracker struct {
	origin time.Time
	// lastUse is the time of the last use since origin. waking is nil unless the disks are being woken; its channel is closed
	// afterwards. Both change only under mu.
	//
	// Invariant: the use that ends a rest sets waking before lastUse. So readers load lastUse first.
	lastUse atomic.Int64
	waking  atomic.Pointer[chan struct{}]
	changes atomic.Uint64

	mu     sync.Mutex
	wakers []func()
}

// New returns the Tracker of a server that is busy.
func New() *Tracker { return &Tracker{origin: time.Now()} }

// OnWake adds a function that runs at the end of each rest, at the same time as the others. Await waits for them, up to SpinUp.
func (t *Tracker) OnWake(f func()) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.wakers = append(t.wakers, f)
}

// Unused returns the time since the last use. It errs on the short side.
func (t *Tracker) Unused() time.Duration {
	if t == nil {
		return 0
	}
	return max(time.Since(t.origin)-time.Duration(t.lastUse.Load())-resolution, 0)
}

// IsBusy reports whether the disks are awake, and were used within BusyFor.
func (t *Tracker) IsBusy() bool { return t == nil || t.Unused() < BusyFor && t.waking.Load() == nil }

// IsAwake reports whether the disks should respond at once. Otherwise the server rests or wakes them, and they must not be checked.
func (t *Tracker) IsAwake() bool { return t == nil || t.Unused() < RestAfter && t.waking.Load() == nil }

// RestingSince returns when the present rest began, or zero if the server does not rest.
func (t *Tracker) RestingSince() time.Time {
	if unused := t.Unused(); unused >= RestAfter {
		return time.Now().Add(RestAfter - unused)
	}
	return time.Time{}
}

// Use records that the disks are needed, and begins to wake them if the server rests. It never waits for a disk.
func (t *Tracker) Use() {
	if t.Unused() == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.Unused() >= RestAfter && t.waking.Load() == nil {
		done := make(chan struct{})
		t.waking.Store(&done)
		go t.wake(t.wakers, done)
	}
	t.lastUse.Store(int64(time.Since(t.origin)))
}

// wake calls the wakers. It leaves behind those that take longer than SpinUp, because their disks may hang.
func (t *Tracker) wake(wakers []func(), done chan struct{}) {
	ctx, cancel := context.WithTimeout(context.Background(), SpinUp)
	var running sync.WaitGroup
	for _, f := range wakers {
		running.Go(f)
	}
	go func() { running.Wait(); cancel() }()
	<-ctx.Done()

	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastUse.Store(int64(time.Since(t.origin)))
	t.waking.Store(nil)
	close(done)
}

// Await is like Use, but waits until the disks are awake. Timeouts must begin after it. It fails only if ctx ends first.
func (t *Tracker) Await(ctx context.Context) error {
	if t == nil {
		return nil
	}
	t.Use()
	done := t.waking.Load()
	if done == nil {
		return nil
	}
	select {
	case <-*done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// AwaitBusy waits until something else uses the disks. It fails only if ctx ends first.
func (t *Tracker) AwaitBusy(ctx context.Context) error {
	for !t.IsBusy() {
		if !retry.Pause(ctx, BusyFor/3) {
			return ctx.Err()
		}
	}
	return nil
}

type bookkeepingKey struct{}

// Bookkeeping returns a context for writes that only record earlier changes. NoteChange ignores them, or they would never end.
func Bookkeeping(ctx context.Context) context.Context {
	return context.WithValue(ctx, bookkeepingKey{}, true)
}

// NoteChange records that a command has ended that may have changed the index.
func (t *Tracker) NoteChange(ctx context.Context) {
	if t != nil && ctx.Value(bookkeepingKey{}) == nil {
		t.changes.Add(1)
	}
}

// Changes returns a number that grows with each change and each daily check. ok is false if other nodes may make changes too.
func (t *Tracker) Changes() (n uint64, ok bool) {
	if t == nil {
		return 0, false
	}
	return t.changes.Load(), true
}

// RunDailyCheck wakes the disks each midnight UTC, until ctx ends. That finds a disk that has died in its sleep, and lets recurring
// work run. Lifecycle rules are due at the same time, so both need only one wake.
func (t *Tracker) RunDailyCheck(ctx context.Context, now func() time.Time) {
	for checked := now().Truncate(day); t != nil && retry.Pause(ctx, clockEvery); {
		if today := now().Truncate(day); !today.Equal(checked) && t.Await(ctx) == nil {
			checked = today
			t.NoteChange(ctx)
		}
	}
}
