package objectd

import (
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/tablet"

	"github.com/stretchr/testify/require"
)

func TestATailHandsBackItsLeaseOnlyInTheEpochThatTheMapNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, 3)
		n := h.start()
		mapWith := func(version uint64, asked chain.Epoch) *chain.Map {
			m := chainsOn(version, 1, on(0), on(1), on(2))
			m.HandBack = map[chain.ChainID]chain.Epoch{indexChain: asked}
			return m
		}
		read := func(r chain.ReplicaID) error {
			_, err := n.Query(t.Context(), indexChain, r, &tablet.Query{Tablet: 1, Generation: 1, Ask: tablet.AskTime{}})
			return err
		}
		n.SetMap(mapWith(1, chain.Epoch{N: 2}))
		order(t, n, on(0), 1)
		time.Sleep(2 * time.Second)
		require.NoError(t, read(on(2)))

		n.SetMap(mapWith(2, chain.Epoch{N: 1}))
		time.Sleep(150 * time.Millisecond)
		require.True(t, chain.IsRefusal(read(on(2)), chain.RefusedNoLease))
		require.Positive(t, h.master.countReports(chain.ReportHandedBack, on(2), indexChain))

		n.SetMap(chainsOn(3, 2, on(0), on(1)))
		time.Sleep(200 * time.Millisecond) // the lease would last for at least 600 ms more
		require.NoError(t, read(on(1)))
		h.stop()
	})
}
