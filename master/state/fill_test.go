package state

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

// openSegments lets a store report the space that it reserves with its first writes.
func (w *world) openSegments(id chain.StoreID) {
	h := w.obs.Stores[id]
	h.Free, h.Used = h.Free-storeSlack, h.Used+storeSlack
	w.obs.Stores[id] = h
}

// The segments that a store opens with its first writes are the ones that storeSlack allows for.
func TestOpenSegmentsAreCountedOnce(t *testing.T) {
	w := newWorld(t, rand.New(rand.NewPCG(1, 1)), []worldDisk{{size: 1 << 30}, {size: 1 << 30}, {size: 1 << 30}})
	before := newTrial(w.st, w.st, w.obs, false).forecast().Free
	for id := range w.obs.Stores {
		w.openSegments(id)
	}
	require.InEpsilon(t, before, newTrial(w.st, w.st, w.obs, false).forecast().Free, 0.01)
}

func TestOpenSegmentsDoNotMakeAReplacementTooSmall(t *testing.T) {
	disk := worldDisk{size: 8 << 30}
	w := newWorld(t, rand.New(rand.NewPCG(1, 1)), []worldDisk{disk, disk, disk, disk})
	w.write(unlimited, true)
	w.lose(diskID(1))
	s, id := w.propose(disk), diskID(5)
	s.Replaces = diskID(1)
	for _, cmd := range s.commands(w.st, 0) {
		if cmd.Replace != nil {
			cmd.Replace.Store.ID = id
		}
		require.NoError(t, w.st.execute(cmd))
	}
	w.sizes[id] = disk.size
	w.measure()
	for _, cmd := range Next(w.st, w.obs) {
		require.NoError(t, w.st.execute(cmd))
	}
	empty := w.obs.Stores[id]
	for _, taken := range []int64{storeSlack * 3 / 2, 2 << 30} { // the copies of many chains reserve space at once
		h := empty
		h.Free, h.Used = h.Free-taken, h.Used+taken
		w.obs.Stores[id] = h
		require.Nil(t, newTrial(w.st, w.st, w.obs, false).forecast().Obstacle, taken)
	}
}

func TestADrainThatIsAcceptedEndsAlthoughItsTargetOpensSegments(t *testing.T) {
	disk, accepted := worldDisk{size: 1 << 30}, map[bool]int{}
	for stored := int64(256 << 20); stored < disk.size-storeSlack; stored += 32 << 20 {
		l := &layoutLife{world: newWorld(t, rand.New(rand.NewPCG(1, 1)), []worldDisk{disk})}
		l.write(stored, true)
		s := l.propose(disk)
		s.Replaces = diskID(1)
		isAccepted := l.preview(s).Obstacle == nil
		accepted[isAccepted]++
		s.Capacity -= storeSlack
		require.NoError(t, l.add(s))
		require.True(t, !isAccepted || l.isComplete(), "%d MiB: %s", stored>>20, l.describe())
	}
	require.Len(t, accepted, 2, "some are accepted, and some refused")
}

// An added disk has not opened its segments yet, unlike the others. That must hardly change how much the cluster will hold.
// A few percent remain, because the planner places the chains by the space that is free now.
func TestRoomDoesNotDependOnWhichStoresHaveOpenedSegments(t *testing.T) {
	for seed := range uint64(12) {
		r := rand.New(rand.NewPCG(seed, 1))
		disks := make([]worldDisk, 4+r.IntN(9))
		for i := range disks {
			disks[i].size = (512 + r.Int64N(256)) << 20
		}
		w := newWorld(t, r, disks)
		before := newTrial(w.st, w.st, w.obs, false).forecast().Total
		for i := 1 + r.IntN(2); i < len(disks); i++ {
			w.openSegments(diskID(i + 1))
		}
		require.InEpsilon(t, before, newTrial(w.st, w.st, w.obs, false).forecast().Total, 0.05, "seed %d", seed)
	}
}
