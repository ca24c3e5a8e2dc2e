package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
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
	"catena/chain/longtest"
	"catena/cmd/internal/admin"
	"catena/cmd/internal/config"
	"catena/cmd/internal/dirfile"
	"catena/cmd/internal/identity"
	"catena/cmd/internal/lifecycle"
	"catena/master"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// startStores starts masters and stores in the directories, without a gateway.
func startStores(t *testing.T, log *slog.Logger, dirs ...string) (srv *server, stop func()) {
	t.Helper()
	return startIdentity(t, log, identity.Config{Dirs: dirs})
}

func startIdentity(t *testing.T, log *slog.Logger, cfg identity.Config) (srv *server, stop func()) {
	t.Helper()
	return startOn(t, log, cfg, vfs.NewOS())
}

func startOn(t *testing.T, log *slog.Logger, cfg identity.Config, fs vfs.FS) (srv *server, stop func()) {
	t.Helper()
	set, err := identity.Open(cfg)
	require.NoError(t, err)
	require.NoError(t, set.Form())
	srv = &server{fs: fs, serverConfig: serverConfig{
		API: &operator{}, Config: config.Default(), Identity: set, Log: log,
		Metrics: prometheus.NewRegistry(), Group: lifecycle.NewGroup(log), SetReady: newReadiness().set,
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
func statusOnce(t *testing.T, srv *server, met func(admin.Status) bool) (st admin.Status) {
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
	st := statusOnce(t, srv, func(st admin.Status) bool {
		return len(st.Stores) == 3 && !slices.ContainsFunc(st.Stores, func(s admin.Store) bool { return !s.Serves() || s.Space == nil })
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
	st = statusOnce(t, srv, func(st admin.Status) bool {
		return len(st.Stores) == 3 && st.Stores[2].State != "live" && st.Space.Devices > 0 && st.Unwritable == 0 && len(st.Plan) == 0
	})
	require.Equal(t, []admin.IgnoredDir{{Path: typo, Reason: "the directory did not exist at the start"}}, st.Ignored)
	gone := st.Stores[2]
	require.Equal(t, "absent", gone.State)
	require.Equal(t, "the server was started without its directory", gone.Reason)
	require.True(t, gone.AwayOrLonger)
	require.WithinDuration(t, time.Now(), gone.AwaySince, 5*time.Minute)
	require.WithinDuration(t, gone.AwaySince.Add(10*time.Minute), gone.WaitedUntil, 2*time.Second)
	require.Contains(t, gone.Next, "its chains lack a copy until it is back or another store takes them", "the factor is 3, and no other store can take the chains")
	require.Contains(t, gone.Next, "to bring it back, start with "+dirs[2]+" as it was; if it is lost for good, "+replaceCommand(gone.ID))
	require.Nil(t, gone.Space)

	starved := master.StoreStatus{Seen: "no room for its log", Away: &master.Away{}}
	starved.ID, starved.State = srv.Identity.Plan().Use[0].Store, chain.StoreFailed
	told := srv.storesWith(&master.Status{BelowFactor: 1, Stores: []master.StoreStatus{starved}}, diskSpace{})
	require.Equal(t, "absent", told[0].State)
	require.Contains(t, told[0].Next, "it rejoins them as soon as its log has room", "its directory is in use")

	var b bytes.Buffer
	require.NoError(t, printStatus(&b, st, false))
	require.NotContains(t, b.String(), "failed")
	require.Contains(t, b.String(), "store "+gone.ID[:8]+": absent since "+gone.AwaySince.Format(time.RFC3339)+" or longer")
	require.Contains(t, b.String(), "free on 1 device;")
	require.Contains(t, b.String(), "  "+dirs[0]+", "+dirs[1]+" share device ")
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
	statusOnce(t, srv, func(st admin.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	stop()
	srv, stop = startIdentity(t, quiet(), identity.Config{Dirs: dirs, FS: deadDevice{dir: dirs[2]}})
	defer stop()
	st := statusOnce(t, srv, func(st admin.Status) bool { return len(st.Stores) == 3 && st.Stores[2].Next != "" })
	require.Equal(t, "failed", st.Stores[2].State)
	require.Contains(t, st.Stores[2].Next, "repair or remount its disk and restart with "+dirs[2])
}

// If the server's user could not read the files of a store, the advice was to repair the disk.
func TestAStoreOfAnotherUserNeedsItsOwnerFixed(t *testing.T) {
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	fs := vfs.NewFault(vfs.NewOS())
	fs.Fail(vfs.OpLock, func(op vfs.Op) bool { return strings.HasPrefix(op.Name, filepath.Join(dirs[1], storeFolder)) }, 0, true, syscall.EACCES)
	srv, stop := startOn(t, quiet(), identity.Config{Dirs: dirs}, fs)
	defer stop()
	st := statusOnce(t, srv, func(st admin.Status) bool { return len(st.Stores) == 3 && st.Stores[1].Next != "" })
	require.Contains(t, st.Stores[1].Next, "give "+dirs[1]+" and all files in it to the server's user with chown -R, and restart")
	require.NotContains(t, st.Stores[1].Next, "repair")
}

// A store with damaged rows needs no new directory. Its master goes on, because its log
// is intact.
func TestDamagedIndexNeedsNoNewDirectory(t *testing.T) {
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	fs := vfs.NewFault(vfs.NewOS())
	srv, stop := startOn(t, quiet(), identity.Config{Dirs: dirs}, fs)
	defer stop()
	statusOnce(t, srv, func(st admin.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	inStore := func(op vfs.Op) bool { return strings.HasPrefix(op.Name, filepath.Join(dirs[2], storeFolder)) }
	fs.Fail(vfs.OpWrite, inStore, 0, true, pebble.ErrCorruption)
	require.NoError(t, srv.Masters.SetFactor(t.Context(), 2)) // the stores write the new configurations
	st := statusOnce(t, srv, func(st admin.Status) bool { return st.Stores[2].State == "failed" && st.Below == 0 })
	require.Contains(t, st.Stores[2].Next, "its index is damaged; the server rebuilds it from the store's log; if the store stays away, read the server's log, and restart")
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
	statusOnce(t, srv, func(st admin.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	stop()
	require.NoError(t, os.Rename(dirs[2], filepath.Join(root, "lost")))
	fs := vfs.NewFault(vfs.NewOS())
	damage := &store.Error{Kind: store.ErrDamaged, Op: "replay", Detail: "invalid batch\n<corruption detail carrier>"}
	fs.Fail(vfs.OpLock, func(op vfs.Op) bool { return strings.HasPrefix(op.Name, filepath.Join(dirs[0], storeFolder)) }, 0, true, damage)

	srv, stop = startOn(t, quiet(), identity.Config{Dirs: dirs[:2]}, fs)
	st := statusOnce(t, srv, func(st admin.Status) bool {
		return st.Leader != "" && st.Chains > 0 && st.Unwritable == st.Chains && st.Stores[1].Serves() && st.Stores[0].Next != "" && st.Stores[2].Next != ""
	})
	require.NotContains(t, st.Stores[0].Reason, "\n", "status has one line for it")
	require.Contains(t, st.Stores[0].Next, "do not empty or replace its directory yet: a start needs 2 of the 3 recorded masters")
	require.Contains(t, st.Stores[1].Next, "it has the only working copy")
	require.Contains(t, st.Stores[2].Next, "if it is lost for good, "+replaceCommand(st.Stores[2].ID))
	stop()

	require.NoError(t, os.Mkdir(dirs[2], 0o700))
	srv, stop = startOn(t, quiet(), identity.Config{Dirs: dirs}, fs)
	defer stop()
	st = statusOnce(t, srv, func(st admin.Status) bool { return st.VotersReady == 3 && st.Unwritable == 0 })
	require.Contains(t, st.Stores[0].Next, "move everything in "+dirs[0]+" to another disk")
}

// The advice depends on why and for how long a store is absent, and on the other copies of its
// chains. It never tells the operator to empty a directory that is needed.
func TestAdviceForAbsentStores(t *testing.T) {
	now := time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)
	const (
		noLonger  = "any of its replicas that are still missing are rebuilt on other stores where possible; "
		notMissed = "every chain has all its copies without it; "
		asItWas   = "to bring it back, start with /d2 as it was; "
		repair    = "to bring it back, repair or remount its disk and restart with /d2 as it is; "
		isFull    = "its chains lack a copy until it is back or another store takes them: there are too few other stores that have room and are not drained, " +
			"and a drained one gets copies only as a last resort; "
		command = "run `catena store replace 00000000 DIR` with an empty directory on another disk"
		replace = "if it is lost for good, put an empty directory in its place: it is filled from the other stores, without a restart; or " + command
		never   = "do not empty or replace its directory"
	)
	minute, hour := master.Away{For: time.Minute, WaitLeft: 9 * time.Minute}, master.Away{For: time.Hour}
	broken := master.Away{Broken: true, For: time.Hour}
	for name, tt := range map[string]struct {
		away master.Away
		c    absence
		want string
	}{
		"waited for": {minute, absence{}, "its chains run with one copy fewer and wait for it until 2026-11-25T12:09:00Z" + afterWait + "; " + asItWas + replace},
		"not mounted": {hour, absence{unmounted: true}, noLonger + "to bring it back, mount its disk and restart with /d2; " +
			"if it is lost for good, mount an empty disk in its place, and create the empty directory /d2 if it is missing: " + filledAtOnce},
		"failed at the start":                           {minute, absence{dead: true}, "its disk may still have all its data, so its chains wait until 2026-11-25T12:09:00Z for a restart that can use it" + afterWait + "; " + repair + replace},
		"waited for, and no other could take its place": {minute, absence{tooFewStores: true}, isFull + asItWas + replace},
		"read-only": {hour, absence{readOnly: true}, noLonger + "to bring it back, make /d2 writable and restart; if its files belong to another user, give them to the server's user with chown -R; " +
			"if it is read-only, the kernel may have found errors: check dmesg and the disk before you remount it read-write; " + replace},
		"its old store is there, and needed": {hour, absence{found: chain.StoreID{0xab}, stuck: "20 chains take no writes"}, "20 chains take no writes; " +
			"to bring it back, start with its own directory: /d2 has store ab000000; keep the contents of /d2 until catena_master_chains_below_factor is 0"},
		"its old store is there, and nobody could take its place": {hour, absence{found: chain.StoreID{0xab}, tooFewStores: true}, isFull +
			"to bring it back, start with its own directory: /d2 has store ab000000; keep the contents of /d2 until catena_master_chains_below_factor is 0; " +
			"if its own directory is lost for good, " + command},
		"its old disk is mounted over it": {hour, absence{found: chain.StoreID{0xab}, hidden: true, tooFewStores: true}, isFull +
			"to bring it back, stop the server, unmount the disk at /d2, and restart; keep the contents of that disk until catena_master_chains_below_factor is 0; " +
			"after that, you can empty it, copy the store to it, and mount it again"},
		"a live store is mounted over it": {hour, absence{found: chain.StoreID{0xab}, foundLive: true, hidden: true, tooFewStores: true}, isFull +
			"to bring it back, stop the server, unmount the disk at /d2, and restart; store ab000000 at /d2 is in use: do not empty it, " +
			"and if you mount it elsewhere, start with that path too; " +
			"if the absent store is lost for good, " + command},
		"an empty disk is mounted over it": {hour, absence{hidden: true}, noLonger +
			"to bring it back, stop the server, unmount the disk at /d2, and restart; " +
			"if its data is lost for good, run `catena store replace 00000000 /d2 --ignore-mounts`: the mounted disk is filled from the other stores"},
		"an empty disk is mounted over the only copy": {hour, absence{hidden: true, onlyCopy: 3}, "it may have the only copy of 3 chains, which are down without it; " +
			"to bring it back, stop the server, unmount the disk at /d2, and restart; " + never + "; if it is lost for good, the list of chains says whether `catena force` can start them from other replicas, or which data is lost"},
		"its directory has another store, and it is not needed": {hour, absence{found: chain.StoreID{0xab}, complete: true}, notMissed +
			"to bring it back, start with its own directory: /d2 has store ab000000; if it is lost for good, " + command},
		"of another user": {broken, absence{used: true, denied: true}, noLonger +
			"to bring it back, give /d2 and all files in it to the server's user with chown -R, and restart"},
		"no longer":                 {hour, absence{}, noLonger + asItWas + replace},
		"not missed":                {hour, absence{complete: true}, notMissed + asItWas + replace},
		"no room":                   {hour, absence{complete: true, used: true}, notMissed + "it rejoins them as soon as its log has room; if that takes minutes, restart the server"},
		"no room because of others": {hour, absence{complete: true, used: true, otherFiles: "other files"}, notMissed + "other files; it rejoins them as soon as its log has room; if that takes minutes, restart the server"},
		"ended for room":            {hour, absence{complete: true, used: true, starved: true}, notMissed + "to bring it back, free space on its disk and restart; the server does not check that disk again, so check its free space with `df`"},
		"broken":                    {broken, absence{used: true}, noLonger + repair + replace},
		"broken, nearly full":       {broken, absence{used: true, full: true}, noLonger + repair + replace},
		"damaged": {broken, absence{used: true, damaged: true}, noLonger + "its data is damaged; the server repairs it once all its chains go on without it; if they cannot, see `catena store rebuild --help`; " +
			"if the repair fails, " + "move everything in /d2 to another disk, so that it is empty: " + filledAtOnce},
		"damaged index, full disk": {broken, absence{used: true, damaged: true, rebuilt: true, full: true}, noLonger + "its index is damaged; " +
			"to bring it back, free enough space on its disk for a second copy of the index, and restart the server: it rebuilds the index from the store's log"},
		"the only copy": {broken, absence{onlyCopy: 3, whyKeep: "x"}, "it may have the only copy of 3 chains, which are down without it; " + repair + never +
			"; if it is lost for good, " + seeChains},
		// Status used to forbid the replacement that ends the outage.
		"a forced start gave up writes": {hour, absence{complete: true, givenUpWrites: 2}, "it may have the only copies of writes that `catena force` gave up in 2 chains, " +
			"and the server removes them when it is back: first copy its directory to another disk; " + notMissed + asItWas + replace},
		"nobody writes": {broken, absence{stuck: "all is down"}, "all is down; " + repair + replace},
		"nobody leads":  {broken, absence{leaderless: true, whyKeep: "wait"}, "its chains get no new copies: the masters have no leader until most of them are back; " + repair + never + " yet: wait"},
		"hung": {broken, absence{used: true, hung: true}, noLonger +
			"to bring it back, restart the server with /d2 as it is when its disk responds again; " +
			"the server no longer tests that, but `touch -a /d2 && sync /d2` returns once it does; if it does not, or the disk hangs again, repair or replace the disk; " + replace},
		"others have damage": {hour, absence{damagedElsewhere: true}, noLonger + asItWas +
			"keep its directory unless its disk is lost for good: it may have the only intact copies of data that is damaged on other stores; " + replace},
		"a master is lost": {broken, absence{whyKeep: "no majority"}, noLonger + repair + never + " yet: no majority"},
	} {
		a := admin.Store{Path: "/d2"}
		tt.c.now = now
		describeAbsence(&a, tt.away, tt.c)
		require.Equal(t, tt.want, a.Next, name)
		require.Equal(t, tt.away.WaitLeft > 0, !a.WaitedUntil.IsZero(), name)
		require.Equal(t, now.Add(-tt.away.For), a.AwaySince, name)
	}
}

// Status used to show the number of damaged chunks without advice.
func TestAdviceForDamagedChunks(t *testing.T) {
	root := t.TempDir()
	srv, stop := startStores(t, quiet(), filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3"))
	defer stop()
	statusOnce(t, srv, func(st admin.Status) bool {
		return !slices.ContainsFunc(st.Stores, func(s admin.Store) bool { return !s.Alive })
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
		require.Contains(t, s.Next, "objects with these chunks may be unreadable: if the log names a missing segment, put that file back; "+
			"bring back every absent store; if disks were replaced, use them again: start once "+
			"with the directory of each and --replaced-store DIR; or download the objects that the log names", "reads combine intact blocks of several copies")
	}
}

// A full store has no room for intact copies of its damaged chunks. Status concluded that no other
// store has one, and advised against replacing the directory.
func TestAdviceForDamagedChunksOnAFullStore(t *testing.T) {
	root := t.TempDir()
	srv, stop := startStores(t, quiet(), filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3"))
	defer stop()
	statusOnce(t, srv, func(st admin.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	st := srv.Masters.Status()
	m := diskSpace{space: srv.Node.Stats(t.Context())}
	m.space[st.Stores[1].ID] = store.Stats{Damaged: 2}
	told := srv.storesWith(&st, m)[1]
	const full = "2 of its chunks are damaged, and cannot be repaired while it is full; other stores may have intact copies; make room on its disk"
	require.Equal(t, full+", or "+replaceCommand(told.ID)+", or stop the server, mount an empty disk at "+told.Path+", and start: it is filled from the others", told.Next)
	st.BelowFactor = 4
	require.Equal(t, full+"; do not empty or replace its directory yet: wait until all chains have all their copies, which 4 of them lack", srv.storesWith(&st, m)[1].Next)
}

// With two of three directories lost, status used to advise replacing both with empty ones. No
// start is possible then.
func TestNoAdviceToReplaceANeededMaster(t *testing.T) {
	id := func(n byte) chain.StoreID { return chain.StoreID{n} }
	recorded := []chain.StoreID{id(1), id(2), id(3)}
	now := func(roles ...string) (out []master.VoterStatus) {
		for i, r := range roles {
			out = append(out, master.VoterStatus{Store: id(byte(i + 1)), Role: r})
		}
		return out
	}
	require.Empty(t, votersWithout(id(3), recorded, now("leader", "follower", "dead")))
	require.Empty(t, votersWithout(id(4), recorded, now("leader", "follower", "dead", "spare")))
	require.Equal(t, "a start needs 2 of the 3 recorded masters, and 1 would be left; first bring back another lost directory",
		votersWithout(id(3), recorded, now("follower", "dead", "dead")))
	require.Equal(t, "a start needs 2 of the 2 recorded masters, and 1 would be left; if its disk is failing, stop the server and clone it to a new one",
		votersWithout(id(2), recorded[:2], now("follower", "dead")), "with two, both are needed, and no other one is lost")
	require.NotEmpty(t, votersWithout(id(3), recorded, now("leader", "dead", "follower")), "its own vote does not count")
}

// A damaged log of a master had no advice. Its directory can be replaced only while all other copies
// and a majority of the other masters are there.
func TestAdviceForADamagedMaster(t *testing.T) {
	id := func(n byte) chain.StoreID { return chain.StoreID{n} }
	recorded := []chain.StoreID{id(1), id(2), id(3)}
	const damaged = "the log of its master is damaged, and the running server cannot repair it; "
	const wait = damaged + "do not empty or replace its directory yet: "
	for name, tt := range map[string]struct {
		change func(*master.Status, []admin.Store)
		want   string
	}{
		"all is complete": {func(*master.Status, []admin.Store) {}, damaged + replaceCommand(recorded[2].String()) + ", or stop the server, move everything in /d3 elsewhere, and start with the empty directory: " +
			"store and master are filled from the others; keep the old files until catena_master_chains_below_factor is 0"},
		"chains lack copies": {func(st *master.Status, _ []admin.Store) { st.BelowFactor = 4 }, wait + "wait until all chains have all their copies, which 4 of them lack"},
		// Regression: the advice was to wait for copies that nothing created.
		"the factor is 1": {
			func(st *master.Status, _ []admin.Store) { st.Factor, st.Stores[2].OnlyCopy = 1, 5 },
			wait + "it has the only copy of 5 chains; first run `catena factor 2`, and wait until they have another",
		},
		"it has the only copies": {func(st *master.Status, _ []admin.Store) { st.Stores[2].OnlyCopy = 5 }, wait + "wait until 5 of its chains have complete copies on other stores"},
		"another master is lost": {func(st *master.Status, _ []admin.Store) { st.Voters[1].Role, st.VotersReady = "dead", 0 },
			wait + "a start needs 2 of the 3 recorded masters, and 1 would be left; first bring back another lost directory"},
		"another store has damage": {func(_ *master.Status, s []admin.Store) { s[0].Space.Damaged = 1 }, wait + "wait until the other stores are known to have no damaged chunks"},
		"it waits for a reset": {func(st *master.Status, _ []admin.Store) { st.Voters[2].ResetRequest = 1 },
			"the log of its master is damaged; the other masters refill it once they have a leader; keep its directory, and check its disk"},
		"only stopped": {func(st *master.Status, _ []admin.Store) { st.Voters[2].Damaged = false }, "its master has stopped, and comes back at a restart"},
		"its files belong to another user": {func(st *master.Status, _ []admin.Store) { st.Voters[2].Damaged, st.Voters[2].Denied = false, true },
			"its master may not open its files; give /d3 and all files in it to the server's user with chown -R, and restart"},
		"the store is lost as well":                 {func(st *master.Status, _ []admin.Store) { st.Stores[2].Alive = false }, ""},
		"only stopped, and another directory votes": {func(st *master.Status, _ []admin.Store) { st.Voters[2].Damaged, st.VotersReady = false, 3 }, ""},
		// With four directories, status used to advise nothing.
		"another directory votes": {func(st *master.Status, _ []admin.Store) { st.VotersReady = 3 }, damaged + "another directory has taken its place, so this is not urgent; " +
			replaceCommand(recorded[2].String()) + ", or stop the server, move everything in /d3 elsewhere, and start with the empty directory: " +
			"store and master are filled from the others; keep the old files until catena_master_chains_below_factor is 0"},
	} {
		st := master.Status{Leader: recorded[0], VotersWanted: 3, VotersReady: 2}
		var stores []admin.Store
		for n, role := range []string{"leader", "follower", "dead"} {
			s := master.StoreStatus{Alive: true}
			s.ID = recorded[n]
			st.Stores = append(st.Stores, s)
			st.Voters = append(st.Voters, master.VoterStatus{Store: s.ID, Role: role, Damaged: role == "dead"})
			stores = append(stores, admin.Store{ID: s.ID.String(), Path: fmt.Sprintf("/d%d", n+1), Alive: true, Space: &admin.Space{}})
		}
		tt.change(&st, stores)
		plan := planReplacements(stores, &st, recorded)
		require.Equal(t, tt.want, masterAdvice(plan, 2), name)
		require.Empty(t, masterAdvice(plan, 0), name)
	}
}

// damageMaster damages the log of the master in a directory.
func damageMaster(t *testing.T, dir string) {
	t.Helper()
	logs, err := filepath.Glob(filepath.Join(dir, raftFolder, "log-*"))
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
	complete := func(st admin.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 }
	srv, stop := startStores(t, quiet(), dirs...)
	statusOnce(t, srv, complete)
	stop()
	damageMaster(t, dirs[2])
	srv, stop = startStores(t, quiet(), dirs...)
	defer stop()
	statusOnce(t, srv, complete)
}

// The advice for a full disk tells what fails, how much space is freed by when, and what to do.
func TestAdviceForFullStores(t *testing.T) {
	until := time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)
	sp := &admin.Space{Used: 800 << 20, Kept: 128 << 20, Total: 1000 << 20, Device: "7:1"}
	s := admin.Store{ID: "0123456789", State: "live", Alive: true, Full: true, Replicas: 45, Space: sp}
	advice := func(free int64, r *admin.Releasing) string {
		return fullAdvice(&s, fullnessOf([]admin.Store{s}, sp, free, r))
	}
	const refuses = "its 45 chains refuse new objects with 507 (small ones may still fit)"
	const goOn = refuses + ", reads and deletes still work; "
	const toDo = "to free space, delete objects, abort unfinished multipart uploads, add a directory, or lower the factor; "
	const later = "the space of deleted objects is freed within seconds, or within a minute if they are still being read; " +
		"objects of up to 64KiB free space once about an eighth of them is deleted; " +
		"uploads that failed during an outage can keep their space for about 30 hours, or until the next restart"
	require.Equal(t, goOn+toDo+later, advice(0, nil))
	sp.Releasing = 300 << 20
	require.Equal(t, goOn+toDo+"deleted objects free up to 300.0MiB by 2026-11-25T12:00:00Z; "+
		"that does not include deleted and overwritten objects of up to 64KiB, so read the status again after a minute", advice(-290<<20, &admin.Releasing{Until: until}))
	require.Equal(t, goOn+"enough objects are probably deleted: up to 300.0MiB will be free by 2026-11-25T12:00:00Z; "+
		"objects made with CopyObject share data and may free less, so read the status again then", advice(-200<<20, &admin.Releasing{Until: until}))
	sp.Used, sp.Releasing = 300<<20, 0
	require.Equal(t, goOn+"other files take 572.0MiB of its disk: move them elsewhere, except for directories of Catena; "+toDo+later, advice(0, nil))
	sp.Used = 800 << 20
	require.Equal(t, goOn+"uploads in progress take 700.0MiB for each copy, and the server ends the largest while a disk is full: "+
		"read the status again before you delete objects; "+toDo+later, fullAdvice(&s, fullness{inflight: 700 << 20}))

	s.Next = "its chains; to make room"
	sp.Used, sp.Kept = 300<<20, 0
	require.Equal(t, refuses+", and its disk has almost no space left, so deletes, the masters, and after a restart also reads may stop: free some at once; "+
		"other files take 700.0MiB of its disk: move them elsewhere, except for directories of Catena", advice(-100<<20, nil))
	sp.Kept, sp.LogWaits = 128<<20, true
	require.Contains(t, advice(-100<<20, nil), "after a restart also reads may stop", "its log has no room, although others would")
	sp.Kept, sp.LogWaits = 0, false

	other := s
	other.ID = "abcdef0123"
	st := admin.Status{Leader: s.ID, Stores: []admin.Store{s, other}, Chains: 45, Full: 45, Space: admin.TotalSpace{Free: 2358 << 20, Devices: 3}}
	var b bytes.Buffer
	require.NoError(t, printStatus(&b, st, false))
	for _, want := range []string{"  store 01234567, abcdef01: full\n    its chains\n    to make room\n", "2.3GiB free on 3 devices; 45 of 45 chains cannot use it while a store is full\n",
		"full 45\n", "plan: nothing to change; see the advice about the full stores\n", "1000.0MiB"} {
		require.Contains(t, b.String(), want)
	}
	b.Reset()
	require.NoError(t, printStatus(&b, admin.Status{Leader: s.ID, PlanNotes: []string{"store 01234567 gets no more replicas"}}, false))
	require.Contains(t, b.String(), "plan: nothing to change\n  store 01234567 gets no more replicas\n")
	b.Reset()
	require.NoError(t, printStatus(&b, admin.Status{Leader: s.ID, Trouble: []admin.Chain{{Syncing: make([]admin.Replica, 1)}}}, false))
	require.Contains(t, b.String(), "plan: waiting for the copies in progress\n")
}

// A slow disk was named nowhere. It can be replaced while it still works, unless its data is needed or
// other stores are on it.
func TestStatusOfSlowStores(t *testing.T) {
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	srv, stop := startStores(t, quiet(), dirs...)
	defer stop()
	statusOnce(t, srv, func(st admin.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	st := srv.Masters.Status()
	slow := st.Stores[1]
	srv.dirs.forgetDevices() // as if each directory were on its own disk
	m := diskSpace{space: srv.Node.Stats(t.Context()), slow: map[chain.StoreID]time.Duration{slow.ID: time.Hour}}
	told := srv.storesWith(&st, m)
	require.Empty(t, told[0].Next)
	require.WithinDuration(t, time.Now().Add(-time.Hour), told[1].SlowSince, 5*time.Minute)
	effect := fmt.Sprintf("its disk is slow, so all writes to its %d chains are slow; ", slow.Replicas)
	const check = "look for errors with dmesg and smartctl, and for other programs that use the disk; "
	replace := "if it is failing, " + replaceCommand(told[1].ID) + ", or stop the server, mount an empty disk at " + told[1].Path + ", and start: it is filled from the others; keep the old disk for a while"
	require.Equal(t, effect+check+replace, told[1].Next)
	var b bytes.Buffer
	require.NoError(t, printStatus(&b, admin.Status{Stores: told}, false))
	require.Contains(t, b.String(), "store "+told[1].ID[:8]+": slow\n    its disk is slow")

	st.BelowFactor = 4
	require.Equal(t, effect+check+"do not replace it yet: wait until all chains have all their copies, which 4 of them lack", srv.storesWith(&st, m)[1].Next)
	srv.dirs.setDevice(slow.ID, device{number: "8:1"})
	srv.dirs.setDevice(st.Stores[2].ID, device{number: "8:1"})
	require.Equal(t, effect+check+"if it is failing, stop the server and clone it to a new disk: other stores are on it too", srv.storesWith(&st, m)[1].Next)
	st.Stores[1].Alive = false
	told = srv.storesWith(&st, m)
	require.Zero(t, told[1].SlowSince, "it has failed, and its advice says so")
	require.NotContains(t, told[1].Next, "slow")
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
	srv, stop := startOn(t, quiet(), identity.Config{Dirs: dirs}, fs)
	defer stop()
	defer close(release)
	statusOnce(t, srv, func(st admin.Status) bool {
		return !slices.ContainsFunc(st.Stores, func(s admin.Store) bool { return s.Space == nil })
	})
	hangs.Store(true)
	statusOnce(t, srv, func(st admin.Status) bool {
		return !slices.ContainsFunc(st.Stores, func(s admin.Store) bool { return (s.Space == nil) != (s.Path == dirs[1]) })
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
	require.Contains(t, told[0].Next, "other files take 1017.0MiB of its disk: move them elsewhere, except for directories of Catena; it rejoins them as soon as its log has room")
}

// The replaced store was below the mount point of its replacement, so there was no old disk to mount.
func TestReplacedStoreBelowADiskIsMovedFirst(t *testing.T) {
	require.Contains(t, replacedAdvice(3, 0, false, ""), "stop the server, mount its old disk at a path of its own, and start once with --replaced-store DIR")
	require.Contains(t, replacedAdvice(3, 0, false, "/d4"), "stop the server, unmount the disk at /d4, move the directory below it to a path of its own, "+
		"mount the disk again, and start once with --replaced-store DIR")
}

// Status went on saying that a disk is not mounted after it had been mounted.
func TestReasonOfAnUnmountedDiskNamesItsTime(t *testing.T) {
	l := identity.Lost{Reason: "its file system is not mounted at /d2", State: identity.Unmounted}
	require.Equal(t, "its file system is not mounted at /d2 (when the server started)", missingReason(l))
}

// A store counts as full for 10 seconds after it has room again. Meanwhile status used to advise
// deleting more objects.
func TestNoAdviceToDeleteMoreThanNecessary(t *testing.T) {
	s := admin.Store{Space: &admin.Space{Free: 300 << 20, Kept: 128 << 20, Total: 1000 << 20}}
	require.Contains(t, fullAdvice(&s, fullness{}), "it has room again")
	s.Space.Free = 1 << 20
	require.Contains(t, fullAdvice(&s, fullness{}), "delete objects")
}

// After a directory was added to full ones, status advised adding a directory again, although no replica could move.
func TestNoAdviceToAddADirectoryThatDoesNotHelp(t *testing.T) {
	s := admin.Store{Space: &admin.Space{Kept: 128 << 20, Total: 1000 << 20}}
	require.Contains(t, fullAdvice(&s, fullness{}), "add a directory")
	stuck := fullAdvice(&s, fullness{stuck: true})
	require.NotContains(t, stuck, "add a directory")
	require.Contains(t, stuck, "or stop the server and copy its directory to a larger disk")
}

// Regression: while a store counted as full although it had room again, status also demanded action, and
// denied that chains could use the space.
func TestStatusDoesNotContradictTheAdviceForFullStores(t *testing.T) {
	s := admin.Store{ID: "0123456789", State: "live", Alive: true, Full: true, Replicas: 45, Space: &admin.Space{Free: 300 << 20, Kept: 128 << 20, Total: 1000 << 20}}
	s.Next = fullAdvice(&s, fullness{})
	st := admin.Status{Leader: s.ID, Stores: []admin.Store{s}, Chains: 45, Full: 45, Space: admin.TotalSpace{Free: 300 << 20, Devices: 1}}
	var b bytes.Buffer
	require.NoError(t, printStatus(&b, st, false))
	require.Contains(t, b.String(), "it accepts new objects")
	require.NotContains(t, b.String(), "need your action")
	require.NotContains(t, b.String(), "cannot use it")
}

func TestAdviceForAFullStoreWithoutChains(t *testing.T) {
	s := admin.Store{Full: true, Space: &admin.Space{Kept: 128 << 20, Total: 1000 << 20}}
	advice := fullAdvice(&s, fullnessOf([]admin.Store{s}, s.Space, 0, nil))
	require.True(t, strings.HasPrefix(advice, "it has no chains, and gets none until it has room; "), advice)
}

// For a disk without free inodes, status used to advise nothing. More free space does not help.
func TestAdviceForMissingInodes(t *testing.T) {
	s := admin.Store{Replicas: 45, Space: &admin.Space{Kept: 3 << 30, Total: 4 << 30}}
	require.Equal(t, "its 45 chains refuse new objects with 507 (small ones may still fit), because its file system has too few free inodes, and deletes may stop soon: "+
		"delete other files on its disk, or move them elsewhere; `df -i` counts inodes", fullAdvice(&s, fullness{lacksInodes: true}))
}

// Status used to recommend a command that the server refused, because a quarantined copy may be the
// last one while a chain lacks a member.
func TestAdviceToDropTheQuarantineOnlyIfAccepted(t *testing.T) {
	s := admin.Store{ID: "0123456789", Space: &admin.Space{Kept: 128 << 20, Total: 1000 << 20, Quarantined: 2, QuarantinedBytes: 300 << 20}}
	require.Contains(t, fullAdvice(&s, fullness{}), "quarantined copies take up to 300.0MiB: those of deleted objects are being removed, and the others when all chains have all their copies")
	require.Contains(t, fullAdvice(&s, fullness{complete: true}), "quarantined copies take up to 300.0MiB: `catena quarantine drop --store 0123456789` frees it now")
}

// With two of three disks lost, status used to report only that writes are refused. Tablets
// with too few copies serve no reads either, and the remaining store has the only copy.
func TestStatusOfChainsWithTooFewCopies(t *testing.T) {
	below := func(k chain.Kind, unwritable bool) (c master.ChainStatus) {
		c.Config.Kind, c.Unwritable = k, unwritable
		return c
	}
	st := master.Status{Tablets: 2, Below: []master.ChainStatus{below(chain.KindData, true), below(chain.KindIndex, false)}}
	require.Empty(t, stuckChains(&st))
	st.Unwritable = 30
	require.Equal(t, "30 chains accept no writes: they cannot continue without their lost stores while the masters have no leader", stuckChains(&st))
	st.Leader = chain.StoreID{1}
	st.Unwritable, st.Below = 45, append(st.Below, below(chain.KindIndex, true))
	require.Equal(t, "reads and writes of the objects in 1 of 2 tablets are down: 45 chains have too few working copies "+
		"until enough lost stores are back or other stores have copied them", stuckChains(&st))
	const only = "it has the only working copy of 45 chains: do not touch its disk or its directory until other stores have them too (copies that were on a failing store, or are damaged, do not count)"
	require.Equal(t, only, lastCopyAdvice(&master.StoreStatus{OnlyCopy: 45}, 3, false))
}

// During a total outage, the first line about the masters said only that chains cannot change
// their members.
func TestStatusBeginsWithAnOutage(t *testing.T) {
	st := admin.Status{VotersWanted: 3, Chains: 45}
	var b bytes.Buffer
	require.NoError(t, printStatus(&b, st, false))
	require.Contains(t, b.String(), "masters: 0 of 3 voters ready, NO LEADER: chains cannot change their members until ")
	require.Contains(t, b.String(), "plan: nothing changes until the masters have a leader\n")
	b.Reset()
	st.Unwritable = 45
	require.NoError(t, printStatus(&b, st, false))
	require.Contains(t, b.String(), "masters: 0 of 3 voters ready, NO LEADER: 45 of 45 chains accept no writes until ")
	b.Reset()
	require.NoError(t, printStatus(&b, admin.Status{Cluster: "c1", VotersWanted: 3}, false)) // there never was a leader
	require.Contains(t, b.String(), "cluster c1, no map yet\ndata: the copies cannot be counted until the masters have a leader\n"+
		"masters: 0 of 3 voters ready, NO LEADER: nothing can be read or written until ")
	require.Equal(t, "nothing can be read or written until the masters have a leader", stuckChains(&master.Status{}))
}

// Regression: a restore left one voter, which could start alone. Status said that the server could not start again.
func TestStatusComparesTheMastersWithTheRecordedVoters(t *testing.T) {
	srv, stop := startStores(t, quiet(), t.TempDir())
	defer stop()
	st := statusOnce(t, srv, knowsChains)
	st.VotersWanted = 3
	var b bytes.Buffer
	require.NoError(t, printStatus(&b, st, false))
	require.NotContains(t, b.String(), "CANNOT START AGAIN")
}

// Regression: two masters had lost their logs. Everything could still be read, and status advised a restart for another disk.
func TestStatusWarnsOfAStartThatWouldFail(t *testing.T) {
	for roles, want := range map[[3]string]bool{{"dead", "dead", "candidate"}: true, {"dead", "follower", "candidate"}: false} {
		st := admin.Status{VotersWanted: 3, Chains: 45}
		for i, role := range roles {
			st.Masters = append(st.Masters, admin.Master{Store: chain.StoreID{byte(i)}.String(), Role: role})
		}
		var b bytes.Buffer
		require.NoError(t, printStatus(&b, st, false))
		require.Equal(t, want, strings.Contains(b.String(), "THE SERVER CANNOT START AGAIN"), "%s", &b)
		require.Equal(t, want, strings.Contains(b.String(), "copy the objects that can still be read"))
		b.Reset()
		st.Unwritable = st.Chains
		require.NoError(t, printStatus(&b, st, false))
		require.NotContains(t, b.String(), "copy the objects", "none can be read")
		require.Equal(t, want, strings.Contains(b.String(), "run `catena backup FILE` before you stop it"), "only a running server can make one")
	}
}

// With two devices, one of them has most masters.
func TestStatusNamesTheDeviceWithMostMasters(t *testing.T) {
	for devices, want := range map[string]bool{"aab": true, "aaa": false, "abca": false} {
		st := admin.Status{VotersWanted: 3}
		for i, device := range devices {
			id := chain.StoreID{byte(i)}.String()
			st.Stores = append(st.Stores, admin.Store{ID: id, Space: &admin.Space{Device: fmt.Sprint(i), Disk: string(device)}})
			if i < 3 {
				st.Masters = append(st.Masters, admin.Master{Store: id, Role: "follower"})
			}
		}
		var b strings.Builder
		printSharedDevices(&b, st)
		require.Equal(t, want, strings.Contains(b.String(), "most masters are on it"), devices)
	}
}

// After a restart without a majority of the masters, status ended with "unwritable 0" although nothing could
// be read.
func TestStatusDoesNotCountUnknownChains(t *testing.T) {
	s := admin.Store{ID: "0123456789", State: "live", Alive: true}
	var b bytes.Buffer
	require.NoError(t, printStatus(&b, admin.Status{VotersWanted: 3, Stores: []admin.Store{s}}, false))
	require.Contains(t, b.String(), "\nchains: unknown until the masters have a leader\n")
	require.NotContains(t, b.String(), "unwritable")
	require.Regexp(t, `01234567 +live +\? `, b.String())
}

// While a disk hung, writes waited for seconds, and status showed all stores as live.
func TestStatusNamesADiskThatHangs(t *testing.T) {
	root := t.TempDir()
	srv, stop := startStores(t, quiet(), filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3"))
	defer stop()
	statusOnce(t, srv, func(st admin.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	st := srv.Masters.Status()
	m := diskSpace{
		space:   srv.Node.Stats(t.Context()),
		hanging: map[chain.StoreID]time.Duration{st.Stores[1].ID: 4 * time.Second},
		slow:    map[chain.StoreID]time.Duration{st.Stores[2].ID: time.Hour},
	}
	srv.dirs.forgetDevices() // as if each directory were on its own disk
	told := srv.storesWith(&st, m)
	require.Equal(t, hangAdvice(false), told[1].Next)
	require.Contains(t, told[2].Next, "do not replace it yet: wait until the disks of all other stores respond")
	var b bytes.Buffer
	require.NoError(t, printStatus(&b, admin.Status{Stores: told}, false))
	require.Contains(t, b.String(), "store "+told[1].ID[:8]+": not responding\n    its disk does not respond")

	m.awaited = true
	require.Contains(t, srv.storesWith(&st, m)[1].Next, "they continue by themselves when the disks respond")
}

// While a directory is inaccessible, status must say which one, and why.
func TestStatusNamesAnInaccessibleDirectory(t *testing.T) {
	root := t.TempDir()
	srv, stop := startStores(t, quiet(), filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3"))
	defer stop()
	statusOnce(t, srv, func(st admin.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	st := srv.Masters.Status()
	m := diskSpace{
		space:        srv.Node.Stats(t.Context()),
		inaccessible: map[chain.StoreID]error{st.Stores[1].ID: &os.PathError{Op: "stat", Path: "/d2/LOCK", Err: syscall.EACCES}},
	}
	told := srv.storesWith(&st, m)
	var b bytes.Buffer
	require.NoError(t, printStatus(&b, admin.Status{Stores: told}, false))
	require.Contains(t, b.String(), "store "+told[1].ID[:8]+": inaccessible\n    stat /d2/LOCK: permission denied\n    the server cannot use its directory")
	require.Contains(t, b.String(), "give it access again to "+filepath.Join(root, "d2"))
	require.Equal(t, 1, strings.Count(b.String(), ": inaccessible"))
}

// Without a majority of the masters, commands used to ask for a retry, which cannot help.
func TestCommandsAreRefusedWithoutAMajority(t *testing.T) {
	var refusal *admin.Refusal
	require.ErrorAs(t, operatorError(master.ErrNoMajority), &refusal)
	require.Contains(t, refusal.Reason, "the masters lack a majority, so nothing was changed")
	require.ErrorIs(t, operatorError(master.ErrNoLeader), admin.ErrUnavailable)
}

// Status used to list replaced stores forever, with their last errors.
func TestReplacedStoresAreShownWhileTheyMatter(t *testing.T) {
	id := func(n byte) chain.StoreID { return chain.StoreID{n} }
	st := admin.Status{Stores: []admin.Store{
		{ID: id(1).String(), State: "replaced", Reason: "burnt"},
		{ID: id(2).String(), State: "live", Alive: true, Replaces: id(1).String()},
	}}
	st.Trouble = []admin.Chain{{ID: 1, Syncing: []admin.Replica{{Store: id(2), Incarnation: 2}}}}
	var b bytes.Buffer
	require.NoError(t, printStatus(&b, st, false))
	require.Contains(t, b.String(), "  replaced  ")
	st.Trouble = nil
	st.Stores[0].OnlyCopy = 3
	b.Reset()
	require.NoError(t, printStatus(&b, st, false))
	require.Contains(t, b.String(), "  replaced  ", "it may have the last copies")
	st.Stores[0].OnlyCopy = 0
	b.Reset()
	require.NoError(t, printStatus(&b, st, false))
	require.NotContains(t, b.String(), "  replaced  ")
	require.Contains(t, b.String(), "1 replaced earlier, not shown")
	require.NotContains(t, b.String(), "--replaced-store")
	st.Trouble = []admin.Chain{{ID: 1, Down: true}}
	b.Reset()
	require.NoError(t, printStatus(&b, st, false))
	require.Contains(t, b.String(), "  replaced  ")
	require.Contains(t, b.String(), "--replaced-store")
}

// Only the log said that a directory was not used, so its disk seemed to be in use.
func TestStatusNamesUnusedDirectories(t *testing.T) {
	root := t.TempDir()
	d := func(name string) string { return filepath.Join(root, name) }
	start := func(names ...string) identity.Plan {
		dirs := make([]string, len(names))
		for i, name := range names {
			dirs[i] = d(name)
		}
		set, err := identity.Open(identity.Config{Dirs: dirs})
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
	require.NoError(t, printStatus(&b, admin.Status{Ignored: dirs}, false))
	require.Regexp(t, "directory "+d("m2")+" is not used: its store .* was replaced by store .*: keep it as it is until ", b.String())
	require.Contains(t, b.String(), "directory "+d("typo")+" is not used: the directory did not exist at the start\n")

	b.Reset()
	require.NoError(t, printStatus(&b, admin.Status{Ignored: []admin.IgnoredDir{{Path: "/d1", Reason: "old", Covered: true}}}, false))
	require.Contains(t, b.String(), "directory below the mount point of /d1 is not used: old\n")
}

// The masters' log marks any absent store as failed. Status does so only after an I/O error.
func TestOnlyAnIOErrorIsAFailure(t *testing.T) {
	for want, s := range map[string]master.StoreStatus{
		"absent": {Away: &master.Away{}},
		"failed": {Away: &master.Away{Broken: true}},
	} {
		s.State = chain.StoreFailed
		require.Equal(t, want, storeState(&s))
	}
	s := master.StoreStatus{}
	s.State, s.Broken = chain.StoreFailed, true
	require.Equal(t, "failed", storeState(&s), "the log remembers the failure before the store reports anything")
	s = master.StoreStatus{Away: &master.Away{Broken: true}}
	s.State = chain.StoreLive
	require.Equal(t, "failed", storeState(&s), "without a leader, the log is not updated")
}

// A cluster that had grown from one directory to three kept one copy of each object, and everything was
// said to be well. An operator who replaced a disk lost its objects.
func TestStatusWarnsOfSingleCopies(t *testing.T) {
	live := admin.Store{ID: "0123456789abcdef", State: "live"}
	const warning = "ONLY ONE COPY"
	for _, c := range []struct {
		factor int
		stores []admin.Store
		want   string
	}{
		{1, []admin.Store{live}, ""},
		{1, []admin.Store{live, {ID: live.ID, State: "failed"}}, ""},
		{1, []admin.Store{live, live}, "`catena factor 2`"},
		{1, []admin.Store{live, live, live, live}, "`catena factor 3`"},
		{2, []admin.Store{live, live, live}, ""},
	} {
		var b bytes.Buffer
		require.NoError(t, printStatus(&b, admin.Status{Factor: c.factor, Stores: c.stores}, false))
		require.Equal(t, c.want != "", strings.Contains(b.String(), warning), b.String())
		require.Contains(t, b.String(), c.want)
	}
}

// Regression: two directories met every condition for the removal of a disk, but the server does not start with one.
func TestStatusWarnsOfTwoVoters(t *testing.T) {
	for voters, warns := range map[int]bool{2: true, 3: false} {
		var b strings.Builder
		printMasters(&b, admin.Status{Leader: "a", VotersReady: voters, VotersWanted: voters})
		require.Equal(t, warns, strings.Contains(b.String(), "cannot start without either"), voters)
	}
}
