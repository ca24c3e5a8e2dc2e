package damage

import (
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// Old data may decay on any disk. A disk that damages new data cannot be repaired by writing to it. So the store reads each
// repaired copy back, and marks the disk as failing if one is damaged. It then stops reading back: each finding would
// start another repair, and the rejected copies would fill the disk.

// failingFile exists if the disk is failing. It contains a human-readable reason.
const failingFile = "disk.failing"

// ReadBack is the queue of repaired copies.
type ReadBack struct {
	Disk
	failing atomic.Bool
	// repairs counts the copies queued since Open.
	repairs atomic.Uint64
	// wake holds a token if checks may have grown.
	wake chan struct{}

	mu sync.Mutex
	// checks has a function for each copy, which returns its damage.
	checks []func() error
}

// Load must precede Add and Run.
func (r *ReadBack) Load() {
	r.wake = make(chan struct{}, 1)
	_, err := r.FS.Stat(vfs.Join(r.Dir, failingFile)) // after an error, the next repair finds out again
	r.failing.Store(err == nil)
}

// IsFailing reports whether a check has ever failed.
func (r *ReadBack) IsFailing() bool { return r.failing.Load() }

// Repairs returns the number of copies that were added since Open.
func (r *ReadBack) Repairs() uint64 { return r.repairs.Load() }

// Add queues the check of a copy.
func (r *ReadBack) Add(check func() error) {
	r.repairs.Add(1)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.checks = append(r.checks, check)
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

func (r *ReadBack) takeAll() (checks []func() error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	checks, r.checks = r.checks, nil
	return checks
}

// Run checks the queued copies until the store fails or quit is closed. It skips them while usable returns an error.
func (r *ReadBack) Run(quit <-chan struct{}, failure *storeerr.Failure, usable func() error) {
	for {
		select {
		case <-r.wake:
		case <-failure.Done():
			return
		case <-quit:
			return
		}
		for _, check := range r.takeAll() {
			if r.IsFailing() || usable() != nil {
				break
			}
			if damage := check(); damage != nil && failure.Err() == nil {
				r.markFailing(damage)
			}
		}
	}
}

func (r *ReadBack) markFailing(damage error) {
	r.failing.Store(true)
	r.Logger.Error("disk failing: a copy that a repair has just written is damaged; replace the disk", slog.Any("err", damage))
	if err := vfs.WriteFile(r.FS, r.Dir, failingFile, fmt.Appendln(nil, damage)); err != nil {
		r.Logger.Error("failed to record that the disk is failing", slog.Any("err", err))
	}
}
