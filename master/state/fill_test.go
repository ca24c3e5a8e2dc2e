package state

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// The segments that a store opens with its first writes are the ones that storeSlack allows for.
func TestOpenSegmentsAreCountedOnce(t *testing.T) {
	w := newWorld(t, rand.New(rand.NewPCG(1, 1)), []worldDisk{{size: 1 << 30}, {size: 1 << 30}, {size: 1 << 30}})
	before := newTrial(w.st, w.st, w.obs, false).forecast().Free
	for id, h := range w.obs.Stores {
		h.Free, h.Used = h.Free-storeSlack, h.Used+storeSlack
		w.obs.Stores[id] = h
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
	h := w.obs.Stores[id]
	h.Free, h.Used = h.Free-storeSlack*3/2, h.Used+storeSlack*3/2
	w.obs.Stores[id] = h
	require.Nil(t, newTrial(w.st, w.st, w.obs, false).forecast().Obstacle)
}
