package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"catena/cmd/internal/admin"

	"github.com/stretchr/testify/require"
)

// liveDirs returns the directories of the stores that work on a host.
func liveDirs(st admin.Status, host string) (dirs []string) {
	for _, s := range st.Stores {
		if s.Host == host && s.State == "live" && s.Alive {
			dirs = append(dirs, s.Path)
		}
	}
	return dirs
}

// awaitDirs waits until the cluster is healthy, and exactly these directories work on a host.
func (n *clusterNode) awaitDirs(host string, dirs ...string) {
	n.t.Helper()
	n.await(func(st admin.Status) bool { return isHealthy(st) && slices.Equal(liveDirs(st, host), dirs) })
}

func (n *clusterNode) must(args ...string) string {
	n.t.Helper()
	out, err := operate(n.t, n.Server, args...)
	require.NoError(n.t, err, out)
	return out
}

// TestDisksChangeWithoutARestart takes a server and a node without the keys through the life of their disks.
func TestDisksChangeWithoutARestart(t *testing.T) {
	root, objects := t.TempDir(), &goneObjects{t: t}
	a := newNode(t, root, "server", "a").start()
	b := newNode(t, root, "objectd", "b").start("--join", a.invite())
	objects.writeSome(a)

	// The server gets voters in its new directories.
	a2, a3, b1, b2 := filepath.Join(root, "a2"), filepath.Join(root, "a3"), b.Dirs[0], filepath.Join(root, "b2")
	a.must("store", "add", a2)
	a.must("store", "add", a3)
	out, err := operate(t, a.Server, "store", "add", a2, "--node", "b")
	require.Error(t, err)
	require.Contains(t, out, "in use by another process")
	a.must("factor", "3")
	a.awaitDirs("a", a.Dirs[0], a2, a3)

	// The only disk of a node is lost, and an empty directory appears in its place.
	require.NoError(t, os.Rename(b1, b1+".lost"))
	require.NoError(t, os.Mkdir(b1, 0o700))
	a.await(func(st admin.Status) bool { return len(st.Stores) == 5 })
	a.awaitDirs("b", b1)
	open, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", b.Pid()))
	for _, fd := range open {
		target, _ := os.Readlink(fd)
		require.NotContains(t, target, b1+".lost", "the old disk could not be unmounted")
	}

	// A working disk is replaced and deleted. The command line still names it, and lacks its successor.
	require.Contains(t, a.must("store", "replace", b1, b2), "is drained")
	a.await(func(admin.Status) bool { left, _ := os.ReadDir(b1); return len(left) == 0 })
	require.NoError(t, b.Stop(30*time.Second))
	b.start()
	a.awaitDirs("b", b2)

	// The node is removed.
	a.must("node", "remove", "b", "--wait")
	select {
	case <-b.Done():
	case <-time.After(time.Minute):
		t.Fatal("the removed node does not end")
	}
	require.NoError(t, b.Stop(time.Minute), "exit code")
	require.NoDirExists(t, filepath.Join(b2, "store"))
	require.NoFileExists(t, filepath.Join(b2, "credentials"))
	b.refuses("was removed from cluster")
	objects.writeSome(a)
	objects.readThrough(a)
}
