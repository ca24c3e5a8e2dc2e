//go:build clockfaults

package clock

import (
	"errors"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
)

// pollOffsetEvery is the interval at which the file with the offset is read.
const pollOffsetEvery = 50 * time.Millisecond

// offsetFile is a file with a decimal number of milliseconds.
type offsetFile struct {
	path  string
	nanos atomic.Int64
}

// poll reads the file. A missing file means 0. Any other error keeps the offset, because the file may be half written.
func (f *offsetFile) poll() {
	b, err := os.ReadFile(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		f.nanos.Store(0)
	} else if ms, err := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64); err == nil {
		f.nanos.Store(ms * chain.Millisecond)
	}
}

var watchedOffset = sync.OnceValue(func() *offsetFile {
	f := &offsetFile{path: os.Getenv("CATENA_CLOCK_OFFSET_FILE")}
	if f.path != "" {
		f.poll()
		go func() {
			for range time.Tick(pollOffsetEvery) {
				f.poll()
			}
		}()
	}
	return f
})

// The torture checks that the file is read. A gateway that starts during a partition may not read its clock for long.
func init() { watchedOffset() }

// wallOffset returns the nanoseconds that are added to the wall clock.
func wallOffset() int64 { return watchedOffset().nanos.Load() }
