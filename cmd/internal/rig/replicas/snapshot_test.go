package replicas

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/node/census"
	"catena/objectd/store"
)

// held has the chunks of each store that is not lost. Each letter is a chunk of 10 bytes.
type held map[byte]string

// snapshotOf returns a snapshot of a chain with the members 1 to 3, and the joiner 4.
func snapshotOf(stores held) *Snapshot {
	replica := func(n byte) chain.ReplicaID { return chain.ReplicaID{Store: chain.StoreID{n}, Incarnation: 1} }
	cfg := chain.Config{Factor: 3, Serving: []chain.ReplicaID{replica(1), replica(2), replica(3)}, Syncing: []chain.ReplicaID{replica(4)}}
	s := &Snapshot{Map: &chain.Map{Chains: map[chain.ChainID]chain.Config{7: cfg}}}
	for n, letters := range stores {
		chunks := census.Sizes{}
		for _, letter := range letters {
			chunks[chain.ChunkID{Blob: chain.BlobID{15: byte(letter)}, Ordinal: 2}] = 10
		}
		s.add(chain.StoreID{n}, census.Replicas{{Chain: 7, Incarnation: 1}: chunks})
	}
	return s
}

func rangeOf(least, most int64) Range {
	return Range{Amount{least, 10 * least}, Amount{most, 10 * most}}
}

func TestBoundsOfUncopiedChunks(t *testing.T) {
	for name, c := range map[string]struct {
		before, after held
		want          Range
	}{
		"complete":           {held{1: "a", 2: "a", 3: "a"}, held{1: "ab", 2: "ab", 3: "ab"}, rangeOf(0, 0)},
		"lost member":        {held{1: "ab", 2: "ab"}, held{1: "ab", 2: "ab"}, rangeOf(2, 2)},
		"joiner rests":       {held{1: "abc", 2: "abc", 4: "a"}, held{1: "abc", 2: "abc", 4: "a"}, rangeOf(2, 2)},
		"joiner copies":      {held{1: "abc", 2: "abc", 4: ""}, held{1: "abc", 2: "abc", 4: "a"}, rangeOf(2, 3)},
		"write":              {held{1: "a", 2: "a"}, held{1: "ab", 2: "ab"}, rangeOf(1, 2)},
		"write to a joiner":  {held{1: "ab", 2: "ab", 4: ""}, held{1: "abc", 2: "abc", 4: "c"}, rangeOf(1, 3)},
		"write that failed":  {held{1: "ab", 2: "a"}, held{1: "ab", 2: "a"}, rangeOf(1, 2)},
		"only a second copy": {held{1: "ab", 4: "ab"}, held{1: "ab", 4: "ab"}, rangeOf(2, 2)},
	} {
		require.Equal(t, []Range{c.want}, Between(snapshotOf(c.before), snapshotOf(c.after)).Uncopied, name)
	}
}

func TestBoundsOfAStoreCoverAChunkThatReplacesAnother(t *testing.T) {
	got := Between(snapshotOf(held{1: "ab", 2: "a"}), snapshotOf(held{1: "bc", 4: "a"})).Stores
	require.Equal(t, map[chain.StoreID]Range{{1}: rangeOf(1, 3), {4}: rangeOf(0, 1)}, got)
}

func TestSnapshotsOfNodesAreMerged(t *testing.T) {
	first, second := snapshotOf(held{1: "ab"}), snapshotOf(held{2: "ac"})
	first.Map, second.Map = &chain.Map{Version: 5}, nil
	var got Snapshot
	for _, s := range []*Snapshot{first, second} {
		report := census.Report{Map: s.Map, Stores: map[chain.StoreID]census.Replicas{{9}: {}}}
		for at, sizes := range s.chunks {
			report.Stores[at.store] = census.Replicas{at.key: sizes}
		}
		body, err := report.Encode()
		require.NoError(t, err)
		require.NoError(t, got.Merge(body))
	}
	require.EqualValues(t, 5, got.Map.Version)
	require.True(t, got.stores[chain.StoreID{9}], "an empty store is not a lost one")
	got.RemoveStores([]string{chain.StoreID{9}.String()})
	require.NoError(t, got.CheckEqual(snapshotOf(held{1: "ab", 2: "ac"})))
	require.Error(t, got.CheckEqual(snapshotOf(held{1: "ab", 2: "ab"})))
	require.Error(t, got.CheckEqual(snapshotOf(held{1: "ab", 2: "ac", 3: ""})))
}

func TestAStoreInUseListsItsDataReplicas(t *testing.T) {
	stores, _ := storesWithShards(t, [][]byte{[]byte("abc"), []byte("def")})
	id, done := chain.StoreID{1}, make(chan error)
	stores.stores[id].Append(func(err error) { done <- err }, store.CreateReplica(store.Key{Chain: 9, Incarnation: 1}, chain.KindIndex))
	require.NoError(t, <-done)
	s := Snapshot{Map: &chain.Map{}}
	require.NoError(t, s.AddStore(id, stores.stores[id]))
	require.Equal(t, Amount{2, 6}, s.Count().Stores[id])
}

func TestALostStoreHasNoChunks(t *testing.T) {
	s := snapshotOf(held{1: "a", 2: "a", 3: "a"})
	s.RemoveStores([]string{chain.StoreID{3}.String()})
	require.NoError(t, s.CheckEqual(snapshotOf(held{1: "a", 2: "a"})))
}
