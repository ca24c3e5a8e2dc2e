package master

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/master/internal/observer"
	"catena/master/state"
	"catena/objectd/vfs"

	"github.com/stretchr/testify/require"
)

// statusOf returns the status of a store, with its times in whole milliseconds.
func (w *world) statusOf(id chain.StoreID) StoreStatus {
	for _, s := range w.srv.Status().Stores {
		if s.ID == id {
			if s.Away != nil {
				s.Away.For, s.Away.WaitLeft = s.Away.For.Round(time.Millisecond), s.Away.WaitLeft.Round(time.Millisecond)
			}
			return s
		}
	}
	w.t.Fatalf("no store %s", id)
	return StoreStatus{}
}

// A directory that was left out at the start is absent, not broken. Status shows how long it has
// been away at least, and how long its chains will wait for it.
func TestAStoreThatWasLeftOutIsAwayAndNotBroken(t *testing.T) {
	longtest.Skip(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		require.Nil(t, w.statusOf(storeID(3)).Away)
		w.stop()
		w.disks, w.lost[storeID(3)] = w.disks[:2], true
		w.start()
		defer w.stop()
		require.Nil(t, w.statusOf(storeID(3)).Away, "nothing has been reported about it yet")
		w.srv.StoreMissing(storeID(3), "left out")
		time.Sleep(time.Minute)
		s := w.statusOf(storeID(3))
		require.Equal(t, chain.StoreFailed, s.State)
		require.False(t, s.Broken)
		require.Equal(t, "left out", s.Seen)
		require.Equal(t, &Away{For: time.Minute, OrLonger: true, WaitLeft: 9 * time.Minute}, s.Away)
		time.Sleep(10 * time.Minute)
		require.Equal(t, &Away{For: 11 * time.Minute, OrLonger: true}, w.statusOf(storeID(3)).Away, "its chains no longer wait for it")
		w.srv.StoreAlive(storeID(3), StoreInfo{Incarnation: 1})
		require.Nil(t, w.statusOf(storeID(3)).Away)
		w.srv.StoreMissing(storeID(3), "again")
		time.Sleep(time.Second)
		seen := &Away{For: time.Second, WaitLeft: 10*time.Minute - time.Second}
		require.Equal(t, seen, w.statusOf(storeID(3)).Away, "this time its loss was observed")
	})
}

// Regression: the status showed chains waiting for a lost store that an operator had removed.
func TestNobodyWaitsForAStoreThatIsBeingRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		store := w.statusOf(storeID(3)).Store
		obs := state.Observed{Stores: map[chain.StoreID]state.Health{store.ID: {}}, Limits: state.DefaultLimits()}
		require.Positive(t, w.srv.away(&store, obs).WaitLeft)
		store.Intent = chain.IntentRemove
		require.Zero(t, w.srv.away(&store, obs).WaitLeft)
	})
}

// A store that nobody has reported on is away at least since the leader started.
func TestAnUnreportedStoreIsAwayOrLonger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.lost[storeID(2)] = true
		w.start()
		defer w.stop()
		time.Sleep(11 * time.Second)
		a := w.statusOf(storeID(2)).Away
		require.NotNil(t, a)
		require.True(t, a.OrLonger)
		require.InDelta(t, 11*time.Second, a.For, float64(time.Second))
	})
}

// Chains do not wait for a store with an I/O error, not even after a restart.
func TestABrokenStoreIsNotWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		w.fail(storeID(3))
		time.Sleep(time.Second)
		require.Equal(t, &Away{Broken: true, For: time.Second}, w.statusOf(storeID(3)).Away)
		w.stop()
		w.disks, w.lost[storeID(3)] = w.disks[:2], true
		w.start()
		defer w.stop()
		w.srv.StoreMissing(storeID(3), "left out")
		time.Sleep(time.Second)
		require.Equal(t, &Away{Broken: true, For: time.Second, OrLonger: true}, w.statusOf(storeID(3)).Away)
	})
}

// A store that was replaced is no longer in use, and so not away.
func TestAReplacedStoreIsNotAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		w.stop()
		w.disks, w.lost[storeID(3)] = w.disks[:2], true
		d := w.addDisk(4)
		w.start()
		defer w.stop()
		w.srv.StoreMissing(storeID(3), "replaced")
		w.srv.Offer(newStore(d.id), storeID(3))
		time.Sleep(time.Second)
		require.Equal(t, chain.StoreReplaced, w.statusOf(storeID(3)).State)
		require.Nil(t, w.statusOf(storeID(3)).Away)
		require.Nil(t, w.statusOf(d.id).Away)
	})
}

// Without two of three disks the masters have no majority and cannot remove a member from a chain.
// Status used to report all chains as writable, because the map did not change.
func TestChainsWithoutTheirMembersAreUnwritable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		w.waitFor("full", time.Second, w.full)
		require.Zero(t, w.srv.Status().Unwritable)
		w.fail(w.disks[0].id)
		w.fail(w.disks[1].id)
		time.Sleep(5 * time.Second)
		st := w.srv.Status()
		require.Zero(t, st.Leader)
		require.Equal(t, st.Chains, st.Unwritable)
		require.EqualValues(t, st.Chains, w.metric("catena_master_chains_unwritable"))
		require.Equal(t, state.Describe(nil), st.Plan, "nothing changes without a leader")
		for _, c := range st.Below {
			require.True(t, c.Unwritable)
			require.Equal(t, "its members cannot change until the masters have a leader", c.Next)
		}
	})
}

// With one master dead and another disk lost, two of three stores live, but no leader can remove the
// lost member from any chain. Reads and writes failed, while status and metric reported no chain.
func TestChainsWithALostMemberAreUnwritableWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		w.waitFor("full", time.Second, w.full)
		w.srv.local.voters[storeID(1)].log.Kill(errDisk)
		synctest.Wait()
		require.Zero(t, w.srv.Status().Unwritable, "all members are up")
		w.fail(storeID(2))
		time.Sleep(5 * time.Second)
		st := w.srv.Status()
		require.Zero(t, st.Leader)
		require.Equal(t, st.Chains, st.Unwritable)
		require.EqualValues(t, st.Chains, w.metric("catena_master_chains_unwritable"))
		require.Len(t, st.Below, st.Chains)
		require.True(t, st.Below[0].Unwritable)
	})
}

// For Raft, a leader that loses its majority still leads for a minute. Status showed it as the leader,
// and did not warn that there is none.
func TestStatusShowsNoLeaderWithoutAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		leader := w.srv.votersStatus().Leader
		require.NotZero(t, leader)
		for _, d := range w.disks {
			if d.id != leader {
				w.fail(d.id)
			}
		}
		synctest.Wait()
		st := w.srv.Status()
		require.Zero(t, st.Leader)
		for _, v := range st.Voters {
			require.Equal(t, v.Store == leader, v.Role == "candidate")
		}
	})
}

// A full store made every PUT fail with 507, but no number in the status showed it.
func TestAFullStoreShowsInItsChains(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		w.waitFor("full", time.Second, w.full)
		require.Zero(t, w.srv.Status().Refusing)
		w.srv.StoreAlive(storeID(3), StoreInfo{Incarnation: 1, Full: true})
		st := w.srv.Status()
		require.Equal(t, st.Chains, st.Refusing)
		require.EqualValues(t, st.Chains, w.metric("catena_master_chains_full"))
		require.Zero(t, st.Unwritable, "they can still commit, for example deletes")
		w.srv.StoreAlive(storeID(3), StoreInfo{Incarnation: 1})
		require.Zero(t, w.srv.Status().Refusing)
		w.srv.StoreAlive(storeID(3), StoreInfo{Incarnation: 1, Free: -1})
		require.Equal(t, st.Chains, w.srv.Status().Refusing, "a store that was just opened has not reported that it is full")
	})
}

// An absent store can be given up while a good member serves elsewhere. When all stores are away,
// each may have the last copy.
func TestAStoreThatMayHoldTheLastCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		w.waitFor("full", time.Second, w.full)
		w.fail(storeID(1))
		w.fail(storeID(2))
		time.Sleep(time.Second)
		require.Zero(t, w.statusOf(storeID(1)).OnlyCopy, "store 3 serves")
		require.Equal(t, w.srv.Status().Chains, w.statusOf(storeID(3)).OnlyCopy, "no other store serves")
		w.fail(storeID(3))
		time.Sleep(time.Second)
		for n := range 3 {
			require.Equal(t, w.srv.Status().Chains, w.statusOf(storeID(n+1)).OnlyCopy)
		}
	})
}

// Regression: for a chain that is down, each store with a replica was said to have the only working copy.
func TestCopiesOfChainsThatAreDownAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		w.waitFor("full", time.Second, w.full)
		w.fail(storeID(1))
		w.fail(storeID(2))
		time.Sleep(time.Second)
		require.Zero(t, w.statusOf(storeID(3)).DownCopies)
		for _, c := range w.srv.Status().Below {
			require.False(t, c.Down, "store 3 has a complete member")
			r := c.Config.Serving[c.Config.Position(chain.ReplicaID{Store: storeID(3), Incarnation: 1})]
			w.srv.Report(chain.Report{Kind: chain.ReportDiverged, Chain: c.Config.Chain, Epoch: c.Config.Epoch, From: r, Replica: r})
		}
		st := w.srv.Status()
		for n := range 3 {
			require.Equal(t, w.statusOf(storeID(n+1)).OnlyCopy, w.statusOf(storeID(n+1)).DownCopies)
		}
		require.Equal(t, st.Chains, w.statusOf(storeID(1)).DownCopies)
		require.True(t, st.Below[0].Down)
	})
}

// A voter that died because its disk was full stays dead until a restart, even if there is room
// again.
func TestAVoterWithAFullDiskExplainsWhatToDo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		w.waitFor("full", time.Second, w.full)
		w.srv.local.voters[storeID(3)].log.Kill(vfs.ErrNoSpace) // as a write does when the space ahead is used
		time.Sleep(time.Second)
		v := w.srv.Status().Voters[2]
		require.Equal(t, "dead", v.Role)
		require.Contains(t, v.Reason, "no space left on device; make room on its disk and restart")
	})
}

// If most stores could not be opened at the start, the masters never had a leader, and status had neither
// the stores nor the reasons.
func TestStatusBeforeTheFirstLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		w.stop()
		slowDisks := func(sync time.Duration) {
			for _, d := range w.disks {
				d.slow.Store(int64(sync))
			}
		}
		slowDisks(time.Minute) // nobody wins an election before a sync ends
		w.launch()
		defer func() {
			slowDisks(0)
			time.Sleep(time.Minute)
			w.stop()
		}()
		w.srv.StoreAlive(storeID(1), StoreInfo{Incarnation: 1})
		w.srv.StoreFailed(storeID(2), errDisk)
		w.srv.StoreFailed(storeID(3), errDisk)
		time.Sleep(time.Second)
		st := w.srv.Status()
		require.Zero(t, st.Version)
		require.Equal(t, w.cluster, st.Cluster)
		require.Len(t, st.Stores, 3)
		require.Nil(t, w.statusOf(storeID(1)).Away)
		require.Equal(t, &Away{Broken: true, For: time.Second, OrLonger: true}, w.statusOf(storeID(2)).Away)
		require.Equal(t, errDisk.Error(), st.Stores[1].Seen)
	})
}

// Reports are kept until a newer one replaces them. So the report of a repair must end that of the damage,
// and the other way round.
func TestStatusNamesDamageUntilItIsRepaired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.start()
		defer w.stop()
		for range 2 {
			for _, kind := range []chain.ReportKind{chain.ReportDamaged, chain.ReportRepaired} {
				cfg := w.srv.Map().Chains[1]
				w.srv.Report(chain.Report{Kind: kind, Chain: 1, Epoch: cfg.Epoch, From: cfg.Head(), Replica: cfg.Head(), Detail: "object k"})
				time.Sleep(time.Minute)
				next := ""
				for _, b := range w.srv.Status().Below {
					if b.Config.Chain == 1 {
						next = b.Next
					}
				}
				require.Equal(t, kind == chain.ReportDamaged, strings.Contains(next, "object k"), next)
			}
		}
	})
}

// Regression: a replaced store that was to be used again, but failed to open, still counted as replaced. So status showed
// neither its failure nor what to do.
func TestReplacedStoreThatFailsToOpenIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		w.stop()
		old := w.disks[2]
		w.disks, w.lost[old.id] = w.disks[:2], true
		d := w.addDisk(4)
		w.start()
		w.srv.StoreMissing(old.id, "replaced")
		w.srv.Offer(newStore(d.id), old.id)
		time.Sleep(time.Second)
		require.Equal(t, chain.StoreReplaced, w.statusOf(old.id).State)
		w.stop()

		w.start()
		defer w.stop()
		w.srv.Offer(newStore(old.id), chain.StoreID{})
		w.srv.StoreFailed(old.id, errors.New("permission denied"))
		time.Sleep(time.Second)
		s := w.statusOf(old.id)
		require.Equal(t, chain.StoreLive, s.State)
		require.Equal(t, "permission denied", s.Seen)
		require.Equal(t, &Away{Broken: true, For: time.Second, OrLonger: true}, s.Away)
		require.Equal(t, chain.StoreReplaced, w.srv.Map().Stores[2].State, "its replicas are not void, so it can return with them")
		w.stop()

		w.start()
		w.srv.StoreMissing(old.id, "the server was started without its directory")
		time.Sleep(time.Second)
		require.NotNil(t, w.statusOf(old.id).Away)
	})
}

// A store that had been missing since before the network had no node in the status.
func TestStatusNamesTheFounderForAStoreWithoutANode(t *testing.T) {
	founder := chain.NodeID{1}
	st := &state.State{
		Nodes:  []chain.Node{{ID: founder}, {ID: chain.NodeID{2}}},
		Stores: []*state.Store{{Store: chain.Store{ID: chain.StoreID{3}, State: chain.StoreFailed}}},
	}
	s := &Server{obs: &observer.Observer{}}
	require.Equal(t, founder, s.storeStatus(st, state.Observed{})[0].Node)
	require.Zero(t, st.Stores[0].Node, "the state is immutable")
}

func TestStatusCountsTheHostsThatStay(t *testing.T) {
	withNetwork(t, func(t *testing.T, w *world) {
		peers := w.addHosts(3)
		require.Equal(t, 4, w.srv.Status().StorageHosts)
		require.NoError(t, peers[0].remove())
		require.Equal(t, 3, w.srv.Status().StorageHosts)
	})
}
