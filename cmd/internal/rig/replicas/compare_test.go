package replicas

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/erasure"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

func TestDifferencesAreFound(t *testing.T) {
	type sums = map[string]uint64
	good := contents{sums: sums{"needed": 1, "other": 2}}
	for name, c := range map[string]struct {
		replica               contents
		asTablet, asDataChain error
	}{
		"equal":                  {good, nil, nil},
		"other position":         {contents{applied: index.Applied{Digest: 1}, sums: good.sums}, ErrDiffer, nil},
		"needed item is missing": {contents{sums: sums{"other": 2}}, ErrDiffer, ErrDiffer},
		"needed item differs":    {contents{sums: sums{"needed": 3, "other": 2}}, ErrDiffer, ErrDiffer},
		"other item is missing":  {contents{sums: sums{"needed": 1}}, ErrDiffer, nil},
	} {
		t.Run(name, func(t *testing.T) {
			for _, all := range [][]contents{{c.replica, good, good}, {good, c.replica, good}, {good, good, c.replica}} {
				require.ErrorIs(t, sameRows(all), c.asTablet)
				require.ErrorIs(t, sameChunks(all, []string{"needed"}), c.asDataChain)
			}
		})
	}
}

// Replicas were compared at the newest position of their rows, which is 0 before the first flush.
func TestTabletsAreComparedAtTheEndOfTheShortestLog(t *testing.T) {
	at := func(applied uint64, entries int) replica {
		return replica{Recovered: store.Recovered{Applied: index.Applied{Seq: applied}, Entries: make([]*index.Entry, entries)}}
	}
	require.EqualValues(t, 8, committedSeq([]replica{at(0, 9), at(2, 6), at(0, 8)}))
	require.EqualValues(t, 7, committedSeq([]replica{at(7, 0), at(2, 3)}), "the second has lost entries")
}

// Without a chunk that an object needs, any data chains passed.
func TestAComparisonWithoutChunksFails(t *testing.T) {
	stores, err := Open(&chain.Map{})
	require.NoError(t, err)
	_, err = stores.Compare()
	require.ErrorContains(t, err, "no object has a chunk")
}

// storesWithShards returns open stores with a group of the code 2+1, and the extent of its only chunk.
func storesWithShards(t *testing.T, shards [][]byte) (*Stores, tablet.Extent) {
	id := chain.ReplicaID{Store: chain.StoreID{1}, Incarnation: 1}
	st, err := store.Open(store.Config{FS: vfs.NewMem(), Dir: "/s", StoreID: id.Store, SegmentSize: 1 << 20, DecodeRows: tablet.DecodeRows})
	require.NoError(t, err)
	s := &Stores{m: &chain.Map{Chains: map[chain.ChainID]chain.Config{}}, stores: map[chain.StoreID]*store.Store{id.Store: st}, found: map[address]store.Recovered{}}
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	h, done := data.Header{ID: chain.ChunkID{Blob: chain.BlobID{1}}, Key: "k", Size: uint32(len(shards[0]))}, make(chan error, 1)
	for i, shard := range shards {
		k := store.Key{Chain: chain.ChainID(1 + i), Incarnation: 1}
		s.m.Chains[k.Chain], s.found[address{id.Store, k}] = chain.Config{Kind: chain.KindCoded, Serving: []chain.ReplicaID{id}}, store.Recovered{Key: k}
		st.Append(func(err error) { done <- err }, store.CreateReplica(k, chain.KindData))
		require.NoError(t, errors.Join(<-done, st.Reserve(k, h)))
		sums, err := st.WriteFrame(k, h.ID, 0, shard, func() {})
		require.NoError(t, err)
		st.Seal(k, h, sums, func(err error) { done <- err })
		require.NoError(t, <-done)
	}
	return s, tablet.Extent{Chain: 1, Chunk: h.ID, Code: chain.Code{K: 2, M: 1}, ShardSize: h.Size}
}

func TestShardsAreCompared(t *testing.T) {
	shards, err := erasure.Encode(chain.Code{K: 2, M: 1}, []byte("a chunk"), func(size int) []byte { return make([]byte, size) })
	require.NoError(t, err)
	s, e := storesWithShards(t, shards)
	items, err := s.compareChains(chain.Kind.HasChunks, []tablet.Extent{e})
	require.NoError(t, errors.Join(err, s.checkParity([]tablet.Extent{e})))
	require.Equal(t, 3, items)

	shards[2][0]++
	s, e = storesWithShards(t, shards)
	require.ErrorIs(t, s.checkParity([]tablet.Extent{e}), ErrDiffer)
}
