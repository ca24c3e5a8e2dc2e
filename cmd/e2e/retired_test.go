package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/rig/process/harness"

	"github.com/stretchr/testify/require"
)

// A single server stores no map. Its stores have deleted the groups that the backup still has.
func TestARetiredCodeStaysRetiredWithoutTheLogsOfTheMasters(t *testing.T) {
	longtest.Skip(t)
	root, objects := t.TempDir(), &goneObjects{t: t}
	file := filepath.Join(root, "backup")
	n := newNode(t, root, "server", "a")
	n.opts.Dirs = harness.Dirs(filepath.Join(root, "a"), 4)
	start := func() {
		var err error
		n.Server, err = harness.Start(t.Context(), n.opts)
		require.NoError(t, err)
	}
	isWholeWithoutCode := func(st adminapi.Status) bool {
		isLost := func(s adminapi.Store) bool { return !s.Serves() && !s.Removed }
		return st.Restore == nil && st.Coding == nil && isHealthy(st) && !slices.ContainsFunc(st.Stores, isLost)
	}
	start()
	n.await(func(st adminapi.Status) bool { return st.Coding != nil && st.Coding.Groups > 0 && isHealthy(st) })
	objects.writeSome(n)
	console{t, n.Server}.run("backup " + file)
	console{t, n.Server}.run("layout apply --wait --without " + n.Dirs[3])
	n.await(isWholeWithoutCode)
	n.opts.Dirs = n.opts.Dirs[:3]

	for _, command := range [][]string{{"restore", file}, {"recover", "--yes"}} {
		n.Kill()
		for _, dir := range n.opts.Dirs {
			require.NoError(t, os.RemoveAll(filepath.Join(dir, datadir.RaftFolder)))
		}
		out, err := operate(t, n.Server, slices.Concat(command, []string{"--state-dir", n.opts.StateDir}, n.opts.Dirs)...)
		require.NoError(t, err, out)
		start()
		n.await(isWholeWithoutCode)
		objects.writeSome(n)
		objects.readThrough(n)
		console{t, n.Server}.run("fsck")
	}
}
