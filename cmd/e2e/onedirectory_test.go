package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"

	"github.com/stretchr/testify/require"
)

// The founder loses two of its three directories while it is stopped, and a joined host while it runs. Each restarts on the third,
// but not on one that has missed that. The cluster needs the third in the end, because another host is down.
func TestHostWithThreeDirectoriesRestartsOnOne(t *testing.T) {
	longtest.Skip(t)
	root, objects := t.TempDir(), &goneObjects{t: t}
	a, b, c := newNode(t, root, "server", "a"), newNode(t, root, "server", "b"), newNode(t, root, "server", "c")
	dirsA, dirsB := harness.Dirs(filepath.Join(root, "a"), 3), harness.Dirs(filepath.Join(root, "b"), 3)
	a.opts.Dirs, b.opts.Dirs = dirsA, dirsB
	join := a.start().invite()
	b.start("--join", join)
	c.start("--join", join)
	objects.writeSome(c)
	isSpread := func(st adminapi.Status) bool {
		hosts := map[string]bool{}
		for _, v := range st.Masters {
			if v.Role == "leader" || v.Role == "follower" {
				hosts[v.Node] = true
			}
		}
		return isHealthy(st) && len(hosts) == 3
	}
	serves := func(n int) func(adminapi.Status) bool {
		return func(st adminapi.Status) bool {
			return len(slices.DeleteFunc(st.Stores, func(s adminapi.Store) bool { return !s.Serves() })) == n
		}
	}
	c.await(isSpread)

	require.NoError(t, a.Stop(time.Minute))
	a.opts.Dirs = dirsA[2:]
	a.start()
	objects.writeSome(a)
	c.await(serves(5))
	require.NoError(t, a.Stop(time.Minute))
	a.opts.Dirs = dirsA[:2]
	a.refuses("which has newer data")
	a.opts.Dirs = dirsA
	a.start()
	c.await(serves(7))
	c.await(isSpread)

	for _, dir := range dirsB[:2] {
		require.NoError(t, os.Rename(dir, dir+".lost"))
	}
	c.await(serves(5))
	b.Kill()
	b.opts.Dirs = dirsB[2:]
	b.start()
	objects.writeSome(b)
	c.await(serves(5))
	c.await(isSpread)
	c.Kill()
	objects.writeSome(b)
	objects.readThrough(b)
}
