package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"

	"github.com/stretchr/testify/require"
)

// liveDirs returns the directories of the stores that work on a host.
func liveDirs(st adminapi.Status, host string) (dirs []string) {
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
	n.await(func(st adminapi.Status) bool { return isHealthy(st) && slices.Equal(liveDirs(st, host), dirs) })
}

func (n *clusterNode) must(args ...string) string {
	n.t.Helper()
	out, err := operate(n.t, n.Server, args...)
	require.NoError(n.t, err, out)
	return out
}

// TestDisksChangeWithoutARestart takes a server and a node without the keys through the life of their disks.
func TestDisksChangeWithoutARestart(t *testing.T) {
	longtest.Skip(t)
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
	a.await(func(st adminapi.Status) bool { return len(st.Stores) == 5 })
	a.awaitDirs("b", b1)
	require.False(t, b.hasOpenFileIn(b1+".lost"), "the old disk could not be unmounted")

	// A working disk is replaced and deleted. The command line still names it, and lacks its successor.
	require.Contains(t, a.must("store", "replace", b1, b2), "will be drained")
	a.await(func(adminapi.Status) bool { left, _ := os.ReadDir(b1); return len(left) == 0 })
	require.NoError(t, b.Stop(30*time.Second))
	b.start()
	a.awaitDirs("b", b2)

	// The node is removed.
	require.Contains(t, a.must("node", "remove", "b", "--dry-run"), "note: only 1 working host would remain")
	a.must("node", "remove", "b", "--wait", "--accept-host-risk")
	b.awaitExit()
	require.NoDirExists(t, filepath.Join(b2, "store"))
	require.NoFileExists(t, filepath.Join(b2, "credentials"))
	b.refuses("was removed from cluster")
	objects.writeSome(a)
	objects.readThrough(a)
}

// Regression: a removed host that had to keep its files was ready, and its replicas blamed the network.
func TestARemovedHostThatKeepsItsFilesDoesNotServe(t *testing.T) {
	longtest.Skip(t)
	root := t.TempDir()
	a := newNode(t, root, "server", "a").start()
	b := newNode(t, root, "objectd", "b").start("--join", a.invite())
	c := newNode(t, root, "objectd", "c").start("--join", a.invite())
	a.await(func(st adminapi.Status) bool { return len(liveDirs(st, "b"))+len(liveDirs(st, "c")) == 2 })
	a.must("factor", "2", "--wait", "1m")
	a.must("plan", "wait")
	require.NoError(t, b.Stop(30*time.Second))
	a.must("node", "remove", "b", "--wait", "--accept-host-risk")
	c.Kill()
	a.await(func(st adminapi.Status) bool { return st.Below > st.Confirming })

	b.launch()
	store := filepath.Join(b.Dirs[0], "store")
	a.await(func(adminapi.Status) bool {
		return strings.Contains(b.log.String(), "keeps its files") && !b.hasOpenFileIn(store)
	})
	a.await(func(adminapi.Status) bool {
		out, err := operate(t, b.Server, "healthcheck")
		return err != nil && strings.Contains(out, "this node was removed")
	})
	require.DirExists(t, store)

	c.start()
	b.awaitExit()
	require.NoDirExists(t, store)
}

// hasOpenFileIn reports whether the process has a file open below dir. It is always false without /proc.
func (n *clusterNode) hasOpenFileIn(dir string) bool {
	open, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", n.Pid()))
	return slices.ContainsFunc(open, func(fd string) bool {
		target, _ := os.Readlink(fd)
		return strings.Contains(target, dir)
	})
}

// awaitExit waits until the process ends by itself, without an error.
func (n *clusterNode) awaitExit() {
	n.t.Helper()
	select {
	case <-n.Done():
	case <-time.After(time.Minute):
		n.t.Fatal("the node does not end")
	}
	require.NoError(n.t, n.Stop(time.Minute), "exit code")
}

// Regression: the node stopped between two polls, and the command retried for two minutes.
func TestANodeReportsItsOwnRemoval(t *testing.T) {
	longtest.Skip(t)
	root := t.TempDir()
	a := newNode(t, root, "server", "a").start()
	b := newNode(t, root, "server", "b").start("--join", a.invite())
	b.await(func(st adminapi.Status) bool { return len(liveDirs(st, "b")) == 1 })
	require.Contains(t, b.must("node", "remove", "b", "--wait", "--accept-host-risk"), "is removed")
	b.awaitExit()
}
