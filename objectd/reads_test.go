package objectd

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/objectd/bubbletest"
	"catena/objectd/vfs"

	"github.com/stretchr/testify/require"
)

// withReads runs a test on a node with three disks. read reads a chunk from the last one. Once that chunk exists, the disk calls
// before for each read of a segment.
func withReads(t *testing.T, before func(), test func(n *Node, read func())) {
	h := newHost(t, 3)
	var isReady atomic.Bool
	h.disks[2] = vfs.NewFault(&vfs.Hook{FS: h.mems[2], Before: func(op vfs.Op) error {
		if op.Kind&vfs.OpRead != 0 && strings.Contains(op.Name, "/seg/") && isReady.Load() {
			before()
		}
		return nil
	}})
	n := h.start()
	defer h.stop()
	n.SetMap(chainsOn(1, 1, on(0), on(1), on(2)))
	waitForDataChain(t, n, on(0))
	id := putChunk(t, n, on(0), 1, 7, []byte("content"))
	time.Sleep(time.Minute)
	isReady.Store(true)
	test(n, func() { _, _ = readChunk(n, dataChain, on(2), id, 0, 7) })
}

func TestCachedReadsDoNotHideAHungRead(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var reads atomic.Int64
		release := make(chan struct{})
		hangFirst := func() {
			if reads.Add(1) == 1 {
				<-release
			}
		}
		withReads(t, hangFirst, func(n *Node, read func()) {
			n.RequestScrub("a")
			for range 18 {
				time.Sleep(time.Second)
				read()
			}
			err := n.Failure(disk1(2))
			close(release)
			synctest.Wait()
			require.ErrorIs(t, err, ErrHung)
		})
	})
}

func TestDiskWithALongQueueOfReadsDoesNotFail(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		turns := time.Tick(time.Second)
		withReads(t, func() { <-turns }, func(n *Node, read func()) {
			var reads sync.WaitGroup
			for range 40 {
				reads.Go(read)
			}
			reads.Wait()
			require.NoError(t, n.Failure(disk1(2)))
		})
	})
}

func TestScrubNoticesTheReadsOfClients(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		withReads(t, func() {}, func(n *Node, read func()) {
			target := scrubTarget{node: n, disk: n.disks()[disk1(0)]}
			synctest.Wait()
			for range minBusyRequests {
				require.False(t, target.IsBusy())
				read()
			}
			require.True(t, target.IsBusy())
		})
	})
}

func TestOnlyHardDisksOfNewClustersHaveTheLongerScrubInterval(t *testing.T) {
	view := &Node{}
	view.cfg.Scrub.Interval, view.cfg.HardDiskScrubInterval = time.Hour, 2*time.Hour
	stores := []chain.Store{{ID: disk1(0)}, {ID: disk1(1), Class: chain.ClassSSD}}
	view.cmap.Store(&chain.Map{Feature: chain.FeatureDiskOrder, Stores: stores})
	require.Equal(t, time.Hour, view.scrubInterval(disk1(0)), "an upgraded cluster")
	view.cmap.Store(&chain.Map{Feature: chain.FeatureDiskOrder, FirstFeature: chain.FeatureDiskOrder, Stores: stores})
	require.Equal(t, 2*time.Hour, view.scrubInterval(disk1(0)))
	require.Equal(t, time.Hour, view.scrubInterval(disk1(1)))
}
