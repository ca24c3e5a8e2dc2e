package objectd

import (
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/longtest"
	"catena/objectd/store"

	"github.com/stretchr/testify/require"
)

// mapWithoutFirst returns a map in which the first replica has left both chains.
func mapWithoutFirst(version uint64) *chain.Map { return chainsOn(version, 2, on(1), on(2)) }

// mapDiscardingFirst returns the same map, in which the first replica is also discarded.
func mapDiscardingFirst(version uint64) *chain.Map {
	m := mapWithoutFirst(version)
	m.Discarded = map[chain.ChainID][]chain.ReplicaID{indexChain: {on(0)}, dataChain: {on(0)}}
	return m
}

// A replica that left its chain is kept until the masters discard it. Then its chunks are
// removed in batches, because all writes of the disk wait while the store drops those that are left.
// A restart in between changes nothing.
func TestDiscardedReplicaIsRemoved(t *testing.T) {
	longtest.Skip(t)
	synctest.Test(t, func(t *testing.T) {
		h, n := onThree(t)
		const chunks = removeBatch + 10
		for i := range chunks {
			putChunkAs(t, n, on(0), 1, chain.ChunkID{Ordinal: uint32(i + 1)}, []byte("content"))
		}
		n.SetMap(mapWithoutFirst(2))
		time.Sleep(time.Hour)
		require.Equal(t, chunks, n.Stats(t.Context())[disk1(0)].Chunks)
		h.stop()
		n = h.start()
		n.SetMap(mapDiscardingFirst(3))
		n.SetMap(mapDiscardingFirst(4)) // while the removal is running

		// The loop sees how many chunks are left when the store drops the replica.
		dropped := chunks
		for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(removePause / 4) {
			if left := n.disks()[disk1(0)].st.Stats().Chunks; left > 0 {
				dropped = left
			}
		}
		require.LessOrEqual(t, dropped, removeBatch)
		require.Empty(t, n.replicas.on(n.disks()[disk1(0)]))
		require.Zero(t, n.Stats(t.Context())[disk1(0)].Chunks)
		require.Equal(t, chunks, n.Stats(t.Context())[disk1(1)].Chunks)
		h.stop()
		n = h.start()
		require.Empty(t, n.disks()[disk1(0)].found, "the removal is durable")
		n.SetMap(mapDiscardingFirst(5))
		order(t, n, on(1), 1)
		h.stop()
	})
}

// Power was cut every few seconds. Each restart waited ten seconds for the members to compare their chunks, so nothing was
// ever removed. The disk was filled from scratch several times, until all writes got 507.
func TestRemovalBeginsSoonAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, n := onThree(t)
		putChunkAs(t, n, on(0), 1, chain.ChunkID{Ordinal: 1}, []byte("content"))
		n.SetMap(mapWithoutFirst(2))
		h.stop()
		n = h.start()
		n.SetMap(mapDiscardingFirst(3))
		time.Sleep(3 * time.Second)
		require.Zero(t, n.Stats(t.Context())[disk1(0)].Chunks)
		h.stop()
	})
}

// Regression: a replica that could not be restored was replaced by a new incarnation, but
// its space was never freed.
func TestReplicaThatCannotBeRestoredIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, n := onThree(t)
		putChunk(t, n, on(0), 1, 1, []byte("content"))
		key := store.Key{Chain: dataChain, Incarnation: 1}
		d := n.disks()[disk1(0)]
		require.NoError(t, d.change(func(done func(error)) { d.st.Append(done, store.State(key, chain.KindData, []byte{0xff})) }))
		h.stop()
		n = h.start()
		n.SetMap(chainsOn(2, 2, on(1), on(2)))
		require.Error(t, n.replicas.lostReason(address{dataChain, on(0)}))
		time.Sleep(time.Minute)
		require.Equal(t, 1, n.Stats(t.Context())[disk1(0)].Chunks)
		n.SetMap(mapDiscardingFirst(3))
		waitFor(t, time.Minute, func() bool { return n.Stats(t.Context())[disk1(0)].Chunks == 0 })
		h.stop()
		n = h.start()
		require.Empty(t, n.disks()[disk1(0)].found)
		h.stop()
	})
}

// A newer incarnation serves on the same disk, but the chain was filled without a chunk. The old one has the
// last copy, which cannot be read at first. It used to be removed.
func TestOldIncarnationKeepsChunksThatMembersLack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, 2)
		n := h.start()
		n.SetMap(chainsOn(1, 1, on(0), on(1)))
		content := []byte("the last copy")
		id := putChunk(t, n, on(0), 1, 7, content)
		other := putChunk(t, n, on(0), 1, 8, []byte("other"))
		cfg := chainsOn(2, 2, on(0)).Chains[dataChain]
		key := store.Key{Chain: dataChain, Incarnation: 1}
		lacks := data.MarshalState(&data.State{Config: cfg, Boot: 1, Lost: []data.Header{{ID: id, Size: uint32(len(content))}}})
		d := n.disks()[disk1(0)]
		require.NoError(t, d.change(func(done func(error)) {
			d.st.Append(done, store.Remove(key, []chain.ChunkID{id}), store.State(key, chain.KindData, lacks))
		}))
		h.stop()
		replaceContent(t, h.mems[1], content, damage(content))

		n = h.start()
		rejoined := chain.ReplicaID{Store: disk1(1), Incarnation: 2}
		joining := chainsOn(3, 3, on(0))
		c := joining.Chains[dataChain]
		c.Factor, c.Syncing = 2, []chain.ReplicaID{rejoined}
		joining.Chains[dataChain] = c
		n.SetMap(joining)
		time.Sleep(10 * time.Second)
		n.SetMap(chainsOn(4, 4, on(0), rejoined))
		time.Sleep(5 * time.Minute)
		left, _, err := n.disks()[disk1(1)].st.List(key, chain.ChunkID{}, 10)
		require.NoError(t, err)
		require.Len(t, left, 1, "chunk %s is not needed", other)
		require.Equal(t, id, left[0].Header.ID)

		h.stop()
		replaceContent(t, h.mems[1], damage(content), content)
		n = h.start()
		n.SetMap(chainsOn(5, 4, on(0), rejoined))
		time.Sleep(2 * time.Minute)
		for _, r := range []chain.ReplicaID{on(0), rejoined} {
			b, err := readChunk(n, dataChain, r, id, 0, uint32(len(content)))
			require.NoError(t, err)
			require.Equal(t, content, b)
		}
		require.Nil(t, n.replicas.lookup(address{dataChain, on(1)}), "nothing needs it any more")
		h.stop()
	})
}

func TestMembersAreNotDiscarded(t *testing.T) {
	older, newer := on(0), chain.ReplicaID{Store: disk1(0), Incarnation: 3}
	m := chainsOn(1, 1, on(1), on(2))
	m.Discarded = map[chain.ChainID][]chain.ReplicaID{dataChain: {{Store: disk1(0), Incarnation: 2}}}
	require.True(t, isDiscarded(m, address{dataChain, older}))
	require.False(t, isDiscarded(m, address{dataChain, newer}), "it joined later")
	require.False(t, isDiscarded(m, address{indexChain, older}), "only the data chain discarded it")
	require.False(t, isDiscarded(m, address{dataChain, on(1)}))
	c := m.Chains[dataChain]
	c.Recoverable = append(c.Recoverable, older)
	m.Chains[dataChain] = c
	require.False(t, isDiscarded(m, address{dataChain, older}), "it holds acknowledged writes")
}

// Regression: ListChunks used a store that Stop was closing.
func TestListChunksEntersTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, n := onThree(t)
		putChunk(t, n, on(0), 1, 1, []byte("content"))
		l, _, err := n.ListChunks(t.Context(), dataChain, on(0), chain.ChunkID{}, 10)
		require.NoError(t, err)
		require.Len(t, l, 1)
		d := n.disks()[disk1(0)]
		d.inUse.Lock()
		d.closed = true
		d.inUse.Unlock()
		_, _, err = n.ListChunks(t.Context(), dataChain, on(0), chain.ChunkID{}, 10)
		require.ErrorContains(t, err, "node stopped")
		h.stop()
	})
}

// Regression: a child that a crash had interrupted kept its rows until the next restart.
func TestUnfinishedChildIsRemovedOnceItIsDiscarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, n := onThree(t)
		child := store.Key{Chain: 99, Incarnation: on(0).Incarnation}
		n.disks()[disk1(0)].st.Append(func(error) {}, store.CreateReplica(child, chain.KindIndex))
		h.stop()
		n = h.start()
		defer h.stop()
		existsAfterMap := func(version uint64, discarded ...chain.ReplicaID) bool {
			m := chainsOn(version, 1, on(0), on(1), on(2))
			m.Discarded = map[chain.ChainID][]chain.ReplicaID{child.Chain: discarded}
			n.SetMap(m)
			time.Sleep(time.Second)
			_, err := n.disks()[disk1(0)].st.Applied(child)
			return err == nil
		}
		require.True(t, existsAfterMap(2))
		parent := n.replicas.lookup(address{indexChain, on(0)}).(*indexReplica)
		parent.split.running.Store(true)
		require.True(t, existsAfterMap(3, on(0)), "the parent may be writing it")
		parent.split.running.Store(false)
		require.False(t, existsAfterMap(4, on(0)))
	})
}
