package wal

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/objectd/vfs"
)

// reportedSpace only reports how full it is. A Mem with a capacity would count the hole of a thin segment as used.
type reportedSpace struct {
	*vfs.Mem
	total     int64
	available atomic.Int64
}

func (r *reportedSpace) Usage(string) (vfs.Usage, error) {
	return vfs.Usage{Total: uint64(r.total), Available: uint64(r.available.Load())}, nil
}

// Regression: a log that waited for space also held back the epochs of its replicas, which then served no reads.
func TestItemsThatBlockReadsAreWrittenWhileTheLogWaits(t *testing.T) {
	for name, c := range map[string]struct {
		diskSegments, written int64
		restarts              bool
	}{
		"thin":            {diskSegments: largeDisk},
		"allocated":       {diskSegments: largeDisk, written: segmentSize / 4},
		"small disk":      {diskSegments: smallDisk / 2, written: segmentSize / 4},
		"after a restart": {diskSegments: largeDisk, written: segmentSize / 4, restarts: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fs := &reportedSpace{Mem: vfs.NewMem(), total: c.diskSegments * segmentSize}
				fs.available.Store(fs.total)
				l := open(t, fs)
				want := []string{"first" + string(make([]byte, c.written))}
				require.NoError(t, l.append(text(want[0])))
				fs.available.Store(0)
				if c.restarts {
					l.close(t)
					fs.available.Store(segmentSize / 2) // the rest of the last segment
					l = open(t, fs)
				}
				done := make(chan error, 1000)
				add := func(blocksReads bool) {
					record := fmt.Sprint(len(want))
					want = append(want, record)
					l.Append(Item{Records: []Encoder{text(record)}, BlocksReads: blocksReads, Done: func(err error) { done <- err }})
					time.Sleep(time.Second)
				}
				if c.restarts {
					add(true) // like the boot number of a replica
					require.Len(t, done, 1)
				}
				for len(done) == len(want)-1 {
					add(false)
				}
				require.True(t, l.WaitingForSpace())
				add(true)
				require.Len(t, done, len(want)-1, "the item that blocks reads takes it along")
				require.True(t, l.WaitingForSpace())
				add(false)
				require.Len(t, done, len(want)-2, "later items wait")

				for range segmentSize / vfs.BlockSize { // more than fit
					add(true)
				}
				fs.available.Store(fs.total)
				for range want[1:] {
					require.NoError(t, <-done)
				}
				l.close(t)
				l = open(t, fs.CrashClone(0, 1))
				require.Equal(t, want, l.got)
				l.close(t)
			})
		})
	}
}
