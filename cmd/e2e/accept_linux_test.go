package e2e

import (
	"bytes"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// lowerFileLimit lowers the limit of open files of a running server, and returns a function that restores it.
func lowerFileLimit(t *testing.T, srv *harness.Server, limit uint64) (restore func()) {
	var old unix.Rlimit
	require.NoError(t, unix.Prlimit(srv.Pid(), unix.RLIMIT_NOFILE, nil, &old))
	require.NoError(t, unix.Prlimit(srv.Pid(), unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: limit, Max: old.Max}, nil))
	return func() { require.NoError(t, unix.Prlimit(srv.Pid(), unix.RLIMIT_NOFILE, &old, nil)) }
}

// Regression: the process ended when accept(2) found no free descriptor. A start adapts the number of connections to its
// limit, so this test lowers the limit afterwards.
func TestListenerSurvivesWithoutDescriptors(t *testing.T) {
	longtest.Skip(t)
	srv := serve(t, false)
	n, log := newNeighbour(t, srv), srv.Log.(*tail)
	restore := lowerFileLimit(t, srv, 200)
	for range 300 {
		c, err := net.Dial("tcp", srv.S3)
		require.NoError(t, err)
		defer c.Close()
	}
	require.Eventually(t, func() bool { return strings.Contains(log.String(), "accept_failed") }, time.Minute, 50*time.Millisecond, "%s", log)
	restore()
	require.NoError(t, n.put(t.Context(), "afterwards", mib), "%s", log)
	require.NotZero(t, turnedAway(t, srv, "accept_failed"))
}

// Regression: every store failed when it found no free descriptor for a new segment.
func TestWritesWaitForDescriptors(t *testing.T) {
	longtest.Skip(t)
	const objects = 8
	srv := serveDirs(t, smallSegmentDirs(t), false)
	c, log := clientOf(t, srv), srv.Log.(*tail)
	require.NoError(t, srv.WaitMetric(t.Context(), "catena_master_voters_missing", 0))
	require.NoError(t, c.MakeBucket(t.Context(), "files", minio.MakeBucketOptions{})) // the writes reuse its connection

	restore := lowerFileLimit(t, srv, 3) // the standard streams
	written := make(chan error, 1)
	go func() {
		var err error
		for i := 0; i < objects && err == nil; i++ {
			b := load.Content{Seed: uint64(i), Size: segmentFiller}.Bytes()
			_, err = c.PutObject(t.Context(), "files", fmt.Sprint(i), bytes.NewReader(b), segmentFiller, minio.PutObjectOptions{})
		}
		written <- err
	}()
	// The server reports waits once a second. The first report may be about a call that came before the writes.
	require.Eventually(t, func() bool {
		return strings.Count(log.String(), "no free file descriptor") >= 2 || len(written) > 0
	}, time.Minute, 50*time.Millisecond)
	waited := len(written) == 0
	restore()

	require.NoError(t, <-written)
	require.True(t, waited, "the writes needed no new file")
	readBack(t.Context(), t, srv, objects, segmentFiller)
	checkNoFailure(t, srv, log)
}
