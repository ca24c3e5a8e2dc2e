package objectd

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/objectd/bubbletest"
	"catena/objectd/client"
	"catena/objectd/store"
	"catena/objectd/vfs"

	"github.com/stretchr/testify/require"
)

// A read from a disk that hangs may never end. The requests that wait for it must end nevertheless:
// each of them holds a slot of the service, also after the masters have replaced the replica.
func TestQueriesEndAlthoughTheDiskHangs(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newHost(t, 3)
		hang, release := h.hangIn(2, vfs.OpRead)
		h.cacheBytes = noCache // rows are read from the disk
		n := h.start()
		n.SetMap(chainsOn(1, 1, on(0), on(1), on(2)))
		order(t, n, on(0), 1)
		require.NoError(t, n.disks()[disk1(2)].st.Maintain()) // writes the rows to the disk
		c, err := client.New(client.Config{Node: n})
		require.NoError(t, err)
		defer c.Close()
		q := tablet.Query{Bucket: chain.BucketID{7}, Key: "key", Ask: tablet.AskObject{}}
		query := func(timeout time.Duration) error {
			ctx, cancel := context.WithTimeout(context.Background(), timeout)
			defer cancel()
			_, err := c.Query(ctx, q.Owner(), q)
			return err
		}
		require.NoError(t, query(time.Second))

		hang()
		var waiting sync.WaitGroup
		for range 100 {
			waiting.Go(func() { require.Error(t, query(time.Second)) })
		}
		waiting.Wait()
		for range 100 {
			waiting.Go(func() { require.NoError(t, query(time.Minute), "served by another disk") })
		}
		waitFor(t, time.Minute, func() bool { return h.master.failure(disk1(2)) != nil })
		n.SetMap(chainsOn(2, 2, on(0), on(1)))
		waiting.Wait()
		release()
		h.stop()
	})
}

// Regression: the removal of objects stopped for good if a disk hung during the search for orphans.
func TestListOfChunksEndsAlthoughTheDiskHangs(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newHost(t, 3)
		hang, release := h.hangIn(1, vfs.OpRead)
		h.cacheBytes = noCache // rows are read from the disk
		n := h.start()
		n.SetMap(chainsOn(1, 1, on(0), on(1), on(2)))
		putChunk(t, n, on(0), 1, 1, []byte("content"))
		require.NoError(t, n.disks()[disk1(1)].st.Maintain()) // writes the rows to the disk
		list := func(ctx context.Context) error {
			_, _, err := n.ListChunks(ctx, dataChain, on(1), chain.ChunkID{}, 10)
			return err
		}
		require.NoError(t, list(t.Context()))
		hang()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorContains(t, list(ctx), "before the query finished")
		require.ErrorContains(t, list(t.Context()), "store failed")
		release()
		h.stop()
	})
}

// Regression: a read of a damaged chunk also asked the other disks for a copy. If one of them hung, a joiner
// that needed the chunk was never filled.
func TestSearchForACopyEndsAlthoughADiskHangs(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newHost(t, 3)
		hang, release := h.hangIn(1, vfs.OpRead)
		n := h.start()
		n.SetMap(chainsOn(1, 1, on(0), on(1), on(2)))
		id := putChunk(t, n, on(0), 1, 1, []byte("content"))
		r := n.replicas.lookup(address{dataChain, on(0)}).(*dataReplica)
		info, err := r.disk.st.Chunk(r.key, id)
		require.NoError(t, err)
		b := make([]byte, 7)
		require.True(t, n.finder.readCopyOn(n.disks()[disk1(1)], dataChain, info.Chunk, b, 0))
		require.Equal(t, "content", string(b))
		hang()
		require.False(t, n.finder.readCopyOn(n.disks()[disk1(1)], dataChain, info.Chunk, b, 0))
		synctest.Wait() // the master is told after the read has ended
		require.Error(t, h.master.failure(disk1(1)))
		release()
		h.stop()
	})
}

// Regression: a request for the list of quarantined copies never ended if a disk hung.
func TestListOfTheQuarantineEndsAlthoughADiskHangs(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newHost(t, 3)
		hang, release := h.hangIn(1, vfs.OpRead)
		h.cacheBytes = noCache // rows are read from the disk
		n := h.start()
		n.SetMap(chainsOn(1, 1, on(0), on(1), on(2)))
		d, id := n.disks()[disk1(1)], putChunk(t, n, on(0), 1, 1, []byte("content"))
		key := store.Key{Chain: dataChain, Incarnation: 1}
		require.NoError(t, d.change(func(done func(error)) { d.st.Quarantine(key, []chain.ChunkID{id}, "test", done) }))
		require.NoError(t, d.st.Maintain()) // writes the rows to the disk
		copies := 0
		list := func() error {
			return n.EachQuarantined(func(chain.StoreID, store.QuarantinedChunk) bool { copies++; return true })
		}
		require.NoError(t, list())
		require.Equal(t, 1, copies)
		hang()
		require.ErrorContains(t, list(), "a call to the disk has not finished")
		require.NoError(t, list(), "the failed disk is left out")
		release()
		h.stop()
	})
}
