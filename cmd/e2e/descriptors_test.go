package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// withFiles starts a server with a limit of open files.
func withFiles(t *testing.T, limit int, dirs []string) (*harness.Server, *tail) {
	t.Helper()
	bin, err := binary()
	require.NoError(t, err)
	log := &tail{}
	srv, err := harness.Start(t.Context(), harness.Options{Binary: bin, Log: log, Dirs: dirs, Wrap: harness.LimitFiles(limit)})
	require.NoError(t, err, "%s", log)
	t.Cleanup(srv.Kill)
	return srv, log
}

// healthy is like checkNoFailure, and also checks that no disk operation had to wait for a descriptor.
func healthy(t *testing.T, srv *harness.Server, log *tail) {
	t.Helper()
	checkNoFailure(t, srv, log)
	require.NotContains(t, log.String(), "no free file descriptor", "the reserve is too small")
}

// checkNoFailure checks that every store and every voter works, and that the log has no errors.
func checkNoFailure(t *testing.T, srv *harness.Server, log *tail) {
	t.Helper()
	st := status(t, srv)
	require.Equal(t, 3, st.VotersReady, "%s", log)
	require.Len(t, st.Stores, 3)
	for _, s := range st.Stores {
		require.Equal(t, "live", s.State, "%s: %s\n%s", s.Path, s.Reason, log)
	}
	require.NotContains(t, log.String(), "store failed")
	require.NotContains(t, log.String(), `"level":"ERROR"`)
}

// each calls do for 0 to n-1, with 8 concurrent calls.
func each(n int, do func(i int) error) error {
	work, errs := make(chan int), make(chan error, n)
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for i := range work {
				if err := do(i); err != nil {
					errs <- err
				}
			}
		})
	}
	for i := range n {
		work <- i
	}
	close(work)
	wg.Wait()
	close(errs)
	return <-errs
}

// putAndRead writes n objects and reads them back.
func putAndRead(t *testing.T, srv *harness.Server, n, size int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c := clientOf(t, srv)
	require.NoError(t, c.MakeBucket(ctx, "files", minio.MakeBucketOptions{}))
	require.NoError(t, each(n, func(i int) error {
		b := load.Content{Seed: uint64(i), Size: int64(size)}.Bytes()
		_, err := c.PutObject(ctx, "files", fmt.Sprint(i), bytes.NewReader(b), int64(len(b)), minio.PutObjectOptions{DisableMultipart: true})
		return err
	}))
	readBack(ctx, t, srv, n, size)
}

// readBack reads the objects of putAndRead and compares every byte.
func readBack(ctx context.Context, t *testing.T, srv *harness.Server, n, size int) {
	t.Helper()
	c := clientOf(t, srv)
	require.NoError(t, each(n, func(i int) error {
		o, err := c.GetObject(ctx, "files", fmt.Sprint(i), minio.GetObjectOptions{})
		if err != nil {
			return err
		}
		defer o.Close()
		got, err := io.ReadAll(o)
		if err == nil && !bytes.Equal(got, load.Content{Seed: uint64(i), Size: int64(size)}.Bytes()) {
			err = fmt.Errorf("object %d has wrong bytes", i)
		}
		return err
	}))
}

func threeDirs(t testing.TB) []string { return harness.Dirs(t.TempDir(), 3) }

// segmentFiller is the size of an object that fills a segment in smallSegmentDirs.
const segmentFiller = 200_000

// smallSegmentDirs returns three directories whose stores have segments of 256 KiB.
func smallSegmentDirs(t *testing.T) []string {
	dirs := threeDirs(t)
	set, err := datadir.Open(datadir.Config{Dirs: dirs, SegmentSize: 256 << 10})
	require.NoError(t, err)
	set.Close()
	return dirs
}

// TestIdleConnectionsLeaveFilesForTheDisks opens more idle connections than the process may have
// files, and writes objects at the same time. Disks, voters and the operator's commands must not be
// affected.
func TestIdleConnectionsLeaveFilesForTheDisks(t *testing.T) {
	longtest.Skip(t)
	srv, log := withFiles(t, 1024, threeDirs(t))
	require.Contains(t, log.String(), "too low for --max-connections")
	connect := func(addr string, n int) {
		for range n {
			c, err := net.DialTimeout("tcp", addr, time.Minute)
			require.NoError(t, err)
			t.Cleanup(func() { _ = c.Close() })
		}
	}
	connect(srv.Admin, 1100)
	connect(srv.S3, 440)
	putAndRead(t, srv, 12, 8<<20)
	connect(srv.Admin, 100)
	healthy(t, srv, log)
}

// TestMoreSegmentsThanFiles stores objects in more segment files than the process may open. It
// reads all of them before and after a restart.
func TestMoreSegmentsThanFiles(t *testing.T) {
	longtest.Skip(t)
	const limit, objects = 580, 200
	dirs := smallSegmentDirs(t)
	srv, log := withFiles(t, limit, dirs)
	putAndRead(t, srv, objects, segmentFiller)
	segments, err := srv.Metric(t.Context(), "catena_store_chunk_segments")
	require.NoError(t, err)
	require.Greater(t, segments, float64(limit))
	healthy(t, srv, log)
	require.NoError(t, srv.Stop(30*time.Second), "%s", log)

	srv, log = withFiles(t, limit, dirs)
	readBack(t.Context(), t, srv, objects, segmentFiller)
	healthy(t, srv, log)
}

// TestTooFewFilesRefuseTheStart checks that a failed start reports the limit and leaves no
// directories behind.
func TestTooFewFilesRefuseTheStart(t *testing.T) {
	longtest.Skip(t)
	bin, err := binary()
	require.NoError(t, err)
	log, dirs := &tail{}, threeDirs(t)
	srv, err := harness.Launch(harness.Options{Binary: bin, Log: log, Dirs: dirs, Wrap: harness.LimitFiles(200)})
	require.NoError(t, err)
	select {
	case <-srv.Done():
	case <-time.After(time.Minute):
		srv.Kill()
		t.Fatalf("the server has started\n%s", log)
	}
	require.Contains(t, log.String(), "this process may open 200 files")
	for _, d := range dirs {
		require.NoDirExists(t, d)
	}
	require.Less(t, strings.Count(log.String(), "\n"), 10)
}
