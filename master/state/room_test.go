package state

import (
	"slices"
	"testing"

	"catena/chain"
	"catena/chain/longtest"
	"catena/objectd/store"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

const mib = 1 << 20

// smallDisk returns a sim with three stores of 4 GiB, to which a smaller one was added. Each holds 1.6
// GiB in chains of different sizes.
func smallDisk(t *testing.T, capacity int64) *sim {
	s := manyChains(t)
	s.sizes, s.capacity = map[chain.ChainID]int64{}, map[chain.StoreID]int64{sid(4): capacity}
	for _, c := range s.st.Chains {
		s.sizes[c.Config.Chain] = 30 * mib
	}
	s.sizes[1] = 330 * mib // a bucket with many small objects
	s.seemsLike = 4 << 30
	for i := 1; i <= 3; i++ {
		s.capacity[sid(i)] = 4 << 30
		s.set(i, Health{Alive: true, Incarnation: 1})
	}
	n := newStores(1, 4)[0]
	n.Domain = [4]string{"z", "r", "h1", "d9"}
	s.offer = []Offer{{Store: n}}
	s.useOneHost()
	s.set(4, Health{Alive: true, Incarnation: 1})
	return s
}

func (s *sim) free(id chain.StoreID) int64 {
	free, _ := s.space(id)
	return free
}

// oneInSync returns the reports of a round in which at most one joiner has finished.
func (s *sim) oneInSync() []chain.Report {
	found := false
	return slices.DeleteFunc(s.reports(), func(r chain.Report) bool {
		later := found && r.Kind == chain.ReportInSync
		found = found || r.Kind == chain.ReportInSync
		return later
	})
}

// run plans and discards former members, as the driver does, until there is nothing left to do. It
// returns the number of joiners. No store may become full because of them, and each must replace another
// member. They finish one at a time. Stores take 20 s to remove a discarded replica.
func (s *sim) run() (joins int) {
	full, newest := map[chain.StoreID]bool{}, map[chain.ChainID]chain.ReplicaID{}
	for id := range s.capacity {
		full[id] = s.free(id) <= 0
	}
	s.held = map[holding]chain.Instant{}
	for i, last := 0, 0; ; i++ {
		require.Less(s.t, i, 1000, "the planner does not finish")
		s.now = s.now.Add(chain.Second)
		reports := s.oneInSync()
		for _, c := range Next(s.st, s.observed(reports)) {
			switch ch := c.Change; {
			case ch == nil:
			case ch.Kind == ChangeJoin:
				joins++
				newest[ch.Chain] = ch.Replicas[0]
			case ch.Kind == ChangeRemove:
				require.NotEqual(s.t, newest[ch.Chain], ch.Replicas[0], "a new copy is removed: %s", c)
			}
		}
		n := s.round(reports, 1<<20)
		for _, c := range s.unneeded() {
			s.apply(c)
			n++
			if d := c.Discard; d != nil {
				s.held[holding{d.Chain, d.Replica}], last = s.now.Add(20*chain.Second), i+20
			}
		}
		for id := range s.capacity {
			require.True(s.t, full[id] || s.free(id) > 0, "store %s is full", id)
		}
		if n == 0 && i > last {
			return joins
		}
	}
}

// Regression: an added store that was too small for its share became full, lost its joiners, had room
// again, and was filled again, without end. Its chains refused new objects meanwhile.
func TestAnAddedSmallStoreGetsWhatFits(t *testing.T) {
	for _, x := range []struct {
		capacity int64
		wantMiB  int64
	}{{100 * mib, 0}, {700 * mib, 420}, {1100 * mib, 840}, {4 << 30, 840}} { // moving the one large tablet would even out nothing
		s := smallDisk(t, x.capacity)
		require.Equal(t, s.run(), s.on(4), "no joiner leaves again")
		require.InDelta(t, x.wantMiB, s.bytesOn(4)/mib, float64(x.wantMiB/20), "%d MiB", x.capacity/mib)
		require.Greater(t, s.free(sid(4)), x.capacity/8)
		require.Equal(t, "nothing to change\n", s.plan())
		if notes := Explain(s.st, s.observed(nil)).Notes; x.capacity < 1<<30 { // a larger one has its share before its room ends
			require.Equal(t, []string{"store 04000000 gets no more replicas, so that some of its space stays free for writes"}, notes)
		} else {
			require.Empty(t, notes)
		}
	}
}

// Regression: the planner subtracted joiners from the free space although they had taken theirs already. A
// small store looked short, so each new copy was removed as soon as it was filled, and created again.
func TestANewCopyReplacesAnOldOne(t *testing.T) {
	longtest.Skip(t)
	for capacity := int64(400); capacity <= 1600; capacity += 100 {
		s := smallDisk(t, capacity*mib)
		require.Equal(t, s.run(), s.on(4), "%d MiB", capacity)
		require.Positive(t, s.on(4))
	}
}

// Regression: copies took a little more space than planned, so their store had less than its spare space, and
// they were removed again.
func TestANewCopyMayTakeMoreThanItsEstimate(t *testing.T) {
	s := smallDisk(t, 4<<30)
	s.sizes[1] = 30 * mib
	s.round(nil, 100) // adds the store
	s.round(nil, 100) // adds joiners
	s.capacity[sid(4)] = 8*30*mib + minSpare*3/4
	s.run()
	require.Equal(t, 8, s.on(4))
}

// When the added store filled up, all tablets on it refused new objects, although the others had room.
func TestANearlyFullStoreGivesReplicasAway(t *testing.T) {
	longtest.Skip(t)
	s := smallDisk(t, 1100*mib)
	s.run()
	joins, written := 0, int64(0)
	for s.free(sid(1)) > 800*mib {
		for _, c := range s.st.Chains {
			s.sizes[c.Config.Chain] += mib / 2
			written += 3 * mib / 2
		}
		joins += s.run()
	}
	require.Greater(t, joins, 5)
	require.Less(t, int64(joins)*60*mib, written, "a small part of the writes causes moves")
	require.Greater(t, s.on(4), 10)
}

// Each chain needs three stores with room. If one bucket has most of the data, its tablet does not fit on the added
// store. So the other stores stay full, and every chain keeps members there.
func TestOneAddedStoreMayNotHelpThreeFullOnes(t *testing.T) {
	s := smallDisk(t, 1000*mib)
	for _, c := range s.st.Chains {
		s.sizes[c.Config.Chain] = mib
	}
	s.sizes[1] = 900 * mib
	for i := 1; i <= 3; i++ {
		s.capacity[sid(i)] = 900 * mib
	}
	require.False(t, Explain(s.st, s.observed(nil)).Balanced, "the added store gets replicas first")
	require.NotZero(t, s.run())
	for _, c := range s.st.Chains {
		require.True(t, slices.ContainsFunc(c.Config.Serving, func(r chain.ReplicaID) bool { return s.free(r.Store) <= 0 }))
	}
	require.True(t, Explain(s.st, s.observed(nil)).Balanced)
}

// A store that was just opened has not measured its replicas.
func TestAChainOfUnknownSizeDoesNotMove(t *testing.T) {
	s := smallDisk(t, 4<<30)
	s.round(nil, 100)
	obs := s.observed(nil)
	require.NotEmpty(t, Next(s.st, obs))
	clear(obs.Sizes)
	require.Empty(t, Next(s.st, obs))
}

// One chunk that nobody could read kept all chains from moving to a new disk.
func TestAChainThatLacksChunksStopsNoOther(t *testing.T) {
	s := manyChains(t)
	for i := 1; i <= 3; i++ {
		s.set(i, Health{Alive: true, Incarnation: 1})
	}
	s.lackChunks = map[chain.ChainID]bool{1: true, 2: true}
	s.setFactor(2)
	require.Len(t, s.cfg(1).Serving, 3, "only one of them may have the chunk")
	require.Contains(t, Explain(s.st, s.observed(nil)).Waits[1], "members may lack chunks; the server restores those that have an intact copy, once their tablets answer and the stores have room")
	s.offer = []Offer{{Store: newStores(1, 4)[0]}}
	s.set(4, Health{Alive: true, Incarnation: 1})
	s.settleDown()
	require.InDelta(t, s.on(1), s.on(4), 2)
	require.Len(t, s.cfg(1).Serving, 3)
	require.False(t, s.st.Chain(1).HasMember(sid(4)))
}

func TestMovesEnd(t *testing.T) {
	longtest.Skip(t)
	rapid.Check(t, func(r *rapid.T) { requireMovesEnd(t, r, []int{1, 2, 3, 4, 5}) })
}

func TestMovesEndOnSharedDisks(t *testing.T) {
	longtest.Skip(t)
	rapid.Check(t, func(r *rapid.T) {
		requireMovesEnd(t, r, rapid.SliceOfN(rapid.IntRange(1, 3), 5, 5).Draw(r, "disks"))
	})
}

// requireMovesEnd adds two stores to three others, writes to the chains, and requires that moves end each
// time, also after the loss of a store. disks has the disk of each store.
func requireMovesEnd(t *testing.T, r *rapid.T, disks []int) {
	s := manyChains(t)
	s.t, s.st, s.sizes, s.capacity, s.disk = r, fresh(t, 3, 2, 6), map[chain.ChainID]int64{}, map[chain.StoreID]int64{}, map[chain.StoreID]int{}
	s.st.Feature = rapid.SampledFrom([]uint32{chain.FeatureServed, chain.FeatureGrowth, chain.FeatureGrowth}).Draw(r, "feature")
	s.offer = []Offer{{Store: newStores(1, 4)[0]}, {Store: newStores(1, 5)[0]}}
	s.checksShortcuts = true
	capacities := map[int]int64{}
	for disk := 1; disk <= 5; disk++ {
		capacities[disk] = rapid.Int64Range(100*mib, 3000*mib).Draw(r, "capacity")
	}
	for i, disk := range disks {
		s.disk[sid(i+1)], s.capacity[sid(i+1)] = disk, capacities[disk]
		s.set(i+1, Health{Alive: true, Incarnation: 1})
	}
	lost := rapid.IntRange(0, 5).Draw(r, "lost") // 0 for none
	for i := range 5 {
		if i == 2 && lost > 0 {
			s.set(lost, Health{Broken: true})
			s.settleDown()
		}
		for _, c := range s.st.Chains {
			s.sizes[c.Config.Chain] += rapid.Int64Range(0, 100*mib).Draw(r, "written")
		}
		require.Less(r, s.run(), 30)
	}
}

// Regression: two stores on one disk each counted its free space as their own. Together they were filled
// too far, so the new copies were removed, and created again, without end.
func TestStoresThatShareADiskGetWhatFits(t *testing.T) {
	longtest.Skip(t)
	for capacity := int64(400); capacity <= 1600; capacity += 100 {
		s := smallDisk(t, capacity*mib)
		s.capacity[sid(5)], s.disk = capacity*mib, map[chain.StoreID]int{sid(4): 1, sid(5): 1}
		s.offer = append(s.offer, Offer{Store: newStores(1, 5)[0]})
		s.set(5, Health{Alive: true, Incarnation: 1})
		s.run()
		require.Greater(t, s.bytesOn(4)+s.bytesOn(5), min(capacity*mib-minSpare-31*mib, 1000*mib))
		require.Greater(t, s.free(sid(4)), int64(minSpare))
	}
}

// A replica was moved to a store whose only free space was that of a replica that had yet to leave.
func TestTheSpaceOfLeavingReplicasIsNotFreeYet(t *testing.T) {
	s := smallDisk(t, 4<<30)
	s.run()
	obs := s.observed(nil)
	h := obs.Stores[sid(4)]
	h.Free, h.Leaving = 300*mib, 3<<30
	obs.Stores[sid(4)] = h
	p := newPlanner(s.st, obs)
	require.False(t, p.cluster.store(sid(4)).fits(p.cluster.view(s.st.Chain(2))))
	require.Zero(t, p.cluster.store(sid(4)).room.shortage(), "no other replica has to leave")
	h.Free = 1 << 30
	obs.Stores[sid(4)] = h
	p = newPlanner(s.st, obs)
	require.True(t, p.cluster.store(sid(4)).fits(p.cluster.view(s.st.Chain(2))))
}

// When one of four disks failed, the others were filled with its replicas until all chains refused new
// objects.
func TestALostDiskDoesNotFillTheOthers(t *testing.T) {
	s := manyChains(t)
	s.st, s.sizes, s.capacity = fresh(t, 4, 12, 32), map[chain.ChainID]int64{}, map[chain.StoreID]int64{}
	for i := 1; i <= 5; i++ {
		s.capacity[sid(i)] = 4 << 30
		s.set(i, Health{Alive: true, Incarnation: 1})
	}
	for _, c := range s.st.Chains {
		s.sizes[c.Config.Chain] = 95 * mib
	}
	s.capacity[sid(1)] = 8 << 30 // it has a member of each chain
	require.Zero(t, s.run())
	s.set(4, Health{Broken: true, Reason: "I/O error"})
	require.Greater(t, s.run(), 20, "much fits")
	for i := 1; i <= 3; i++ {
		require.Greater(t, s.free(sid(i)), s.capacity[sid(i)]/16)
	}
	waits := Explain(s.st, s.observed(nil)).Waits
	require.NotEmpty(t, waits)
	for id, why := range waits {
		require.Len(t, s.st.Chain(id).Config.Serving, 2)
		require.Contains(t, why, "add a disk, or delete objects")
	}

	s.offer = []Offer{{Store: newStores(1, 5)[0], Replaces: sid(4)}}
	s.run()
	require.Empty(t, Explain(s.st, s.observed(nil)).Waits)
}

// A store without room for other replicas kept copies that nobody needed for a day, while writes failed.
func TestUnneededCopiesMakeRoom(t *testing.T) {
	s := smallDisk(t, 4<<30)
	s.run()
	s.setFactor(2)
	s.applyAll(s.unneeded())
	discards := func() (n int) {
		for _, c := range s.unneeded() {
			if c.Discard != nil && c.Discard.Replica.Store == sid(1) {
				n++
			}
		}
		return n
	}
	require.Zero(t, discards(), "it has room")
	for ; ; s.capacity[sid(1)] -= mib {
		obs := s.observed(nil)
		if r := newPlanner(s.st, obs).cluster.store(sid(1)).room; !r.hasSpare() {
			require.False(t, r.isLow())
			break
		}
	}
	require.Positive(t, discards())
}

// Regression: tablets and empty chains stayed at two copies beside a replacement that was as full as the other disks. They took new
// objects, which the loss of two more disks destroyed.
func TestSmallCopiesAreRestoredOnNearlyFullStores(t *testing.T) {
	for _, isReplaced := range []bool{true, false} {
		s := manyChains(t)
		s.st, s.sizes, s.capacity = fresh(t, 4, 12, 32), map[chain.ChainID]int64{}, map[chain.StoreID]int64{}
		for i := 1; i <= 5; i++ {
			s.capacity[sid(i)] = 60 * mib
			s.set(i, Health{Alive: true, Incarnation: 1})
		}
		s.sizes[2] = 20 * mib
		s.set(2, Health{Broken: true, Reason: "I/O error"})
		if isReplaced {
			s.offer = []Offer{{Store: newStores(1, 5)[0], Replaces: sid(2)}}
		}
		lost := s.on(2)
		require.Equal(t, lost, s.run(), "each copy is made once")
		for _, c := range s.st.Chains {
			require.Len(t, c.Config.Serving, 3, "chain %d", c.Config.Chain)
		}
	}
}

func TestASmallCopyThatWasGivenUpWaitsForMoreRoom(t *testing.T) {
	s := scene(t, 3, 3)
	c, members := s.st.Chain(1), []chain.ReplicaID{rep(1, 1), rep(2, 1)}
	c.Config.Serving, c.Config.Settled, c.Config.Recoverable = members, members, members
	joins := func(free int64) bool {
		obs := s.observed(nil)
		obs.Stores[sid(3)], obs.Estimates[1] = Health{Alive: true, Free: free}, 10*mib
		p := newPlanner(s.st, obs)
		return p.chooser.space.mayHold(p.cluster.view(c), p.cluster.store(sid(3)))
	}
	require.False(t, joins(15*mib))
	require.True(t, joins(60*mib))
	c.Former, c.Unfilled = []Former{{Replica: rep(3, 1), Void: true}}, []chain.ReplicaID{rep(3, 1)}
	require.False(t, joins(60*mib))
	require.True(t, joins(200*mib))
}

// Regression: a conversion waited for more free space than the planner makes on small disks, although others had room.
func TestAddedDisksMakeRoomForAConversion(t *testing.T) {
	for _, capacity := range []int64{840 * mib, 4 << 30, 4e12} {
		s := withGroups(t, chain.Code{K: 2, M: 2}, 4)
		s.sizes, s.capacity = map[chain.ChainID]int64{}, map[chain.StoreID]int64{}
		positions := s.st.chains().where((*Chain).isCoded)
		for _, c := range positions {
			s.sizes[c.Config.Chain] = (capacity - 8*mib) * 4 / int64(len(positions))
		}
		for i := 1; i <= 6; i++ {
			s.capacity[sid(i)] = capacity
		}
		s.addDisk("h0")
		s.addDisk("h0")
		s.run()
		needed := 2 * store.HeadroomFor(capacity, store.DefaultSegmentSize)
		for i := 1; i <= 6; i++ {
			require.Greater(t, s.free(sid(i)), needed, "store %d of %d MiB", i, capacity/mib)
		}
		const headers = 16 << 10 // those of two segments
		short := room{free: needed - headers, total: capacity}
		require.Equal(t, 1, short.shortage(), "a store that holds up a conversion loses replicas")
	}
}
