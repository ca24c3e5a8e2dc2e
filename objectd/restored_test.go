package objectd

import (
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/objectd/bubbletest"
	"catena/objectd/store"

	"github.com/stretchr/testify/require"
)

// A replica whose log is damaged leaves its chain. It must not continue with what is left.
func TestReplicaWithADamagedLogDoesNotStart(t *testing.T) {
	damaged := &store.Error{Kind: store.ErrDamaged, Op: "replay"}
	for _, kind := range []chain.Kind{chain.KindIndex, chain.KindData} {
		_, err := (&Node{}).newReplica(&disk{}, store.Recovered{Kind: kind, Err: damaged})
		require.ErrorIs(t, err, damaged)
	}
}

// A disk that was restored from an older image lacks chunks. Its chains counted as fully replicated
// before it had copied them. An operator who then replaced another disk lost objects.
func TestReplicasUnderReviewAreNotReported(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newHost(t, 2)
		n := h.start()
		n.SetMap(chainsOn(1, 1, on(0), on(1)))
		waitForDataChain(t, n, on(0))
		isReported := func() bool {
			d := n.disks()[disk1(1)]
			for _, r := range n.info(d, n.replicas.on(d)).Replicas {
				if r.Chain == dataChain {
					return true
				}
			}
			return false
		}
		waitFor(t, time.Minute, isReported)
		synctest.Wait() // nothing runs until the time advances
		n.replicas.lookup(address{dataChain, on(1)}).base().reviewing.Store(true)
		require.False(t, isReported())
		waitFor(t, time.Minute, isReported) // the next step of the replica knows better
		h.stop()
	})
}
