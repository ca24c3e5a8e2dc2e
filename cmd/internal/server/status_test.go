package server

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/longtest"
	"catena/cmd/internal/admin/operator"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/base/rungroup"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/secrets/keys"
	"catena/cmd/internal/secrets/rootkey"
	"catena/master"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

func statusText(t *testing.T, st adminapi.Status) string {
	var b strings.Builder
	require.NoError(t, status.Print(&b, st, false))
	return b.String()
}

// storesWith returns the stores of a server without a network, given the state of its disks.
func (srv *server) storesWith(st *master.Status, m diskSpace) []adminapi.Store {
	views := &status.ClusterView{Nodes: map[chain.NodeID]*status.NodeView{{}: srv.viewOf(m)}}
	out := status.Merge(st, views, srv.Map())
	status.Diagnose(&out, st, views, new(srv.Identity.Record()).Voters())
	return out.Stores
}

// truncateChunkSegment makes the only store of a server take a segment for chunks, and truncates it.
func truncateChunkSegment(t *testing.T, srv *server, dir string) {
	pattern := filepath.Join(dir, datadir.StoreFolder, "seg", "*.seg")
	require.Eventually(t, func() bool {
		for _, c := range srv.Node.Map().Chains {
			if c.Kind == chain.KindData {
				return srv.Node.OpenChunk(t.Context(), c.Chain, c.Head(), c.Epoch, data.Header{ID: chain.ChunkID{Ordinal: 1}, Size: 1}) == nil
			}
		}
		return false
	}, time.Minute, 10*time.Millisecond)
	files, err := filepath.Glob(pattern)
	require.NoError(t, err)
	require.NoError(t, os.Truncate(files[len(files)-1], 8192))
}

// Regression: after a segment was truncated, status blamed an I/O error and advised to repair the disk.
func TestATruncatedSegmentIsNoIOError(t *testing.T) {
	dir := t.TempDir()
	srv, stop := startStores(t, quiet(), dir)
	defer stop()
	statusOnce(t, srv, func(st adminapi.Status) bool { return st.Chains > 0 && st.Below == 0 && srv.Node.Map() != nil })
	truncateChunkSegment(t, srv, dir)
	text := statusText(t, statusOnce(t, srv, func(st adminapi.Status) bool {
		return len(st.Trouble) > 0 && strings.Contains(statusText(t, st), "after it was placed there")
	}))
	require.NotContains(t, text, "I/O error")
	require.NotContains(t, text, "Repair or remount")
	require.Contains(t, text, "One of its files was truncated")
}

// Regression: only the log said that the protection against disks that are not mounted was off.
func TestStatusWarnsOfAnUnwritableStateDirectory(t *testing.T) {
	for _, writable := range []bool{true, false} {
		state := filepath.Join(t.TempDir(), "state")
		if !writable {
			require.NoError(t, os.WriteFile(state, nil, 0o600))
		}
		srv, stop := startIdentity(t, quiet(), datadir.Config{Dirs: []string{t.TempDir()}, StateDir: state})
		require.Equal(t, writable, srv.Identity.WriteHostRecords() == nil)
		st, err := srv.API.Status(t.Context())
		stop()
		require.NoError(t, err)
		require.Equal(t, !writable, strings.Contains(statusText(t, st), "cannot write its state directory"))
	}
}

// Regression: status promised space, and deletes that work, although the chains of the deleted objects were down.
func TestAFullStorePromisesNoSpaceDuringAnOutage(t *testing.T) {
	srv, stop := startStores(t, quiet(), t.TempDir())
	defer stop()
	s := master.StoreStatus{Alive: true, Full: true, Replicas: 45}
	s.ID, s.State = srv.Identity.Plan().Use[0].Store, chain.StoreLive
	m := diskSpace{space: map[chain.StoreID]store.Stats{s.ID: {Total: 1200 << 20, Used: 1100 << 20, Kept: 100 << 20}}}
	advice := func(unwritable int) string {
		return srv.storesWith(&master.Status{Stores: []master.StoreStatus{s}, Unwritable: unwritable}, m)[0].Next
	}
	require.NotContains(t, advice(0), "Deletes can fail")
	require.Contains(t, advice(18), "Deletes can fail or free nothing while writes fail")
}

// Regression: the free segments of the other stores on a disk were reported as other files.
func TestFreeSegmentsOfOtherStoresAreNoOtherFiles(t *testing.T) {
	srv, stop := startStores(t, quiet(), t.TempDir(), t.TempDir(), t.TempDir())
	defer stop()
	var st master.Status
	m := diskSpace{space: map[chain.StoreID]store.Stats{}}
	for _, u := range srv.Identity.Plan().Use {
		s := master.StoreStatus{Alive: true, Full: true}
		s.ID, s.State = u.Store, chain.StoreLive
		st.Stores = append(st.Stores, s)
		m.space[s.ID] = store.Stats{Total: 1200 << 20, Used: 320 << 20, Kept: (48 + 64) << 20, FreeSegmentBytes: 64 << 20}
	}
	stores := srv.storesWith(&st, m)
	require.NotContains(t, stores[0].Next, "Other files")
	for id, stats := range m.space {
		stats.Total += stats.Total / 8 // more than the tenth that the advice ignores
		m.space[id] = stats
	}
	require.Contains(t, srv.storesWith(&st, m)[0].Next, "Other files take 150.0MiB ")
}

// startStores starts masters and stores in the directories, without a gateway.
func startStores(t *testing.T, log *slog.Logger, dirs ...string) (srv *server, stop func()) {
	t.Helper()
	return startIdentity(t, log, datadir.Config{Dirs: dirs})
}

func startIdentity(t *testing.T, log *slog.Logger, cfg datadir.Config) (srv *server, stop func()) {
	t.Helper()
	return startOn(t, log, cfg, vfs.NewOS())
}

func startOn(t *testing.T, log *slog.Logger, cfg datadir.Config, fs vfs.FS) (srv *server, stop func()) {
	t.Helper()
	set, err := datadir.Open(cfg)
	require.NoError(t, err)
	require.NoError(t, set.Form())
	srv = &server{fs: fs, serverConfig: serverConfig{
		Keys: newRing(quiet(), set, keys.Decision{}, config.Config{}, rootkey.Set{}),
		API:  &operator.Operator{}, Config: config.Default(), Identity: set, Log: log,
		Metrics: prometheus.NewRegistry(), Group: rungroup.NewGroup(log), Readiness: newReadiness(),
	}}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	require.NoError(t, srv.startMasters(ctx))
	require.NoError(t, srv.startStores(ctx))
	require.NoError(t, srv.Masters.WaitReady(ctx))
	return srv, func() {
		require.NoError(t, srv.StopStores())
		require.NoError(t, srv.Masters.Close())
		set.Close()
	}
}

// statusOnce polls the status until the condition is met.
func statusOnce(t *testing.T, srv *server, met func(adminapi.Status) bool) (st adminapi.Status) {
	t.Helper()
	require.Eventually(t, func() bool {
		var err error
		st, err = srv.API.Status(t.Context())
		require.NoError(t, err)
		return met(st)
	}, time.Minute, 10*time.Millisecond)
	return st
}

// The free space of a device counts once, even if several directories share it. A directory
// that the next start leaves out is absent, not failed.
func TestStatusOfARealServer(t *testing.T) {
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	srv, stop := startStores(t, quiet(), dirs...)
	st := statusOnce(t, srv, func(st adminapi.Status) bool {
		return len(st.Stores) == 3 && !slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return !s.Serves() || s.Space == nil })
	})
	require.Equal(t, 1, st.Space.Devices)
	var used int64
	least := st.Stores[0].Space.Free
	for _, s := range st.Stores {
		require.Equal(t, "live", s.State)
		require.Zero(t, s.AwaySince)
		require.Empty(t, s.Next)
		require.Regexp(t, `^\d+:\d+$`, s.Space.Device)
		require.Equal(t, st.Stores[0].Space.Device, s.Space.Device)
		used, least = used+s.Space.Used, min(least, s.Space.Free)
	}
	require.Equal(t, used, st.Space.Used)
	require.Equal(t, least, st.Space.Free, "not three times as much")
	wire, err := json.Marshal(st)
	require.NoError(t, err)
	require.NotContains(t, string(wire), "null", "empty lists are not null")
	stop()

	typo := filepath.Join(root, "typo")
	srv, stop = startStores(t, quiet(), dirs[0], dirs[1], typo)
	defer stop()
	st = statusOnce(t, srv, func(st adminapi.Status) bool {
		return len(st.Stores) == 3 && st.Stores[2].State != "live" && st.Space.Devices > 0 && st.Unwritable == 0 && len(st.Plan) == 0
	})
	require.Equal(t, []adminapi.IgnoredDir{{Path: typo, Reason: "the directory did not exist at the start"}}, st.Ignored)
	gone := st.Stores[2]
	require.Equal(t, "absent", gone.State)
	require.Equal(t, "the server was started without its directory", gone.Reason)
	require.True(t, gone.AwayOrLonger)
	require.WithinDuration(t, time.Now(), gone.AwaySince, 5*time.Minute)
	require.WithinDuration(t, gone.AwaySince.Add(10*time.Minute), gone.WaitedUntil, 2*time.Second)
	require.Contains(t, gone.Next, "Bring the disk back at "+dirs[2]+" with its data, and restart the server. If it is lost for good, "+replaceText(gone.ID))
	require.Nil(t, gone.Space)

	starved := master.StoreStatus{Seen: "no room for its log", Away: &master.Away{}}
	starved.ID, starved.State = srv.Identity.Plan().Use[0].Store, chain.StoreFailed
	told := srv.storesWith(&master.Status{BelowFactor: 1, Stores: []master.StoreStatus{starved}}, diskSpace{})
	require.Equal(t, "absent", told[0].State)
	require.Contains(t, told[0].Next, "It returns as soon as its log has room", "its directory is in use")

	var b bytes.Buffer
	require.NoError(t, status.Print(&b, st, false))
	require.NotContains(t, b.String(), "failed")
	require.Contains(t, b.String(), "Store "+gone.ID[:8]+": absent since "+gone.AwaySince.Format(time.RFC3339)+" or longer")
	require.NotContains(t, b.String(), "The repair begins", "the factor is 3, and no other store can take the chains")
	require.Contains(t, b.String(), dirs[0]+" and "+dirs[1]+" are on one physical disk")
}

// With four disks, the chains of a missing one soon have all copies elsewhere. No metric that an alert
// could use showed the missing disk then.
func TestAMissingStoreCountsAsFailed(t *testing.T) {
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	srv, stop := startStores(t, quiet(), dirs...)
	missing := srv.Identity.Plan().Use[2].Store
	require.Equal(t, map[string]float64{}, failedStores(t, srv))
	stop()

	srv, stop = startStores(t, quiet(), dirs[:2]...)
	require.Equal(t, map[string]float64{missing.String()[:8]: 1}, failedStores(t, srv))
	stop()

	require.NoError(t, os.RemoveAll(dirs[2]))
	require.NoError(t, os.Mkdir(dirs[2], 0o700))
	srv, stop = startStores(t, quiet(), dirs...)
	defer stop()
	require.Empty(t, failedStores(t, srv), "it is replaced")
}

// failedStores returns the series of catena_store_failed that are not 0, by store.
func failedStores(t *testing.T, srv *server) map[string]float64 {
	t.Helper()
	all, err := srv.Metrics.(*prometheus.Registry).Gather()
	require.NoError(t, err)
	out := map[string]float64{}
	for _, f := range all {
		if f.GetName() != "catena_store_failed" {
			continue
		}
		for _, m := range f.GetMetric() {
			if v := m.GetGauge().GetValue(); v != 0 {
				out[m.GetLabel()[0].GetValue()] = v
			}
		}
	}
	return out
}

// deadDevice returns I/O errors for the files of one directory.
type deadDevice struct {
	dirfile.OS
	dir string
}

func (d deadDevice) ReadFile(path string, limit int64) ([]byte, error) {
	if filepath.Dir(path) == d.dir {
		return nil, unix.EIO
	}
	return d.OS.ReadFile(path, limit)
}

// A disk that returned I/O errors at the start was shown as absent, with the advice to start with it
// as it was.
func TestADiskThatFailsAtTheStartNeedsARepair(t *testing.T) {
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	srv, stop := startStores(t, quiet(), dirs...)
	statusOnce(t, srv, func(st adminapi.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	stop()
	srv, stop = startIdentity(t, quiet(), datadir.Config{Dirs: dirs, FS: deadDevice{dir: dirs[2]}})
	defer stop()
	st := statusOnce(t, srv, func(st adminapi.Status) bool { return len(st.Stores) == 3 && st.Stores[2].Next != "" })
	require.Equal(t, "failed", st.Stores[2].State)
	require.Contains(t, st.Stores[2].Next, "Repair or remount the disk, and restart with "+dirs[2])
}

// If the server's user could not read the files of a store, the advice was to repair the disk.
func TestAStoreOfAnotherUserNeedsItsOwnerFixed(t *testing.T) {
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	fs := vfs.NewFault(vfs.NewOS())
	fs.Fail(vfs.OpLock, func(op vfs.Op) bool { return strings.HasPrefix(op.Name, filepath.Join(dirs[1], datadir.StoreFolder)) }, 0, true, syscall.EACCES)
	srv, stop := startOn(t, quiet(), datadir.Config{Dirs: dirs}, fs)
	defer stop()
	st := statusOnce(t, srv, func(st adminapi.Status) bool { return len(st.Stores) == 3 && st.Stores[1].Next != "" })
	require.Contains(t, st.Stores[1].Next, "Give "+dirs[1]+" and all files in it to the server's user with `chown -R`, and restart")
	require.NotRegexp(t, "(?i)repair", st.Stores[1].Next)
}

// A store with damaged rows needs no new directory. Its master goes on, because its log
// is intact.
func TestDamagedIndexNeedsNoNewDirectory(t *testing.T) {
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	fs := vfs.NewFault(vfs.NewOS())
	srv, stop := startOn(t, quiet(), datadir.Config{Dirs: dirs}, fs)
	defer stop()
	statusOnce(t, srv, func(st adminapi.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	inStore := func(op vfs.Op) bool { return strings.HasPrefix(op.Name, filepath.Join(dirs[2], datadir.StoreFolder)) }
	fs.Fail(vfs.OpWrite, inStore, 0, true, pebble.ErrCorruption)
	require.NoError(t, srv.Masters.SetFactor(t.Context(), 2)) // the stores write the new configurations
	st := statusOnce(t, srv, func(st adminapi.Status) bool { return st.Stores[2].State == "failed" && st.Below == 0 })
	require.Contains(t, st.Stores[2].Next, "Its index is damaged, and the server rebuilds it. If the disk stays away, read the server's log, and restart")
	require.NotContains(t, st.Stores[2].Next, "empty")
	require.Equal(t, 3, st.VotersReady)
}

// With one disk lost and the data of another damaged, nothing could be read, although the third had
// everything. Status forbade replacing the lost disk, which ends the outage. After that, the voters were
// never recorded, and counted as missing until a restart.
func TestALostDiskIsReplacedWhileAnotherIsDamaged(t *testing.T) {
	longtest.Skip(t)
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	srv, stop := startStores(t, quiet(), dirs...)
	statusOnce(t, srv, func(st adminapi.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	stop()
	require.NoError(t, os.Rename(dirs[2], filepath.Join(root, "lost")))
	fs := vfs.NewFault(vfs.NewOS())
	damage := &store.Error{Kind: store.ErrDamaged, Op: "replay", Detail: "invalid batch\n<corruption detail carrier>"}
	fs.Fail(vfs.OpLock, func(op vfs.Op) bool { return strings.HasPrefix(op.Name, filepath.Join(dirs[0], datadir.StoreFolder)) }, 0, true, damage)

	srv, stop = startOn(t, quiet(), datadir.Config{Dirs: dirs[:2]}, fs)
	st := statusOnce(t, srv, func(st adminapi.Status) bool {
		return st.Leader != "" && st.Chains > 0 && st.Unwritable == st.Chains && st.Stores[1].Serves() && st.Stores[0].Next != "" && st.Stores[2].Next != ""
	})
	require.NotContains(t, st.Stores[0].Reason, "\n", "status has one line for it")
	require.Contains(t, st.Stores[0].Next, "Do not empty or replace its directory yet: a start needs the cluster's own records from 2 of 3 disks")
	require.Contains(t, st.Stores[1].Next, "Do not touch disk")
	require.Contains(t, st.Stores[2].Next, "If it is lost for good, "+replaceText(st.Stores[2].ID))
	stop()

	require.NoError(t, os.Mkdir(dirs[2], 0o700))
	srv, stop = startOn(t, quiet(), datadir.Config{Dirs: dirs}, fs)
	defer stop()
	st = statusOnce(t, srv, func(st adminapi.Status) bool { return st.VotersReady == 3 && st.Unwritable == 0 })
	require.Contains(t, st.Stores[0].Next, "move everything in "+dirs[0]+" to another disk")
}

// Status used to show the number of damaged chunks without advice.
func TestAdviceForDamagedChunks(t *testing.T) {
	root := t.TempDir()
	srv, stop := startStores(t, quiet(), filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3"))
	defer stop()
	statusOnce(t, srv, func(st adminapi.Status) bool {
		return !slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return !s.Alive })
	})
	st := srv.Masters.Status()
	require.Len(t, st.Stores, 3)
	stats := diskSpace{space: map[chain.StoreID]store.Stats{st.Stores[1].ID: {Damaged: 2, Free: 1}}}
	for i, s := range srv.storesWith(&st, stats) {
		if i != 1 {
			require.NotContains(t, s.Next, "damaged")
			continue
		}
		require.Contains(t, s.Next, "2 of its chunks are damaged")
		require.Regexp(t, "Do not empty or replace any directory.*--replaced-store DIR.*missing segment", s.Next, "reads combine intact blocks of several copies")
	}
}

// A full store has no room for intact copies of its damaged chunks. Status concluded that no other
// store has one, and advised against replacing the directory.
func TestAdviceForDamagedChunksOnAFullStore(t *testing.T) {
	root := t.TempDir()
	srv, stop := startStores(t, quiet(), filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3"))
	defer stop()
	statusOnce(t, srv, func(st adminapi.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	st := srv.Masters.Status()
	m := diskSpace{space: srv.Node.Stats(t.Context())}
	m.space[st.Stores[1].ID] = store.Stats{Damaged: 2}
	told := srv.storesWith(&st, m)[1]
	require.Contains(t, told.Next, "cannot be repaired while it is full. If that is impossible, "+replaceText(told.ID))
	st.BelowFactor = 4
	require.Contains(t, srv.storesWith(&st, m)[1].Next, "Do not empty or replace its directory yet: some files lack a copy")
}

// damageMaster damages the log of the master in a directory.
func damageMaster(t *testing.T, dir string) {
	t.Helper()
	logs, err := filepath.Glob(filepath.Join(dir, datadir.RaftFolder, "log-*"))
	require.NoError(t, err)
	require.Len(t, logs, 1)
	f, err := os.OpenFile(logs[0], os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("damage"), 50)
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

func TestADamagedMasterComesBack(t *testing.T) {
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	complete := func(st adminapi.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 }
	srv, stop := startStores(t, quiet(), dirs...)
	statusOnce(t, srv, complete)
	stop()
	damageMaster(t, dirs[2])
	srv, stop = startStores(t, quiet(), dirs...)
	defer stop()
	statusOnce(t, srv, complete)
}

// A slow disk was named nowhere. It can be replaced while it still works, unless its data is needed or
// other stores are on it.
func TestStatusOfSlowStores(t *testing.T) {
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	srv, stop := startStores(t, quiet(), dirs...)
	defer stop()
	statusOnce(t, srv, func(st adminapi.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	st := srv.Masters.Status()
	slow := st.Stores[1]
	srv.dirs.forgetDevices() // as if each directory were on its own disk
	m := diskSpace{space: srv.Node.Stats(t.Context()), slow: map[chain.StoreID]time.Duration{slow.ID: time.Hour}}
	told := srv.storesWith(&st, m)
	require.Empty(t, told[0].Next)
	require.WithinDuration(t, time.Now().Add(-time.Hour), told[1].SlowSince, 5*time.Minute)
	require.Contains(t, told[1].Next, "If it is failing, "+replaceText(told[1].ID)+", or stop the server, mount an empty disk at "+told[1].Path)

	st.BelowFactor = 4
	require.Contains(t, srv.storesWith(&st, m)[1].Next, "Do not empty or replace its directory yet: some files lack a copy")
	srv.dirs.setDevice(slow.ID, device{number: "8:1"})
	srv.dirs.setDevice(st.Stores[2].ID, device{number: "8:1"})
	require.Contains(t, srv.storesWith(&st, m)[1].Next, "clone it to a new disk: other directories are on it too")
	st.Stores[1].Alive = false
	told = srv.storesWith(&st, m)
	require.Zero(t, told[1].SlowSince, "it has failed, and its advice says so")
	require.NotContains(t, told[1].Next, "is slow")
}

// Regression: if a disk hung, status showed the space of no store.
func TestStatusLacksOnlyTheSpaceOfADiskThatHangs(t *testing.T) {
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	var hangs atomic.Bool
	release := make(chan struct{})
	fs := &vfs.Hook{FS: vfs.NewOS(), Before: func(op vfs.Op) error {
		if hangs.Load() && op.Kind == vfs.OpUsage && strings.HasPrefix(op.Name, dirs[1]) {
			<-release
		}
		return nil
	}}
	srv, stop := startOn(t, quiet(), datadir.Config{Dirs: dirs}, fs)
	defer stop()
	defer close(release)
	statusOnce(t, srv, func(st adminapi.Status) bool {
		return !slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return s.Space == nil })
	})
	hangs.Store(true)
	statusOnce(t, srv, func(st adminapi.Status) bool {
		return !slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return (s.Space == nil) != (s.Path == dirs[1]) })
	})
}

// After a restart on a disk that other programs had filled, status did not say what takes the space.
func TestStoreWithoutRoomForItsLogNamesOtherFiles(t *testing.T) {
	srv, stop := startStores(t, quiet(), t.TempDir())
	defer stop()
	id := srv.Identity.Plan().Use[0].Store
	s := master.StoreStatus{Seen: "no space for its log", Away: &master.Away{}}
	s.ID, s.State = id, chain.StoreFailed
	full := diskSpace{space: map[chain.StoreID]store.Stats{id: {Total: 1200 << 20, Used: 55 << 20, Kept: 128 << 20}}}
	told := srv.storesWith(&master.Status{Stores: []master.StoreStatus{s}}, full)
	require.Contains(t, told[0].Next, "Other files take 1017.0MiB of its disk: move them elsewhere, except for directories of Catena. It returns as soon as its log has room")
}

// Status went on saying that a disk is not mounted after it had been mounted.
func TestReasonOfAnUnmountedDiskNamesItsTime(t *testing.T) {
	l := datadir.Lost{Reason: "its file system is not mounted at /d2", State: datadir.Unmounted}
	require.Equal(t, "its file system is not mounted at /d2 (when the server started)", missingReason(l))
}

// Regression: a restore left one voter, which could start alone. Status said that the server could not start again.
func TestStatusComparesTheMastersWithTheRecordedVoters(t *testing.T) {
	srv, stop := startStores(t, quiet(), t.TempDir())
	defer stop()
	st := statusOnce(t, srv, status.KnowsChains)
	st.VotersWanted, st.Findings = 3, nil
	var b bytes.Buffer
	require.NoError(t, status.Print(&b, st, false))
	require.NotContains(t, b.String(), "cannot start again")
}

// While a disk hung, writes waited for seconds, and status showed all stores as live.
func TestStatusNamesADiskThatHangs(t *testing.T) {
	root := t.TempDir()
	srv, stop := startStores(t, quiet(), filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3"))
	defer stop()
	statusOnce(t, srv, func(st adminapi.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	st := srv.Masters.Status()
	m := diskSpace{
		space:   srv.Node.Stats(t.Context()),
		hanging: map[chain.StoreID]time.Duration{st.Stores[1].ID: 4 * time.Second},
		slow:    map[chain.StoreID]time.Duration{st.Stores[2].ID: time.Hour},
	}
	srv.dirs.forgetDevices() // as if each directory were on its own disk
	told := srv.storesWith(&st, m)
	require.Regexp(t, "does not respond.*smartctl.*goes on without it", told[1].Next)
	require.Contains(t, told[2].Next, "yet: another disk does not respond")

	m.awaited = true
	require.Contains(t, srv.storesWith(&st, m)[1].Next, "The server needs no restart")
}

// While a directory is inaccessible, status must say which one, and why.
func TestStatusNamesAnInaccessibleDirectory(t *testing.T) {
	root := t.TempDir()
	srv, stop := startStores(t, quiet(), filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3"))
	defer stop()
	statusOnce(t, srv, func(st adminapi.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	st := srv.Masters.Status()
	m := diskSpace{
		space:        srv.Node.Stats(t.Context()),
		inaccessible: map[chain.StoreID]error{st.Stores[1].ID: &os.PathError{Op: "stat", Path: "/d2/LOCK", Err: syscall.EACCES}},
	}
	told := srv.storesWith(&st, m)
	require.Contains(t, told[1].Next, "inaccessible; stat /d2/LOCK: permission denied")
	require.Contains(t, told[1].Next, "Give the server access to "+filepath.Join(root, "d2"))
	require.Empty(t, told[0].Next+told[2].Next)
}

// Only the log said that a directory was not used, so its disk seemed to be in use.
func TestStatusNamesUnusedDirectories(t *testing.T) {
	root := t.TempDir()
	d := func(name string) string { return filepath.Join(root, name) }
	start := func(names ...string) datadir.Plan {
		dirs := make([]string, len(names))
		for i, name := range names {
			dirs[i] = d(name)
		}
		set, err := datadir.Open(datadir.Config{Dirs: dirs})
		require.NoError(t, err)
		defer set.Close()
		require.NoError(t, set.Form())
		var voters []chain.StoreID
		for _, u := range set.Plan().Use[:2] {
			voters = append(voters, u.Store)
		}
		require.NoError(t, set.SetVoters(voters))
		return set.Plan()
	}
	start("m1", "m3", "m2")
	require.NoError(t, os.Rename(d("m2"), d("old")))
	require.NoError(t, os.Mkdir(d("m2"), 0o700))
	require.Empty(t, ignoredDirs(start("m1", "m2", "m3")))
	require.NoError(t, os.Rename(d("m2"), d("m4")))
	require.NoError(t, os.Rename(d("old"), d("m2")))
	require.NoError(t, os.Rename(d("m3"), d("away")))

	dirs := ignoredDirs(start("m1", "m2", "m3", "m4", "typo"))
	require.Len(t, dirs, 2, "the status of its store explains why m3 is not used")
	var b bytes.Buffer
	require.NoError(t, status.Print(&b, adminapi.Status{Ignored: dirs}, false))
	require.Regexp(t, "directory "+d("m2")+" on host .*is not used.\n  Its disk .* was replaced by disk .*: keep it as it is until ", b.String())
	require.Regexp(t, "directory "+d("typo")+" on host .*is not used.\n  The directory did not exist at the start", b.String())

	b.Reset()
	require.NoError(t, status.Print(&b, adminapi.Status{Ignored: []adminapi.IgnoredDir{{Path: "/d1", Reason: "old", Covered: true}}}, false))
	require.Regexp(t, "directory below the mount point of /d1 on host .*is not used.\n  Old", b.String())
}

func replaceText(id string) string {
	return "run `catena store replace " + id[:8] + " NEW_DIR` with an empty directory on another disk"
}

func TestCodedSetting(t *testing.T) {
	c := config.Default()
	c.Coded, c.Dirs = chain.DefaultCode, make([]string, 6)
	require.NoError(t, checkFirstCode(c))
	c.Roles = chain.RoleMaster
	require.ErrorContains(t, checkFirstCode(c), "`catena coding enable 4+2 --default`")
	c.Roles, c.Dirs = chain.AllRoles, c.Dirs[1:]
	require.ErrorContains(t, checkFirstCode(c), "needs 6 stores at the first start, and this node has 5")

	require.Empty(t, status.CodedConflict(chain.Code{}, chain.Coding{Code: c.Coded, IsDefault: true}))
	require.Empty(t, status.CodedConflict(c.Coded, chain.Coding{Code: c.Coded, IsDefault: true}))
	require.Contains(t, status.CodedConflict(c.Coded, chain.Coding{Code: c.Coded}), "its default is replication")
	require.Contains(t, status.CodedConflict(c.Coded, chain.Coding{Code: chain.Code{K: 2, M: 1}, IsDefault: true}), "its default is the code 2+1")
}

func TestDamagedFileIsNotLoggedAsMissing(t *testing.T) {
	var b strings.Builder
	srv, dir := &server{}, t.TempDir()
	srv.Log = slog.New(slog.NewTextHandler(&b, nil))
	f := smallFile{dir: dir, name: "keys", restore: func() error { return os.WriteFile(filepath.Join(dir, "keys"), nil, 0o600) }}
	srv.restoreSmallFile(f, false)
	srv.restoreSmallFile(f, false)
	require.Regexp(t, `restored missing file.*\n.*repaired damaged file`, b.String())
}

func TestTheViewHasTheSoftLimit(t *testing.T) {
	require.Equal(t, &adminapi.Space{NearlyFull: true, Free: 1, Kept: 2, Dead: 3}, spaceFor(store.Stats{NearlyFull: true, Free: 1, Kept: 2, Dead: 3}, device{}, 0))
}

// fixedUsage is a file system with this many free bytes.
type fixedUsage struct {
	vfs.FS
	free uint64
}

func (f fixedUsage) Usage(string) (vfs.Usage, error) {
	return vfs.Usage{Total: 1 << 30, Available: f.free}, nil
}

func TestTheDiskOfAMasterIsFullBelowALimit(t *testing.T) {
	require.False(t, anyDirNearlyFull(fixedUsage{free: minMasterSpace}, []string{"d"}))
	require.True(t, anyDirNearlyFull(fixedUsage{free: minMasterSpace - 1}, []string{"d"}))
}
