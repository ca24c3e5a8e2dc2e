package master

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/master/raftlog"

	"github.com/stretchr/testify/require"
)

func TestFirstStartMakesTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		began := time.Now()
		w.start()
		defer w.stop()
		require.Less(t, time.Since(began), 500*time.Millisecond, "an election at start does not wait for a timeout")
		m := w.srv.Map()
		require.Len(t, m.Tablets, 13)
		require.Len(t, m.Chains, 13+32)
		require.Len(t, m.Stores, 3)
		w.waitFor("full", time.Second, w.full)
		require.EqualValues(t, 3, w.metric("catena_master_voters"))
		require.EqualValues(t, 1, w.metric("catena_master_leader"))
		require.Equal(t, "nothing to change\n", w.srv.Plan())
	})
}

func TestRestartKeepsTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		w.waitFor("full", time.Second, w.full)
		before := w.srv.Map()
		require.Len(t, before.Started, len(before.Chains))
		w.stop()
		w.start()
		defer w.stop()
		require.Equal(t, before, w.srv.Map())
	})
}

// A store keeps its data when its directory moves, so only the start can tell the masters where it is.
func TestRestartUpdatesTheDomainOfAMovedStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		w.stop()
		w.start()
		moved := newStore(storeID(3))
		moved.Domain[3] = "elsewhere"
		w.srv.Offer(moved, chain.StoreID{})
		w.waitFor("the new domain", time.Second, func() bool { return w.srv.Map().Stores[2].Domain == moved.Domain })
		require.Equal(t, "nothing to change\n", w.srv.Plan())
		w.stop()
	})
}

func TestLosingAnyVotersDirWhileRunning(t *testing.T) {
	for _, which := range []string{"leader", "follower"} {
		t.Run(which, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 3)
				w.start()
				defer w.stop()
				w.waitFor("full", time.Second, w.full)
				leader := w.srv.votersStatus().Leader
				victim := leader
				if which == "follower" {
					victim = w.disks[slices.IndexFunc(w.disks, func(d *disk) bool { return d.id != leader })].id
				}
				w.fail(victim)
				took := w.waitFor("chains without the store", 5*time.Second, func() bool {
					for id := range w.srv.Map().Chains {
						if slices.Contains(w.members(id), victim) {
							return false
						}
					}
					return true
				})
				require.Less(t, took, time.Second)
				require.False(t, w.full())
				require.EqualValues(t, 45, w.metric("catena_master_chains_below_factor"))
				ops := w.disk(victim).ops.Load()
				time.Sleep(time.Minute)
				require.LessOrEqual(t, w.disk(victim).ops.Load(), ops+1, "only closing the file may touch the disk")
				w.check()
			})
		})
	}
}

func TestEmptyDirInPlaceOfALostOne(t *testing.T) {
	for round := range 3 {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3)
			w.start()
			w.waitFor("full", time.Second, w.full)
			victim := w.disks[round].id
			w.stop()
			// The directory is gone: the process starts without it.
			w.disks = slices.Delete(w.disks, round, round+1)
			w.start()
			w.srv.StoreMissing(victim, "not there")
			w.waitFor("chains without the store", time.Second, func() bool { return len(w.members(1)) == 2 })
			w.stop()
			// An empty directory replaces it.
			d := w.addDisk(10 + round)
			w.start()
			w.srv.StoreMissing(victim, "replaced")
			w.srv.Offer(newStore(d.id), victim)
			w.waitFor("full again", 10*time.Second, w.full)
			w.waitFor("three voters", 10*time.Second, func() bool {
				return len(w.voted()) == 3 && slices.Contains(w.voted(), d.id) && !slices.Contains(w.voted(), victim)
			})
			for id := range w.srv.Map().Chains {
				require.Len(t, w.members(id), 3)
				require.Contains(t, w.members(id), d.id)
			}
			// The new voter has the state, so any other voter can fail now.
			leader := w.srv.votersStatus().Leader
			w.fail(leader)
			w.waitForOtherLeader(leader, time.Second)
			w.check()
			w.stop()
		})
	}
}

func TestALostVoterMovesToASpareDir(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 4)
		w.start()
		defer w.stop()
		victim := w.srv.votersStatus().Leader
		w.fail(victim)
		w.waitFor("a voter on the spare", 10*time.Second, func() bool {
			return slices.Contains(w.voted(), storeID(4)) && len(w.voted()) == 3 && !slices.Contains(w.voted(), victim)
		})
		w.waitFor("full on three of four", 30*time.Second, w.full)
		w.check()
	})
}

func TestStartNeedsAMajorityOfTheRecordedVoters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		w.stop()
		// Two of the three directories are empty, so their voters have lost their votes.
		w.disks = w.disks[:1]
		w.addDisk(2)
		w.addDisk(3)
		_, err := Start(w.config())
		require.ErrorContains(t, err, "only 1 of the 3 recorded voters can run")
		require.ErrorContains(t, err, "has lost its files")
	})
}

// Check must agree with Start, and must not keep Start from opening the same files.
func TestCheckFindsTooFewVoters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		w.stop()
		w.disks = w.disks[:2]
		require.NoError(t, Check(w.config()))
		w.start()
		w.stop()
		f, err := w.disks[1].mem.OpenRW("raft/log-0000000000000001")
		require.NoError(t, err)
		_, err = f.WriteAt([]byte("damage"), 50)
		require.NoError(t, err)
		err = Check(w.config())
		var lacking *QuorumError
		require.ErrorAs(t, err, &lacking)
		require.Equal(t, 1, lacking.Running)
		require.ErrorIs(t, lacking.Unusable[storeID(2)], raftlog.ErrDamaged)
		_, started := Start(w.config())
		require.EqualError(t, started, err.Error())
	})
}

func TestAnInterruptedBootstrapIsFinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		cfg := w.config()
		l := newLocalVoters(new(cfg.withDefaults()))
		v, err := l.openVoter(cfg.Dirs[1])
		require.NoError(t, err)
		require.NoError(t, l.bootstrap(v, cfg.Recorded))
		require.NoError(t, v.log.Close())
		w.start()
		defer w.stop()
		require.Len(t, w.srv.Map().Chains, 45)
	})
}

func TestASingleDeadVoterPublishesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.start()
		defer w.stop()
		w.waitFor("full", time.Second, w.full)
		before := w.srv.Map()
		w.disks[0].failed.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		require.Error(t, w.srv.SetFactor(ctx, 2), "it was never on a disk")
		require.Equal(t, before, w.srv.Map())
		require.Zero(t, w.metric("catena_master_voters"))
	})
}

func TestAVoterWithAHangingDiskIsKilled(t *testing.T) {
	longtest.SkipRace(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		leader := w.srv.votersStatus().Leader
		d := w.disk(leader)
		d.hang = make(chan struct{})
		defer close(d.hang)
		w.filesShort.Store(true)
		go func() { _ = w.srv.SetFactor(t.Context(), 2) }()
		time.Sleep(time.Minute)
		require.Equal(t, leader, w.srv.votersStatus().Leader, "the write may wait for a file descriptor")
		w.filesShort.Store(false)
		w.waitForOtherLeader(leader, 30*time.Second)
		w.waitFor("the command was carried out there", 10*time.Second, func() bool { c, _ := w.srv.Map().Config(1); return c.Factor == 2 })
	})
}

// TestAPauseOfTheProcessKillsNoVoter stops the guard for a minute, as a suspended machine would.
// The disks answer soon after that.
func TestAPauseOfTheProcessKillsNoVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		leader := w.srv.votersStatus().Leader
		slowDown(time.Minute+5*time.Second, w.disks...)
		go func() { _ = w.srv.SetFactor(t.Context(), 2) }()
		time.Sleep(time.Second)
		w.pause.Store(int64(time.Minute))
		slowDown(0, w.disks...) // applies to the next call
		time.Sleep(2 * time.Minute)
		require.Zero(t, w.metric("catena_master_voter_deaths_total"))
		require.Equal(t, leader, w.srv.votersStatus().Leader)
	})
}

// enoughForSnapshots is a log index at which a snapshot is due, and the start of the log is no
// longer kept. How many entries a change needs depends on timing.
const enoughForSnapshots = 300

// Regression: the first check for a snapshot came minutes after the start. A server that restarted more often took
// none, and each start applied the whole log again.
func TestSnapshotsAreTakenSoonAndStartedFrom(t *testing.T) {
	longtest.Skip(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		for i := 0; w.srv.leader().raft.LastIndex() < enoughForSnapshots; i++ {
			require.NoError(t, w.srv.SetFactor(t.Context(), uint8(2+i%2)))
			w.waitFor("all chains follow", 20*time.Second, w.full)
		}
		time.Sleep(3 * time.Second)
		snaps, err := w.srv.leader().log.Snapshots().List()
		require.NoError(t, err)
		require.NotEmpty(t, snaps)
		before := w.srv.Map()
		w.stop()
		w.start()
		defer w.stop()
		require.Equal(t, before, w.srv.Map())
		w.check()
	})
}
