package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// filledServer is a server with three directories and some objects.
type filledServer struct {
	*harness.Server
	*goneObjects
	opts harness.Options
	log  *tail
}

func serveObjects(t *testing.T) *filledServer {
	bin, err := binary()
	require.NoError(t, err)
	f := &filledServer{goneObjects: &goneObjects{t: t}, log: &tail{}}
	f.opts = harness.Options{Binary: bin, Log: f.log, Dirs: threeDirs(t)}
	f.start()
	require.NoError(t, f.c.MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{}))
	for range 10 {
		require.NoError(t, f.put())
	}
	return f
}

func (f *filledServer) start() {
	srv, err := harness.Start(f.t.Context(), f.opts)
	require.NoError(f.t, err, "%s", f.log)
	f.t.Cleanup(srv.Kill)
	f.Server, f.c = srv, clientOf(f.t, srv)
}

// removeEverywhere removes the files that match a pattern from all directories, and returns their number.
func (f *filledServer) removeEverywhere(pattern string) (n int) {
	for _, dir := range f.opts.Dirs {
		names, err := filepath.Glob(filepath.Join(dir, pattern))
		require.NoError(f.t, err)
		require.NotEmpty(f.t, names, pattern)
		for _, name := range names {
			require.NoError(f.t, os.Remove(name))
		}
		n += len(names)
	}
	return n
}

// Regression: nothing showed that these files were gone, until the next start failed for good.
func TestSmallFilesAreWrittenAgain(t *testing.T) {
	longtest.Skip(t)
	f := serveObjects(t)
	remove := func() (n int) {
		for _, pattern := range []string{"identity", "keys", "raft/log-*", "store/STORE"} {
			n += f.removeEverywhere(pattern)
		}
		return n
	}
	f.removeEverywhere("LOCK")
	f.removeEverywhere("store/LOCK")
	removed := remove()
	require.Eventually(t, func() bool { return strings.Count(f.log.String(), "restored missing file") == removed }, time.Minute, 100*time.Millisecond, "%s", f.log)
	second, err := harness.Launch(f.opts)
	require.NoError(t, err)
	defer second.Kill()
	require.Error(t, second.WaitReady(t.Context()), "the directories are still locked")
	require.NoError(t, f.put())
	f.Kill()
	f.start()
	require.NoError(t, f.put())

	remove()
	require.NoError(t, f.Stop(time.Minute)) // before the next checks
	f.start()
	f.readAll()
}

// Regression: the server went on with removed segments, and a restart lost them. The test follows the advice of status.
func TestRemovedSegmentsCanBeCopiedBack(t *testing.T) {
	longtest.Skip(t)
	f := serveObjects(t)
	removed := f.removeEverywhere("store/seg/00000001.seg")
	// The repair of the store that fails first may begin before the others have failed. It closes the store's files.
	repairs := func() int { return strings.Count(f.log.String(), "repairing damaged store") }
	var out string
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		out, _ = operate(t, f.Server, "status", "--verbose")
		assert.Contains(c, out, "do not stop the server yet")
		assert.Equal(c, removed, strings.Count(out, ".seg was removed or replaced while it was in use.\n")+repairs(), "%s\n%s", out, f.log)
	}, time.Minute, 100*time.Millisecond)
	require.Less(t, repairs(), removed-1, "two complete copies stay open\n%s", f.log)
	require.NotContains(t, f.log.String(), "the restart uses its data")

	open, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", f.Pid()))
	require.NoError(t, err)
	for _, fd := range open {
		target, _ := os.Readlink(fd) // some are closed meanwhile
		if name, ok := strings.CutSuffix(target, ".seg (deleted)"); ok {
			content, err := os.ReadFile(fd)
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(name+".seg", content, 0o600))
		}
	}
	f.Kill()
	f.start()
	require.NoError(t, f.WaitMetric(t.Context(), "catena_master_chains_below_factor", 0), "%s\n%s", out, f.log)
	f.readAll()
}

// Regression: two of the three masters and two replicas of some chains were on one disk, although there were three disks.
func TestDirectoriesThatShareADisk(t *testing.T) {
	longtest.Skip(t)
	needMounts(t)
	bin, err := binary()
	require.NoError(t, err)
	f, disks := &filledServer{goneObjects: &goneObjects{t: t}, log: &tail{}}, threeLoops(t)
	f.opts = harness.Options{Binary: bin, Log: f.log, Dirs: append([]string{filepath.Join(disks[0].Mount, "a"), filepath.Join(disks[0].Mount, "b")}, mounts(disks[1:])...)}
	f.opts.Args = []string{"--coded", "off"}
	f.start()
	require.NoError(t, f.c.MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{}))
	require.NoError(t, f.put())
	require.Eventually(t, func() bool {
		st := status(t, f.Server)
		return st.VotersReady == 3 && (st.Masters[0].Role == "spare" || st.Masters[1].Role == "spare") && st.Masters[3].Role != "spare"
	}, time.Minute, 100*time.Millisecond, "%s", f.log)
	st := status(t, f.Server)
	require.Equal(t, []int{45, 45}, []int{st.Stores[2].Replicas, st.Stores[3].Replicas})
	require.NoError(t, f.Stop(time.Minute))
	require.NoError(t, disks[0].Unmount(t.Context()))
	f.start()
	f.readAll()
}
