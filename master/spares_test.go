package master

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/longtest"

	"github.com/stretchr/testify/require"
)

// devices returns the number of different disks of these stores.
func (w *world) devices(ids []chain.StoreID) int {
	seen := map[string]bool{}
	for _, id := range ids {
		seen[w.disk(id).device] = true
	}
	return len(seen)
}

// Regression: the first three directories got the voters, even if they shared a disk. Without that disk, the server did
// not start.
func TestVotersMoveToDifferentDisks(t *testing.T) {
	for devices, want := range map[string]struct{ disks, changes int }{
		"aabc": {3, 1}, "aaabc": {3, 2}, "aaaab": {2, 1}, "aabb": {2, 0}, "aaaa": {1, 0}, "abca": {3, 0},
	} {
		t.Run(devices, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, len(devices))
				for i, d := range w.disks {
					d.device = devices[i : i+1]
				}
				w.start()
				defer w.stop()
				time.Sleep(time.Minute)
				require.Len(t, w.voted(), 3)
				require.Equal(t, want.disks, w.devices(w.voted()))
				require.Zero(t, w.metric("catena_master_voters_missing"))
				require.Equal(t, want.disks < 3, w.metric("catena_master_voters_sharing_disk") == 1)
				require.EqualValues(t, 3, w.metric("catena_master_voters"), "removed voters have stopped")
				w.mu.Lock()
				defer w.mu.Unlock()
				require.LessOrEqual(t, len(w.voters), 1+want.changes, "the list of four is not recorded")
			})
		})
	}
}

// Regression: a disk was not mounted at one start, and its vote moved to the disk of another voter. When that disk failed, the
// two others could not start any more, although they had all data.
func TestAnAbsentVoterIsNotReplacedOnTheDiskOfAnother(t *testing.T) {
	longtest.Skip(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 4)
		for i, d := range w.disks {
			d.device = "abcb"[i : i+1]
		}
		w.start()
		w.stop()
		absent := w.disks[2].id
		w.disks, w.lost[absent] = slices.Delete(w.disks, 2, 3), true
		w.start()
		defer w.stop()
		time.Sleep(time.Hour)
		require.Contains(t, w.voted(), absent)
		require.EqualValues(t, 1, w.metric("catena_master_voters_missing"))

		w.srv.StoreFailed(absent, errDisk)
		time.Sleep(time.Minute)
		require.ElementsMatch(t, []chain.StoreID{storeID(1), storeID(2), storeID(4)}, w.voted(), "a broken disk will not return")
	})
}

// The replicas of a cluster that began on one disk must spread over the disks that are added, even if the other stores
// then have more replicas.
func TestReplicasMoveToDifferentDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		for _, d := range w.disks {
			d.device = "a"
		}
		w.start()
		w.stop()
		w.addDisk(4).device, w.addDisk(5).device = "b", "c"
		w.start()
		defer w.stop()
		for _, d := range w.disks[3:] {
			w.srv.Offer(w.newStore(d), chain.StoreID{})
		}
		time.Sleep(5 * time.Minute)
		for _, c := range w.srv.Map().Chains {
			var stores []chain.StoreID
			for _, r := range c.Serving {
				stores = append(stores, r.Store)
			}
			require.Len(t, stores, 3)
			require.Equal(t, 3, w.devices(stores), "chain %d", c.Chain)
		}
		require.Equal(t, 3, w.devices(w.voted()))
	})
}

// Regression: a voter was removed in favor of a directory whose disk hung. The driver then waited for that disk, and no
// chain could change.
func TestASpareThatHangsBlocksNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 4)
		for i, d := range w.disks {
			d.device = "aabc"[i : i+1]
		}
		cfg, hanging := w.config(), w.disks[3]
		hanging.hang = make(chan struct{})
		var err error
		w.srv, err = Start(cfg)
		require.NoError(t, err)
		defer close(hanging.hang)
		defer w.stop()
		w.srv.Subscribe(w.onMap)
		for _, d := range w.disks {
			w.srv.StoreAlive(d.id, StoreInfo{Incarnation: 1, Free: 1 << 40})
		}
		time.Sleep(15 * time.Second)
		w.mu.Lock()
		w.lost[hanging.id] = true
		w.mu.Unlock()
		w.srv.StoreFailed(hanging.id, errDisk)
		time.Sleep(time.Minute)
		require.Zero(t, w.metric("catena_master_chains_below_factor"))
		require.Zero(t, w.metric("catena_master_voters_missing"))
	})
}

// Regression: a voter was removed before its successor had a vote. If the third voter failed in between, no majority was left.
func TestADiskMayFailWhileAVoterMoves(t *testing.T) {
	longtest.Skip(t)
	for _, lost := range []int{3, 4} {
		for at := time.Duration(0); at < time.Second; at += 50 * time.Millisecond {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 4)
				for i, d := range w.disks {
					d.device = "aabc"[i : i+1]
				}
				w.disks[3].slow.Store(int64(10 * time.Millisecond))
				w.start()
				time.Sleep(at)
				w.fail(storeID(lost))
				time.Sleep(5 * time.Second)
				require.NotZero(t, w.srv.votersStatus().Leader, "disk %d after %s", lost, at)
				require.Len(t, w.voted(), 3)
				require.NotContains(t, w.voted(), storeID(lost))
				w.stop()
			})
		}
	}
}
