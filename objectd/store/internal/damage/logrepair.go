package damage

import (
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// LogFile holds LogRepair.until as decimal text. It does not exist while that is 0.
const LogFile = "log.damaged"

// LogRepair is the state of the repair of the log.
type LogRepair struct {
	Disk
	mu sync.Mutex // serializes changes of until and its file
	// until is the use number of the newest damaged record segment, or 0.
	until atomic.Uint64
	// isNew is set until a round of maintenance has seen until.
	isNew atomic.Bool
	// beganAt is when until was set.
	beganAt atomic.Pointer[time.Time]
}

// Load reads LogFile. If it is unreadable, it repairs the whole log. The file has no checksum, so
// its number must not cover segments that do not exist yet: newest is the last that does.
func (r *LogRepair) Load(newest uint64, now time.Time) {
	b, err := vfs.ReadFile(r.FS, vfs.Join(r.Dir, LogFile), 64)
	until, _ := strconv.ParseUint(string(b), 10, 64)
	if errors.Is(err, vfs.ErrIO) || errors.Is(err, vfs.ErrTooLong) {
		until = newest
	}
	r.begin(min(until, newest), now)
}

func (r *LogRepair) begin(until uint64, now time.Time) {
	r.beganAt.Store(&now)
	r.until.Store(until)
	r.isNew.Store(true)
}

// Until returns the use number of the newest damaged record segment, or 0.
func (r *LogRepair) Until() uint64 { return r.until.Load() }

// IsActive reports whether the log has a segment that is known to be damaged.
func (r *LogRepair) IsActive() bool { return r.Until() != 0 }

// BeganAt returns when Until was last set, or nil.
func (r *LogRepair) BeganAt() *time.Time { return r.beganAt.Load() }

// TakeNew reports whether Until was set since the last call.
func (r *LogRepair) TakeNew() bool { return r.isNew.Swap(false) }

// Begin extends the repair to the segment with this use number. It returns an error if the next Open may not continue the repair.
func (r *LogRepair) Begin(useNum uint64, now time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if useNum <= r.until.Load() {
		return nil
	}
	r.begin(useNum, now)
	r.Wake()
	return vfs.WriteFile(r.FS, r.Dir, LogFile, strconv.AppendUint(nil, useNum, 10))
}

// Count returns how many of the oldest segments the repair must free.
func (r *LogRepair) Count(old []*segment.File) (n int) {
	for n < len(old) && old[n].UseNum <= r.until.Load() {
		n++
	}
	return n
}

// Finish ends the repair once all damaged segments are freed.
func (r *LogRepair) Finish(segs *segment.Dir) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.Until() == 0 || r.Count(segs.Oldest(segment.Record, 1)) > 0 {
		return
	}
	r.until.Store(0)
	_ = r.FS.Remove(vfs.Join(r.Dir, LogFile)) // an outdated file has no effect
	r.Logger.Info("log repaired")
}
