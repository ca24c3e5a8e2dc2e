package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/admin"
	"catena/cmd/internal/identity"
	"catena/master"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// healthyStatus starts n stores, and returns their status as if each directory were on its own disk.
func healthyStatus(t *testing.T, n int) (srv *server, st master.Status, m diskSpace) {
	root := t.TempDir()
	var dirs []string
	for i := range n {
		dirs = append(dirs, filepath.Join(root, fmt.Sprint("d", i+1)))
	}
	srv, stop := startStores(t, quiet(), dirs...)
	t.Cleanup(stop)
	statusOnce(t, srv, func(st admin.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	srv.dirs.forgetDevices()
	return srv, srv.Masters.Status(), diskSpace{space: srv.Node.Stats(t.Context())}
}

// damageLog changes the status as if the log of a store's master were damaged.
func damageLog(st *master.Status, id chain.StoreID) {
	v := &st.Voters[slices.IndexFunc(st.Voters, func(v master.VoterStatus) bool { return v.Store == id })]
	v.Role, v.Damaged = "dead", true
}

// emptied returns the stores whose directories the advice tells to replace by empty ones.
func emptied(stores []admin.Store) (out []string) {
	for _, s := range stores {
		if strings.Contains(s.Next, "and start with the empty directory") || strings.Contains(s.Next, "mount an empty disk at") ||
			strings.Contains(s.Next, "so that it is empty") {
			out = append(out, s.ID)
		}
	}
	return out
}

// Regression: a store that had returned damaged data could not be replaced, because the log of another master was
// damaged. The advice about that one was to replace the first store before it.
func TestAdviceIsNotCircular(t *testing.T) {
	srv, st, m := healthyStatus(t, 3)
	suspect, dead := st.Stores[1].ID, st.Stores[2].ID
	m.space[suspect] = store.Stats{Free: 1, DamagedReads: 4}
	damageLog(&st, dead)
	told := srv.storesWith(&st, m)
	require.Equal(t, []string{dead.String()}, emptied(told))
	require.Contains(t, told[1].Next, "do not replace this one yet: a start needs 2 of the 3 recorded masters, and 1 would be left; "+
		"first add an empty directory to the others, or bring back a lost one")

	// With two copies, the other one may be damaged. Then only a new directory helps.
	st.Factor = 2
	told = srv.storesWith(&st, m)
	require.Empty(t, emptied(told))
	require.Contains(t, told[1].Next, "first add an empty directory to the others")
	require.Contains(t, told[2].Next, "yet: first follow the advice about store "+told[1].ID[:8]+", because more of its data may be damaged")
}

// The advice about a store that the masters need is followed: an added directory gets the vote of a damaged master.
func TestAnAddedDirectoryFreesANeededStore(t *testing.T) {
	longtest.Skip(t)
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	srv, stop := startStores(t, quiet(), dirs...)
	statusOnce(t, srv, func(st admin.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	stop()
	damageMaster(t, dirs[2])
	added := filepath.Join(root, "d4")
	require.NoError(t, os.Mkdir(added, 0o700))
	srv, stop = startStores(t, quiet(), append(dirs, added)...)
	defer stop()
	statusOnce(t, srv, func(st admin.Status) bool { return st.VotersReady == 3 && st.Below == 0 })
	st, rec := srv.Masters.Status(), srv.Identity.Record()
	for _, s := range st.Stores {
		require.Empty(t, votersWithout(s.ID, rec.Voters(), st.Voters))
	}
}

// Regression: the logs of two masters were damaged, and status said to empty both directories. That lost all copies of
// some chains. Two slow disks had the same advice.
func TestOnlyOneStoreIsReplacedAtATime(t *testing.T) {
	srv, st, m := healthyStatus(t, 4)
	m.slow = map[chain.StoreID]time.Duration{st.Stores[0].ID: time.Hour, st.Stores[1].ID: time.Hour}
	told := srv.storesWith(&st, m)
	require.Equal(t, []string{told[0].ID}, emptied(told))
	require.Contains(t, told[1].Next, "do not replace it yet: first follow the advice about store "+told[0].ID[:8])

	rec := srv.Identity.Record()
	recorded := rec.Voters()
	spare := slices.IndexFunc(st.Stores, func(s master.StoreStatus) bool { return !slices.Contains(recorded, s.ID) })
	voter := slices.IndexFunc(st.Stores, func(s master.StoreStatus) bool { return s.ID == recorded[0] })
	damageLog(&st, st.Stores[spare].ID)
	damageLog(&st, st.Stores[voter].ID)
	told = srv.storesWith(&st, m)
	first, second := min(spare, voter), max(spare, voter)
	require.Equal(t, []string{told[first].ID}, emptied(told), "a damaged log is more urgent than a slow disk")
	require.Contains(t, told[second].Next, "do not empty or replace its directory yet: first follow the advice about store "+told[first].ID[:8])
}

// Regression: a slow disk with damaged chunks was to be replaced, although no other store had all of their data. Reads can
// combine intact blocks of several copies.
func TestASlowDiskWithDamagedChunksIsKept(t *testing.T) {
	srv, st, m := healthyStatus(t, 3)
	m.space[st.Stores[0].ID] = store.Stats{Free: 1, Damaged: 2}
	m.slow = map[chain.StoreID]time.Duration{st.Stores[0].ID: time.Hour}
	told := srv.storesWith(&st, m)
	require.Empty(t, emptied(told))
	require.Contains(t, told[0].Next, "do not replace it yet: wait until its damaged chunks are repaired")
	require.Contains(t, told[0].Next, "only when no store or replaced disk is left that may have them, delete or overwrite those that cannot be read: that ends this state")
}

// Regression: two stores were damaged, and status said to empty both directories. Their masters worked, and the next start
// was refused without them.
func TestOnlyOneDamagedStoreIsEmptiedAtATime(t *testing.T) {
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	srv, stop := startStores(t, quiet(), dirs...)
	statusOnce(t, srv, func(st admin.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	stop()
	fs := vfs.NewFault(vfs.NewOS())
	damaged := func(op vfs.Op) bool {
		return !strings.HasPrefix(op.Name, dirs[1]) && strings.Contains(op.Name, storeFolder)
	}
	fs.Fail(vfs.OpLock, damaged, 0, true, &store.Error{Kind: store.ErrDamaged, Op: "replay"})
	srv, stop = startOn(t, quiet(), identity.Config{Dirs: dirs}, fs)
	defer stop()
	st := statusOnce(t, srv, func(st admin.Status) bool {
		return st.Leader != "" && st.VotersReady == 3 && st.Chains > 0 && st.Stores[0].OnlyCopy+st.Stores[2].OnlyCopy == 0 &&
			st.Stores[0].Next != "" && st.Stores[2].Next != ""
	})
	require.Equal(t, []string{st.Stores[0].ID}, emptied(st.Stores))
	require.Contains(t, st.Stores[2].Next, "do not empty or replace its directory yet: first follow the advice about store "+st.Stores[0].ID[:8])
}

// Regression: a disk of another cluster was mounted in place of a store's own one, and status said to start with an empty
// directory there. An operator who emptied the disk lost the other cluster.
func TestDiskOfAnotherClusterIsKept(t *testing.T) {
	longtest.Skip(t)
	root := t.TempDir()
	dir := func(name string) string { return filepath.Join(root, name) }
	dirs := []string{dir("d1"), dir("d2"), dir("d3")}
	complete := func(st admin.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 }
	cfg := identity.Config{Dirs: dirs, StateDir: dir("state")}
	srv, stop := startIdentity(t, quiet(), cfg)
	require.NoError(t, srv.Identity.WriteHostRecords())
	statusOnce(t, srv, complete)
	stop()
	_, stop = startStores(t, quiet(), dir("other"))
	stop()
	require.NoError(t, os.Rename(dirs[2], dir("lost")))
	require.NoError(t, os.Rename(dir("other"), dirs[2]))

	srv, stop = startIdentity(t, quiet(), cfg)
	st := statusOnce(t, srv, func(st admin.Status) bool {
		return st.VotersReady == 2 && st.Chains > 0 && st.Stores[2].OnlyCopy == 0 && st.Stores[2].Next != ""
	})
	stop()
	require.Contains(t, st.Stores[2].Next, dirs[2]+" has a store of another cluster: keep its contents; to bring this store back, start with its own disk there")
	require.Contains(t, st.Stores[2].Next, "if it is lost for good, "+replaceCommand(st.Stores[2].ID))
	require.NotContains(t, st.Stores[2].Next, "in its place")

	// The advice is followed.
	require.NoError(t, os.Mkdir(dir("new"), 0o700))
	cfg.Dirs, cfg.Replace = []string{dirs[0], dirs[1], dir("new")}, dirs[2:]
	srv, stop = startIdentity(t, quiet(), cfg)
	defer stop()
	statusOnce(t, srv, complete)
}
