package master

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/master/raftlog"
	"catena/objectd/vfs"

	"github.com/stretchr/testify/require"
)

func TestAVoterThatWasAwayForAStartComesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		w.stop()
		away := w.disks[0]
		w.disks = w.disks[1:]
		w.start()
		w.srv.StoreMissing(away.id, "its mount is missing")
		w.waitFor("chains without the store", time.Second, func() bool { return len(w.members(1)) == 2 })
		require.Len(t, w.recorded, 3, "no other directory can take its place")
		w.stop()
		w.disks = append(w.disks, away)
		w.start()
		defer w.stop()
		w.waitFor("full", 30*time.Second, w.full)
		w.waitFor("it follows", 5*time.Second, func() bool {
			s := w.srv.newest()
			return w.srv.local.voters[away.id].fsm.version() == s.Version
		})
		c, _ := w.srv.Map().Config(1)
		require.Equal(t, chain.ReplicaID{Store: away.id, Incarnation: 1}, c.Tail(), "its rows are intact")
		w.check()
	})
}

func TestAVoterThatLostItsPlaceStaysASpare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 4)
		w.start()
		w.stop()
		away := w.disks[0]
		w.disks = w.disks[1:]
		w.start()
		w.srv.StoreMissing(away.id, "its mount is missing")
		w.waitFor("a voter on the fourth", 5*time.Second, func() bool { return slices.Contains(w.voted(), storeID(4)) && len(w.voted()) == 3 })
		w.stop()
		w.disks = append(w.disks, away)
		w.start()
		defer w.stop()
		w.waitFor("it is stopped", 5*time.Second, func() bool {
			return slices.ContainsFunc(w.srv.Status().Voters, func(v VoterStatus) bool { return v.Store == away.id && v.Role == "spare" })
		})
		// It can become a voter again, because it remembers its votes.
		w.fail(storeID(2))
		w.waitFor("it votes again", 10*time.Second, func() bool { return slices.Contains(w.voted(), away.id) && len(w.voted()) == 3 })
	})
}

func TestANewVoterIsFilledFromASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		for i := 0; w.srv.leader().raft.LastIndex() < enoughForSnapshots; i++ {
			require.NoError(t, w.srv.SetFactor(t.Context(), uint8(2+i%2)))
			w.waitFor("all chains follow", 20*time.Second, w.full)
		}
		time.Sleep(5 * time.Minute)
		first, err := w.srv.leader().log.FirstIndex()
		require.NoError(t, err)
		require.Greater(t, first, uint64(100), "the start of the log is only in snapshots")
		gone := w.disks[2].id
		w.stop()
		w.disks = w.disks[:2]
		d := w.addDisk(9)
		w.start()
		defer w.stop()
		w.srv.Offer(newStore(d.id), gone)
		w.waitFor("the new one votes", 30*time.Second, func() bool { return slices.Contains(w.voted(), d.id) })
		// Meanwhile the state keeps changing, because chains get their replicas back.
		w.waitFor("it has what the others have", 30*time.Second, func() bool {
			return w.full() && w.srv.newest().Version == w.srv.local.voters[d.id].fsm.version()
		})
	})
}

// deniedFS is a directory that belongs to another user.
type deniedFS struct{ raftlog.FS }

func (deniedFS) List() ([]string, error) { return nil, fs.ErrPermission }

// Status said that the voter comes back at a restart.
func TestAVoterThatMayNotOpenItsFilesSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		w.stop()
		cfg := w.config()
		cfg.Dirs[1].FS = deniedFS{cfg.Dirs[1].FS}
		srv, err := Start(cfg)
		require.NoError(t, err)
		defer srv.Close()
		v := srv.Status().Voters[1]
		require.Equal(t, "dead", v.Role)
		require.True(t, v.Denied)
		require.False(t, v.Damaged)
	})
}

func TestTheLogOfAnotherClusterIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		w.stop()
		w.cluster = chain.ClusterID{77}
		srv, err := Start(w.config())
		require.NoError(t, err)
		defer srv.Close()
		require.ErrorIs(t, srv.WaitReady(t.Context()), errForeign)
		require.Nil(t, srv.Map())
	})
}

func TestASlowSubscriberDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		var slow, fast atomic.Uint64
		release := make(chan struct{})
		defer w.srv.Subscribe(func(m *chain.Map) { slow.Store(m.Version); <-release })()
		cancel := w.srv.Subscribe(func(m *chain.Map) { fast.Store(m.Version) })
		for _, f := range []uint8{2, 3, 2} {
			require.NoError(t, w.srv.SetFactor(t.Context(), f))
			w.waitFor("full", 10*time.Second, w.full)
		}
		synctest.Wait()
		require.Equal(t, w.srv.Map().Version, fast.Load())
		require.Less(t, slow.Load(), fast.Load())
		close(release)
		synctest.Wait()
		require.Equal(t, w.srv.Map().Version, slow.Load(), "the newest, the others are left out")
		cancel()
		was := fast.Load()
		require.NoError(t, w.srv.SetFactor(t.Context(), 3))
		w.waitFor("full", 10*time.Second, w.full)
		require.Equal(t, was, fast.Load())
	})
}

func TestAFlappingStoreGetsNoJoinersAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		beat := func(ids ...int) {
			for _, n := range ids {
				w.srv.StoreAlive(storeID(n), StoreInfo{Incarnation: 1})
			}
		}
		for range 10 {
			beat(1, 2, 3)
			time.Sleep(time.Second)
		}
		require.Len(t, w.members(1), 3)
		w.srv.StoreMissing(storeID(3), "silent")
		for range 5 {
			beat(1, 2)
			time.Sleep(time.Second)
		}
		require.NotContains(t, w.members(1), storeID(3))
		require.Equal(t, chain.StoreFailed, w.srv.newest().Store(storeID(3)).State)
		require.False(t, w.srv.newest().Store(storeID(3)).Broken)
		for range 3 {
			beat(1, 2, 3)
			time.Sleep(time.Second)
		}
		require.Contains(t, w.members(1), storeID(3), "one loss is a reboot")
		w.srv.StoreMissing(storeID(3), "silent")
		time.Sleep(time.Second)
		// After another loss a store must be back for a while before it gets joiners.
		for i := range 15 {
			beat(1, 2, 3)
			if i == 8 {
				require.Len(t, w.members(1), 2)
			}
			time.Sleep(time.Second)
		}
		require.Contains(t, w.members(1), storeID(3))
	})
}

func TestAnUnreportedStoreIsAbsentAfterTheGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.lost[storeID(2)] = true
		w.start()
		defer w.stop()
		time.Sleep(9 * time.Second)
		require.Contains(t, w.members(1), storeID(2))
		time.Sleep(2 * time.Second)
		require.NotContains(t, w.members(1), storeID(2))
	})
}

// After a restart under load, the stores may open long after the leader was elected, and one after
// the other.
func TestStoresThatOpenSlowlyStayInTheirChains(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		before := w.srv.Map()
		w.stop()
		for _, d := range w.disks {
			w.lost[d.id] = true
		}
		w.start()
		defer w.stop()
		time.Sleep(time.Minute)
		for _, d := range w.disks {
			w.mu.Lock()
			delete(w.lost, d.id)
			w.mu.Unlock()
			w.srv.StoreAlive(d.id, StoreInfo{Incarnation: 1})
			time.Sleep(time.Second)
		}
		time.Sleep(time.Minute)
		require.Equal(t, before.Chains, w.srv.Map().Chains)
	})
}

func TestFullNeedsConfirmationByTheReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		w.waitFor("full", time.Second, w.full)
		w.srv.StoreAlive(storeID(1), StoreInfo{Incarnation: 1, Replicas: []ReplicaInfo{}})
		require.EqualValues(t, 45, w.metric("catena_master_chains_below_factor"))
		w.srv.StoreAlive(storeID(1), StoreInfo{Incarnation: 1, Replicas: []ReplicaInfo{{Chain: 1, Incarnation: 1, Epoch: chain.Epoch{N: 1}}}})
		require.EqualValues(t, 44, w.metric("catena_master_chains_below_factor"))
		w.srv.StoreAlive(storeID(1), StoreInfo{Incarnation: 1})
		require.EqualValues(t, 44, w.metric("catena_master_chains_below_factor"), "nil leaves the last list")
		w.fail(storeID(1))
		w.srv.StoreAlive(storeID(1), StoreInfo{Incarnation: 1})
		require.EqualValues(t, 45, w.metric("catena_master_chains_below_factor"), "a store that failed must return with a new incarnation")
	})
}

func TestAJoinerThatCopiesNothingIsNeverFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		w.stop()
		gone := w.disks[2].id
		w.disks = w.disks[:2]
		d := w.addDisk(9)
		w.stuck = true
		w.start()
		defer w.stop()
		w.srv.Offer(newStore(d.id), gone)
		time.Sleep(time.Minute)
		require.EqualValues(t, 45, w.metric("catena_master_chains_below_factor"))
		require.EqualValues(t, 8, w.metric("catena_master_chains_syncing"), "the number of joiners stays within the limit")
	})
}

// TestAcknowledgedCommandsSurviveAPowerCut cuts the power of all directories at random times, and
// checks that no acknowledged command is lost.
func TestAcknowledgedCommandsSurviveAPowerCut(t *testing.T) {
	for seed := range uint64(8) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3)
			factor := uint8(3)
			for round := range 4 {
				w.start()
				require.Contains(t, []uint8{factor, factor%3 + 1}, w.srv.newest().Factor)
				factor = w.srv.newest().Factor
				for range 3 {
					next := factor%3 + 1
					require.NoError(t, w.srv.SetFactor(t.Context(), next))
					factor = next
				}
				// One more command is running when the power is cut.
				ctx, cancel := context.WithCancel(t.Context())
				done := make(chan struct{})
				go func() {
					defer close(done)
					_ = w.srv.SetFactor(ctx, factor%3+1)
				}()
				time.Sleep(time.Duration(seed) * time.Millisecond)
				w.mu.Lock()
				seen := len(w.maps) // ignore what is published after the power cut
				w.mu.Unlock()
				cut := make([]*vfs.Mem, len(w.disks))
				for i, d := range w.disks {
					cut[i] = d.mem.CrashClone(int(seed*37)%101, seed*100+uint64(round))
				}
				<-done
				cancel()
				w.stop()
				synctest.Wait()
				w.maps = w.maps[:seen]
				for i, d := range w.disks {
					d.mem = cut[i]
				}
			}
			w.checkOneLine()
		})
	}
}

// checkOneLine checks that no epoch had two configurations, over all power cuts.
func (w *world) checkOneLine() {
	w.t.Helper()
	seen := map[string]chain.Config{}
	for _, m := range w.maps {
		for id, c := range m.Chains {
			k := fmt.Sprint(id, c.Epoch)
			if old, ok := seen[k]; ok {
				require.Equal(w.t, old, c, "an epoch names one configuration")
			}
			seen[k] = c
		}
	}
}

// TestTheStateDoesNotGoBackAfterFailover: followers apply entries later than the leader.
// Their older state must not be taken for the newest one.
func TestTheStateDoesNotGoBackAfterFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		before := w.srv.newest().Version
		w.srv.StoreFailed(w.srv.votersStatus().Leader, errDisk)
		require.GreaterOrEqual(t, w.srv.newest().Version, before)
		require.EqualValues(t, 45, w.metric("catena_master_chains_below_factor"))
	})
}

func TestAFailedStoreKillsItsVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		leader := w.srv.votersStatus().Leader
		// Only the store had the error. The voter's file can still be written.
		w.srv.StoreFailed(leader, errDisk)
		w.waitForOtherLeader(leader, time.Second)
		require.EqualValues(t, 2, w.metric("catena_master_voters"))
	})
}

// After one of three directories was lost, damage in the store of another one cost the majority.
func TestADamagedStoreKeepsItsVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		leader := w.srv.votersStatus().Leader
		w.srv.StoreDamaged(leader, errDisk)
		time.Sleep(time.Minute)
		require.Equal(t, leader, w.srv.votersStatus().Leader)
		require.EqualValues(t, 3, w.metric("catena_master_voters"))
		require.EqualValues(t, 45, w.metric("catena_master_chains_below_factor"))
	})
}

// After a store was damaged, an operator moved its files away while the server was running. The master beside it
// went on without files, and counted for the majority that the next start needs.
func TestAVoterWhoseFilesAreGoneDies(t *testing.T) {
	for name, take := range map[string]func(*disk) error{
		"no directory": func(d *disk) error { return d.mem.RemoveAll("raft") },
		"emptied, and full": func(d *disk) error {
			d.full.Store(true)
			return errors.Join(d.mem.RemoveAll("raft"), d.mem.MkdirAll("raft"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 3)
				w.start()
				defer w.stop()
				leader := w.srv.votersStatus().Leader
				w.srv.StoreDamaged(leader, errDisk)
				require.NoError(t, take(w.disk(leader)))
				w.waitForOtherLeader(leader, 5*time.Second)
				i := slices.IndexFunc(w.srv.Status().Voters, func(v VoterStatus) bool { return v.Store == leader })
				require.Equal(t, "dead", w.srv.Status().Voters[i].Role)
				require.Contains(t, w.srv.Status().Voters[i].Reason, "its files are gone")
				require.True(t, w.srv.Status().Voters[i].Damaged, "a restart does not bring it back")
				require.EqualValues(t, 2, w.metric("catena_master_voters"))
			})
		})
	}
}

// Regression: an operator who removed or truncated "old logs" lost the cluster at the next start.
func TestVotersRestoreTheirFiles(t *testing.T) {
	truncate := func(m *vfs.Mem, name string) error {
		f, err := m.OpenRW(name)
		if err != nil {
			return err
		}
		return errors.Join(f.Truncate(0), f.Close())
	}
	replace := func(m *vfs.Mem, name string) error {
		b, err := vfs.ReadFile(m, name, 1<<30)
		return errors.Join(err, vfs.WriteFile(m, "raft", strings.TrimPrefix(name, "raft/"), b))
	}
	checks := func(*world) { time.Sleep(5 * time.Second) }
	extend := func(w *world) {
		for _, v := range w.srv.local.live() {
			require.NoError(t, v.log.Set([]byte("large"), make([]byte, 200<<10)))
		}
	}
	for name, c := range map[string]struct {
		prefix string
		harm   func(m *vfs.Mem, name string) error
		then   func(*world)
	}{
		"log removed": {"log-", (*vfs.Mem).Remove, checks}, "log truncated": {"log-", truncate, checks}, "log replaced": {"log-", replace, checks},
		"snapshot removed": {"snap-", (*vfs.Mem).Remove, checks}, "snapshot truncated": {"snap-", truncate, checks},
		"removed just before the stop": {"log-", (*vfs.Mem).Remove, func(*world) {}},
		"truncated and extended":       {"log-", truncate, extend},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 3)
				w.start()
				w.snapshotWholeLogs()
				for _, d := range w.disks {
					names, err := d.mem.List("raft")
					require.NoError(t, err)
					i := slices.IndexFunc(names, func(n string) bool { return strings.HasPrefix(n, c.prefix) })
					require.NoError(t, c.harm(d.mem, "raft/"+names[i]))
				}
				c.then(w)
				require.NoError(t, w.srv.SetFactor(t.Context(), 2))
				w.stop()
				w.start()
				defer w.stop()
				require.EqualValues(t, 2, w.srv.Status().Factor)
				require.EqualValues(t, 3, w.metric("catena_master_voters"))
			})
		})
	}
}

// snapshotWholeLogs makes each voter depend on a snapshot.
func (w *world) snapshotWholeLogs() {
	time.Sleep(time.Second) // followers apply later
	for _, v := range w.srv.local.live() {
		conf := v.raft.ReloadableConfig()
		conf.TrailingLogs = 1
		require.NoError(w.t, v.raft.ReloadConfig(conf))
		require.NoError(w.t, v.raft.Snapshot().Error())
	}
}

// Regression: a single error while a voter looked for its files killed it.
func TestAVoterOutlivesATemporaryErrorOfItsDirectory(t *testing.T) {
	for errs, left := range map[int64]int{checkErrors - 1: 3, checkErrors: 2} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3)
			w.start()
			defer w.stop()
			w.disk(storeID(1)).unlisted.Store(errs)
			time.Sleep(time.Minute)
			require.EqualValues(t, left, w.metric("catena_master_voters"))
		})
	}
}

// Regression: all voters died if their directories were inaccessible for 15 seconds, and there was no leader until a
// restart.
func TestVotersOutlastALossOfPermissions(t *testing.T) {
	for denied, left := range map[int]int{1: 2, 2: 3, 3: 3} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3)
			w.start()
			defer w.stop()
			disks := w.leaderFirst()[:denied]
			for _, d := range disks {
				d.denied.Store(true)
			}
			time.Sleep(10 * time.Second)
			require.EqualValues(t, 3, w.metric("catena_master_voters"))
			time.Sleep(time.Minute)
			require.NoError(t, w.srv.SetFactor(t.Context(), 2), "open files work")
			for _, d := range disks {
				d.denied.Store(false)
			}
			time.Sleep(time.Minute)
			require.EqualValues(t, left, w.metric("catena_master_voters"))
			require.NoError(t, w.srv.SetFactor(t.Context(), 3))
			i := slices.IndexFunc(w.srv.Status().Voters, func(v VoterStatus) bool { return v.Role == "dead" })
			require.Equal(t, left == 2, i >= 0)
			if i >= 0 {
				require.True(t, w.srv.Status().Voters[i].Denied)
				require.Contains(t, w.srv.Status().Voters[i].Reason, "its directory has been inaccessible for 15s: ")
			}
		})
	}
}

func TestAFailedStoreNeedsANewIncarnation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		w.srv.StoreFailed(storeID(1), errDisk)
		w.waitFor("chains without the store", time.Second, func() bool { return len(w.members(1)) == 2 })
		w.srv.StoreAlive(storeID(1), StoreInfo{Incarnation: 1})
		time.Sleep(time.Minute)
		require.Len(t, w.members(1), 2)
		w.srv.StoreAlive(storeID(1), StoreInfo{Incarnation: 2})
		w.waitFor("it is filled", time.Minute, func() bool { return len(w.members(1)) == 3 })
		c, _ := w.srv.Map().Config(1)
		require.Equal(t, chain.ReplicaID{Store: storeID(1), Incarnation: 2}, c.Tail())
	})
}

func TestAStoreThatFailedBeforeItsFirstReportStaysFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.launch()
		defer w.stop()
		w.srv.StoreFailed(storeID(1), errDisk)
		w.srv.StoreAlive(storeID(1), StoreInfo{Incarnation: 1}) // sent before the failure
		require.True(t, w.srv.obs.Down(storeID(1)))
		w.srv.StoreAlive(storeID(1), StoreInfo{Incarnation: 2})
		require.False(t, w.srv.obs.Down(storeID(1)))
	})
}

func TestNothingIsAcknowledgedByOneGoodDiskOfThree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		w.waitFor("full", time.Second, w.full)
		leader := w.srv.votersStatus().Leader
		before := w.srv.Map()
		w.disk(leader).failed.Store(true)
		other := slices.IndexFunc(w.disks, func(d *disk) bool { return d.id != leader })
		w.disks[other].failed.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		require.ErrorIs(t, w.srv.SetFactor(ctx, 2), ErrNoLeader)
		require.Equal(t, before, w.srv.Map())
	})
}
