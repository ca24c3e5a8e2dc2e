package directory

import (
	"log/slog"
	"sync/atomic"
	"time"

	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// access tracks whether the paths of the store can be used. If they cannot, for example because somebody has
// changed their permissions, open files usually still work. So the store continues with these, and calls that need
// a path wait. The user of the store decides when to give it up.
type access struct {
	dir     string
	logger  *slog.Logger
	failure *storeerr.Failure
	// waits is set once the store is open. Before that, an error ends the start.
	waits atomic.Bool
	// waiting is the number of calls that wait.
	waiting atomic.Int64
	// lost is the last error, or nil while the paths can be used.
	lost atomic.Pointer[error]
}

// accessPause is the delay between attempts to use a path.
const accessPause = 200 * time.Millisecond

// await makes a call that uses a path. While the path is inaccessible, it repeats the call, until the store
// fails.
func (a *access) await(call func() error) error {
	err := call()
	if !vfs.IsInaccessible(err) || !a.waits.Load() {
		return err
	}
	a.waiting.Add(1)
	defer a.waiting.Add(-1)
	for vfs.IsInaccessible(err) {
		a.lose(err)
		select {
		case <-a.failure.Done():
			return err
		case <-time.After(accessPause):
		}
		err = call()
	}
	return err
}

func (a *access) lose(err error) {
	if a.lost.Swap(&err) == nil {
		a.logger.Warn("directory is inaccessible, so writes that need a new file wait; they continue when the server has access again",
			slog.String("dir", a.dir), slog.Any("err", err))
	}
}

// regain is called when the directory can be used. Other paths in it may still be inaccessible.
func (a *access) regain() {
	if a.waiting.Load() == 0 && a.lost.Swap(nil) != nil {
		a.logger.Info("directory is accessible again", slog.String("dir", a.dir))
	}
}

// WaitForAccess makes later calls wait while a path is inaccessible, instead of returning an error.
func (d *Dir) WaitForAccess() { d.access.waits.Store(true) }

// IsAwaited reports whether a call waits for access.
func (d *Dir) IsAwaited() bool { return d.access.waiting.Load() > 0 }

// Inaccessible returns why the paths cannot be used, or nil if they can.
func (d *Dir) Inaccessible() error {
	if p := d.access.lost.Load(); p != nil {
		return *p
	}
	return nil
}
