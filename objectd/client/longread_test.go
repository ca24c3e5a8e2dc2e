package client

import (
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
)

var allPositions = []int{0, 1, 2, 3, 4, 5}

// readChunksAtOnce reads the chunk n times, and returns the number of reads at each position.
func (h *hostNode) readChunksAtOnce(t *testing.T, n int) (reads [6]int) {
	h.fault = func(int) error { time.Sleep(40 * time.Millisecond); return nil }
	var all sync.WaitGroup
	for range n {
		all.Go(func() {
			if got, err := h.readWhole(t.Context()); err != nil || !slices.Equal(h.content, got[:len(h.content)]) {
				t.Errorf("wrong bytes, or %v", err)
			}
		})
	}
	all.Wait()
	for _, number := range h.takeAsked() {
		reads[number]++
	}
	return reads
}

func TestWholeReadsSeekOnceForEachShardAndUseAllLocalDisks(t *testing.T) {
	withHost(t, allPositions, func(t *testing.T, h *hostNode) {
		require.True(t, h.c.IsLocal(h.e))
		require.Equal(t, [6]int{1, 1, 1, 1, 0, 0}, h.readChunksAtOnce(t, 1))
		require.Equal(t, [6]int{2, 2, 2, 2, 2, 2}, h.readChunksAtOnce(t, 3))
		h.m.Stores[1].State = chain.StoreFailed
		require.Equal(t, [6]int{4, 0, 4, 4, 4, 4}, h.readChunksAtOnce(t, 5))
		require.EqualValues(t, 9*4*h.e.ShardSize, h.bytesRead)

		h.own = []int{0, 2, 3, 4, 5}
		require.True(t, h.c.IsLocal(h.e), "the other store is absent")
		h.own = h.own[1:]
		require.False(t, h.c.IsLocal(h.e))
	})
}

// singleServer is a fakeNode that has all stores.
type singleServer struct{ *fakeNode }

func (singleServer) IsLocal(chain.StoreID) bool { return true }

// readCopiesAtOnce makes n reads of one chunk. It returns the number of reads of each replica, sorted.
func readCopiesAtOnce(t *testing.T, n, size int, read func(chain.ReplicaID)) []int {
	var mu sync.Mutex
	reads := map[chain.ReplicaID]int{}
	node := &fakeNode{m: cmap(), read: func(r chain.ReplicaID, _ []byte) error {
		mu.Lock()
		reads[r]++
		mu.Unlock()
		read(r)
		return nil
	}}
	c, err := New(Config{Node: singleServer{node}})
	require.NoError(t, err)
	defer c.Close()
	var all sync.WaitGroup
	for range n {
		all.Go(func() {
			if _, err := c.Read(t.Context(), tablet.Extent{Chain: 10}, make([]byte, size), 0); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	time.Sleep(time.Minute)
	mu.Lock()
	defer mu.Unlock()
	return slices.Sorted(maps.Values(reads))
}

func TestLongReadsOfCopiesUseAllLocalDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		require.Equal(t, []int{2, 2, 2}, readCopiesAtOnce(t, 6, 2<<20, func(chain.ReplicaID) { time.Sleep(20 * time.Millisecond) }))
	})
}

func TestReadsInTheQueueOfABusyDiskAreNotRepeated(t *testing.T) {
	const reads = 120
	for each, isRepeated := range map[time.Duration]bool{19 * time.Millisecond: false, 200 * time.Millisecond: true} {
		synctest.Test(t, func(t *testing.T) {
			cfg, head := cmap().Chains[10], make(chan struct{}, 1)
			total := 0
			for _, n := range readCopiesAtOnce(t, reads, 4096, func(r chain.ReplicaID) {
				if r == cfg.Reader(chain.ChunkID{}) {
					head <- struct{}{}
					time.Sleep(each)
					<-head
				}
			}) {
				total += n
			}
			require.Equal(t, isRepeated, total > reads, "%d reads of %s", total, each)
		})
	}
}

func TestAReadThatHangsIsLateAlthoughItsStoreServesOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hangs, stop := make(chan struct{}), make(chan struct{})
		defer close(hangs)
		n := &fakeNode{m: cmap(), read: func(chain.ReplicaID, []byte) error { <-hangs; return nil }}
		c, began := newClient(t, n), time.Now()
		c.startRead(t.Context(), replica(1), tablet.Extent{}, nil, func(n readResult) {
			if n.late {
				close(stop)
			}
		})
		for range 100 {
			c.work.of(replica(1).Store).Add(busyWork)
			select {
			case <-stop:
				require.Equal(t, maxBusyWait, time.Since(began))
				return
			case <-time.After(lateAfter / 7):
			}
		}
		t.Fatal("the read is not late")
	})
}
