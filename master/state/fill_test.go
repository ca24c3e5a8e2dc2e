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
