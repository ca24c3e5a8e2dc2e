package objectd

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"catena/objectd/store"
	"catena/objectd/vfs"
)

// startWithout starts a node that lacks its last disk, and returns that one's configuration.
func (h *host) startWithout() (*Node, DiskConfig) {
	h.master = newFakeMaster()
	cfg := h.config()
	last := cfg.Disks[len(cfg.Disks)-1]
	cfg.Disks = cfg.Disks[:len(cfg.Disks)-1]
	n, err := Start(cfg)
	require.NoError(h.t, err)
	h.t.Cleanup(func() { _ = n.Stop() })
	return n, last
}

func TestAddedDiskServes(t *testing.T) {
	for _, disks := range []int{1, 2} {
		synctest.Test(t, func(t *testing.T) {
			h := newHost(t, disks)
			n, added := h.startWithout()
			require.NoError(t, n.AddDisk(added))
			require.ErrorContains(t, n.AddDisk(added), "has it already")
			n.SetMap(chainsOn(1, 1, on(disks-1)))
			putChunk(t, n, on(disks-1), 1, 1, []byte("content"))
			waitFor(t, 5*time.Second, func() bool { return len(h.master.info(added.ID).Replicas) == 2 })
			require.NoError(t, n.Stop())
			require.ErrorIs(t, n.AddDisk(added), store.ErrClosed)
			require.Len(t, h.start().disks()[added.ID].found, 2, "Stop has closed it")
		})
	}
}

func TestAddedDiskThatFailsIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, reg := newHost(t, 2), prometheus.NewRegistry()
		h.metrics = reg
		n, added := h.startWithout()
		h.disks[1].Fail(vfs.OpMutating, nil, 0, true, vfs.ErrIO)
		require.ErrorIs(t, n.AddDisk(added), vfs.ErrIO)
		require.ErrorIs(t, h.master.failure(added.ID), vfs.ErrIO)
		require.Equal(t, []int{1}, h.disksWith(reg, "catena_store_failed"))
		n.CloseDisk(t.Context(), added.ID)
		require.Empty(t, h.disksWith(reg, "catena_store_failed"), "the alert ends")
	})
}

func TestClosedDiskIsFreeAndSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, n := onThree(t)
		putChunk(t, n, on(0), 1, 1, []byte("content"))
		n.SetMap(mapWithoutFirst(2))
		began := time.Now()
		n.CloseDisk(t.Context(), disk1(0))
		require.Less(t, time.Since(began), probeEvery/2, "no background work holds the store")
		cfg := h.config()
		st, err := store.Open(n.cfg.storeConfig(cfg.Disks[0], nil, nil))
		require.NoError(t, err, "the store is unlocked")
		require.NoError(t, st.Close())

		reports := h.master.aliveCount(disk1(0))
		n.SetMap(mapDiscardingFirst(3))
		time.Sleep(time.Minute)
		require.Equal(t, reports, h.master.aliveCount(disk1(0)))
		require.NoError(t, h.master.failure(disk1(0)))
		order(t, n, on(1), 1)
		h.stop()
	})
}
