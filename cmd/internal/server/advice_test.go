package server

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/rig/fixture"
	"catena/master"
	"catena/objectd/store"
	"catena/objectd/vfs"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/objects"
)

// Regression: status showed a store as live, without advice, as soon as the damage that reads had found was repaired.
// An operator who then replaced another disk lost the data that was also damaged on this one.
func TestStatusNamesAStoreThatReturnedDamagedData(t *testing.T) {
	root := t.TempDir()
	srv, stop := startStores(t, quiet(), filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3"))
	defer stop()
	statusOnce(t, srv, func(st adminapi.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	st := srv.Masters.Status()
	srv.dirs.forgetDevices() // as if each directory were on its own disk
	m := diskSpace{space: srv.Node.Stats(t.Context())}
	setReads := func(i int, n uint64) { m.space[st.Stores[i].ID] = store.Stats{Free: 1, DamagedReads: n} }
	setReads(1, 24)
	told := srv.storesWith(&st, m)
	const first = "Remove no other working disk before this one"
	require.Regexp(t, first+".*catena scrub --wait.*24 reads found damaged data", told[1].Next)
	require.Equal(t, []string{told[1].ID}, emptied(told))
	require.Empty(t, told[0].Next+told[2].Next)

	// The advice about any other disk waits for this one, and names a single disk to begin with.
	setReads(2, 3)
	m.slow = map[chain.StoreID]time.Duration{st.Stores[0].ID: time.Hour}
	told = srv.storesWith(&st, m)
	require.Equal(t, []string{told[1].ID}, emptied(told))
	for _, i := range []int{0, 2} {
		require.Contains(t, told[i].Next, "yet: first follow the advice about disk "+told[1].Path)
		require.NotContains(t, told[i].Next, first)
	}
	st.BelowFactor = 4
	require.Contains(t, srv.storesWith(&st, m)[1].Next, "Do not empty or replace its directory yet: some files lack a copy")
	st.BelowFactor = 0
	st.Stores[0].Alive, st.Stores[0].Away = false, &master.Away{For: time.Hour}
	require.Contains(t, srv.storesWith(&st, m)[0].Next, "unless the disk is lost for good: it may have the only intact copies")
}

// Regression: objects whose data was lost returned errors, but neither status nor a metric showed that. So an operator
// thought that a recovery was complete.
func TestStatusCountsReadsOfMissingData(t *testing.T) {
	srv, _, _ := healthyStatus(t, 3)
	backend, mem := clustertest.NewBackend(clustertest.Config{Now: time.Now})
	srv.Backend = backend
	require.NoError(t, (&gateway{srv: srv}).addBackendMetrics())
	text := func() string {
		st, err := srv.API.Status(t.Context())
		require.NoError(t, err)
		var b bytes.Buffer
		require.NoError(t, status.Print(&b, st, false))
		return b.String()
	}
	require.NotContains(t, text(), "not found their data")

	_, err := backend.CreateBucket(t.Context(), objects.Bucket{Name: "b", Owner: "me"})
	require.NoError(t, err)
	const size = 100_000
	_, err = backend.Put(t.Context(), objects.Put{Bucket: "b", Key: "k"}, fixture.Body{Reader: bytes.NewReader(make([]byte, size))})
	require.NoError(t, err)
	for _, id := range mem.ChunkIDs() {
		mem.RemoveChunk(id)
	}
	o, err := backend.Get(t.Context(), "b", "k", "")
	require.NoError(t, err)
	defer o.Close()
	_, err = o.Range(t.Context(), 0, size)
	require.Error(t, err)
	require.Contains(t, text(), "1 read failed")
	require.Contains(t, text(), "bring back any absent or replaced disk")
	all, err := srv.Metrics.(*prometheus.Registry).Gather()
	require.NoError(t, err)
	counted := 0.0
	for _, f := range all {
		if f.GetName() == "catena_s3_missing_data_reads_total" {
			counted = f.GetMetric()[0].GetCounter().GetValue()
		}
	}
	require.EqualValues(t, 1, counted)
}

// healthyStatus starts n stores, and returns their status as if each directory were on its own disk.
func healthyStatus(t *testing.T, n int) (srv *server, st master.Status, m diskSpace) {
	root := t.TempDir()
	var dirs []string
	for i := range n {
		dirs = append(dirs, filepath.Join(root, fmt.Sprint("d", i+1)))
	}
	srv, stop := startStores(t, quiet(), dirs...)
	t.Cleanup(stop)
	statusOnce(t, srv, func(st adminapi.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	srv.dirs.forgetDevices()
	return srv, srv.Masters.Status(), diskSpace{space: srv.Node.Stats(t.Context())}
}

// damageLog changes the status as if the log of a store's master were damaged.
func damageLog(st *master.Status, id chain.StoreID) {
	v := &st.Voters[slices.IndexFunc(st.Voters, func(v master.VoterStatus) bool { return v.Store == id })]
	v.Role, v.Damaged = "dead", true
}

// emptied returns the stores whose directories the advice tells to replace by empty ones.
func emptied(stores []adminapi.Store) (out []string) {
	for _, s := range stores {
		if strings.Contains(s.Next, "mount an empty disk at") || strings.Contains(s.Next, "so that it is empty") {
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
	require.Contains(t, told[1].Next, "yet: a start needs the cluster's own records from 2 of 3 disks, and 1 would be left; "+
		"first add an empty directory to the others, or bring back a lost one")

	// With two copies, the other one may be damaged. Then only a new directory helps.
	st.Factor = 2
	told = srv.storesWith(&st, m)
	require.Empty(t, emptied(told))
	require.Contains(t, told[1].Next, "first add an empty directory to the others")
	require.Contains(t, told[2].Next, "yet: first follow the advice about disk "+told[1].Path+", because more of its data may be damaged")
}

// The advice about a store that the masters need is followed: an added directory gets the vote of a damaged master.
func TestAnAddedDirectoryFreesANeededStore(t *testing.T) {
	longtest.Skip(t)
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	srv, stop := startStores(t, quiet(), dirs...)
	statusOnce(t, srv, func(st adminapi.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	stop()
	damageMaster(t, dirs[2])
	added := filepath.Join(root, "d4")
	require.NoError(t, os.Mkdir(added, 0o700))
	srv, stop = startStores(t, quiet(), append(dirs, added)...)
	defer stop()
	statusOnce(t, srv, func(st adminapi.Status) bool { return st.VotersReady == 3 && st.Below == 0 })
	st, rec := srv.Masters.Status(), srv.Identity.Record()
	for _, s := range st.Stores {
		require.Empty(t, status.VotersWithout(s.ID, rec.Voters(), st.Voters))
	}
}

// Regression: the logs of two masters were damaged, and status said to empty both directories. That lost all copies of
// some chains. Two slow disks had the same advice.
func TestOnlyOneStoreIsReplacedAtATime(t *testing.T) {
	srv, st, m := healthyStatus(t, 4)
	m.slow = map[chain.StoreID]time.Duration{st.Stores[0].ID: time.Hour, st.Stores[1].ID: time.Hour}
	told := srv.storesWith(&st, m)
	require.Equal(t, []string{told[0].ID}, emptied(told))
	require.Contains(t, told[1].Next, "yet: first follow the advice about disk "+told[0].Path)

	rec := srv.Identity.Record()
	recorded := rec.Voters()
	spare := slices.IndexFunc(st.Stores, func(s master.StoreStatus) bool { return !slices.Contains(recorded, s.ID) })
	voter := slices.IndexFunc(st.Stores, func(s master.StoreStatus) bool { return s.ID == recorded[0] })
	damageLog(&st, st.Stores[spare].ID)
	damageLog(&st, st.Stores[voter].ID)
	told = srv.storesWith(&st, m)
	first, second := min(spare, voter), max(spare, voter)
	require.Equal(t, []string{told[first].ID}, emptied(told), "a damaged log is more urgent than a slow disk")
	require.Contains(t, told[second].Next, "yet: first follow the advice about disk "+told[first].Path)
}

// Regression: a slow disk with damaged chunks was to be replaced, although no other store had all of their data. Reads can
// combine intact blocks of several copies.
func TestASlowDiskWithDamagedChunksIsKept(t *testing.T) {
	srv, st, m := healthyStatus(t, 3)
	m.space[st.Stores[0].ID] = store.Stats{Free: 1, Damaged: 2}
	m.slow = map[chain.StoreID]time.Duration{st.Stores[0].ID: time.Hour}
	told := srv.storesWith(&st, m)
	require.Empty(t, emptied(told))
	require.Contains(t, told[0].Next, "yet: files may need the intact parts of its damaged data")
	require.Contains(t, told[0].Next, "bring back any disk that is absent or was replaced")
}

// Regression: two stores were damaged, and status said to empty both directories. Their masters worked, and the next start
// was refused without them.
func TestOnlyOneDamagedStoreIsEmptiedAtATime(t *testing.T) {
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	srv, stop := startStores(t, quiet(), dirs...)
	statusOnce(t, srv, func(st adminapi.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	stop()
	fs := vfs.NewFault(vfs.NewOS())
	damaged := func(op vfs.Op) bool {
		return !strings.HasPrefix(op.Name, dirs[1]) && strings.Contains(op.Name, datadir.StoreFolder)
	}
	fs.Fail(vfs.OpLock, damaged, 0, true, &store.Error{Kind: store.ErrDamaged, Op: "replay"})
	srv, stop = startOn(t, quiet(), datadir.Config{Dirs: dirs}, fs)
	defer stop()
	st := statusOnce(t, srv, func(st adminapi.Status) bool {
		return st.Leader != "" && st.VotersReady == 3 && st.Chains > 0 && st.Stores[0].OnlyCopy+st.Stores[2].OnlyCopy == 0 &&
			st.Stores[0].Next != "" && st.Stores[2].Next != ""
	})
	require.Equal(t, []string{st.Stores[0].ID}, emptied(st.Stores))
	require.Contains(t, st.Stores[2].Next, "yet: first follow the advice about disk "+st.Stores[0].Path)
}

// Regression: a disk of another cluster was mounted in place of a store's own one, and status said to start with an empty
// directory there. An operator who emptied the disk lost the other cluster.
func TestDiskOfAnotherClusterIsKept(t *testing.T) {
	longtest.Skip(t)
	root := t.TempDir()
	dir := func(name string) string { return filepath.Join(root, name) }
	dirs := []string{dir("d1"), dir("d2"), dir("d3")}
	complete := func(st adminapi.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 }
	cfg := datadir.Config{Dirs: dirs, StateDir: dir("state")}
	srv, stop := startIdentity(t, quiet(), cfg)
	require.NoError(t, srv.Identity.WriteHostRecords())
	statusOnce(t, srv, complete)
	stop()
	_, stop = startStores(t, quiet(), dir("other"))
	stop()
	require.NoError(t, os.Rename(dirs[2], dir("lost")))
	require.NoError(t, os.Rename(dir("other"), dirs[2]))

	srv, stop = startIdentity(t, quiet(), cfg)
	st := statusOnce(t, srv, func(st adminapi.Status) bool {
		return st.VotersReady == 2 && st.Chains > 0 && st.Stores[2].OnlyCopy == 0 && st.Stores[2].Next != ""
	})
	stop()
	require.Contains(t, st.Stores[2].Next, "Keep the contents of "+dirs[2]+", which belong to another cluster")
	require.Contains(t, st.Stores[2].Next, "If it is lost for good, "+replaceText(st.Stores[2].ID))
	require.NotContains(t, st.Stores[2].Next, "in its place")

	// The advice is followed.
	require.NoError(t, os.Mkdir(dir("new"), 0o700))
	cfg.Dirs, cfg.Replace = []string{dirs[0], dirs[1], dir("new")}, dirs[2:]
	srv, stop = startIdentity(t, quiet(), cfg)
	defer stop()
	statusOnce(t, srv, complete)
}

// Regression: if a replaced store was used again with --replaced-store and failed to open, status either hid it or
// recommended the same flag again. Its old disk may have the only intact copies. After a start without its directory, an
// alert went on, and status said nothing.
func TestStatusShowsAReplacedStoreThatFailsToOpen(t *testing.T) {
	longtest.Skip(t)
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3"), filepath.Join(root, "old")}
	complete := func(st adminapi.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 }
	srv, stop := startStores(t, quiet(), dirs[:3]...)
	statusOnce(t, srv, complete)
	stop()
	require.NoError(t, os.Rename(dirs[2], dirs[3]))
	require.NoError(t, os.Mkdir(dirs[2], 0o700))
	srv, stop = startStores(t, quiet(), dirs[:3]...)
	statusOnce(t, srv, complete)
	stop()

	overrides := datadir.Overrides{ReplacedStores: dirs[3:]}
	for _, c := range []struct {
		err          error
		reason, next string
	}{
		{syscall.EACCES, "permission denied", "Give " + dirs[3] + " and all files in it to the server's user with `chown -R`, and restart"},
		{&store.Error{Kind: store.ErrDamaged, Op: "replay"}, "damaged", "Its data is damaged. The server repairs that if the other disks have all files. If they do not, stop it, and run `catena recover DIR...`"},
	} {
		fs := vfs.NewFault(vfs.NewOS())
		fs.Fail(vfs.OpLock, func(op vfs.Op) bool { return strings.HasPrefix(op.Name, filepath.Join(dirs[3], datadir.StoreFolder)) }, 0, true, c.err)
		srv, stop = startOn(t, quiet(), datadir.Config{Dirs: dirs, Overrides: overrides}, fs)
		st := statusOnce(t, srv, func(st adminapi.Status) bool { return complete(st) && st.Stores[2].Next != "" })
		old := st.Stores[2]
		require.Equal(t, "failed", old.State)
		require.Equal(t, dirs[3], old.Path)
		require.Contains(t, old.Reason, c.reason)
		require.Contains(t, old.Next, c.next)
		st.Trouble = []adminapi.Chain{{ID: 1, Down: true}}
		var b bytes.Buffer
		require.NoError(t, status.Print(&b, st, false))
		require.Regexp(t, dirs[3]+" +"+old.ID[:8]+" +failed", b.String())
		require.NotContains(t, b.String(), "replaced")
		stop()
		overrides = datadir.Overrides{} // later starts need no flag
	}
	srv, stop = startStores(t, quiet(), dirs[:3]...)
	defer stop()
	st := statusOnce(t, srv, func(st adminapi.Status) bool { return complete(st) && st.Stores[2].Next != "" })
	require.Equal(t, "absent", st.Stores[2].State, "alerts count it as missing")
	require.Contains(t, st.Stores[2].Next, "Bring the disk back at "+dirs[3])
}

// As above, but the replaced store may have the only copies that are left.
func TestARestartComesBeforeReplacedStores(t *testing.T) {
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	fs := vfs.NewFault(vfs.NewOS())
	srv, stop := startOn(t, quiet(), datadir.Config{Dirs: dirs}, fs)
	defer stop()
	statusOnce(t, srv, func(st adminapi.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	st := srv.Masters.Status()
	replaced := master.StoreStatus{OnlyCopy: 3}
	replaced.ID, replaced.State = chain.StoreID{1}, chain.StoreReplaced
	st.Stores = append(st.Stores, replaced)
	st.Stores[2].Alive, st.Stores[2].Away = false, &master.Away{Broken: true}
	require.Contains(t, srv.storesWith(&st, diskSpace{})[3].Next, "--replaced-store")

	inStore := func(op vfs.Op) bool { return strings.HasPrefix(op.Name, filepath.Join(dirs[2], datadir.StoreFolder)) }
	fs.Fail(vfs.OpWrite, inStore, 0, true, pebble.ErrCorruption)
	require.NoError(t, srv.Masters.SetFactor(t.Context(), 2)) // the stores write the new configurations
	statusOnce(t, srv, func(st adminapi.Status) bool { return st.Stores[2].State == "failed" })
	told := srv.storesWith(&st, diskSpace{})
	require.Contains(t, told[2].Next, "the server rebuilds it")
	require.Empty(t, told[3].Next)
}

// Regression: when the last absent store had been replaced, status no longer warned of the store from which the new ones
// were filled.
func TestStatusNamesTheOnlyCopyWhileOthersAreFilled(t *testing.T) {
	srv, st, m := healthyStatus(t, 3)
	require.Empty(t, srv.storesWith(&st, m)[1].Next)
	st.Stores[1].OnlyCopy = 30
	require.Regexp(t, "^Do not touch disk .*/d2: some files cannot be read without it", srv.storesWith(&st, m)[1].Next)
	st.Factor = 1
	require.Empty(t, srv.storesWith(&st, m)[1].Next, "no other store will have them")
}
