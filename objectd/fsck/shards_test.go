package fsck

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/objectd/erasure"
	"catena/objectd/store"
)

// group has the code 2+1. Position i is on store i.
const group chain.ChainID = 3

var groupCode = chain.Code{K: 2, M: 1}

func positionKey(number int) store.Key {
	return store.Key{Chain: group + chain.ChainID(number), Incarnation: 1}
}

const shardSize = 4096

// shardOf returns a shard that fixture.damage finds under a key. The data shards of the object s are those of p and q.
func shardOf(key string) []byte { return bytes.Repeat([]byte(key), shardSize) }

// withGroup adds a coding group and the coded object s to the fixture.
func withGroup(t *testing.T, test func(*fixture)) {
	withFixture(t, func(f *fixture) {
		shards, err := erasure.Encode(groupCode, slices.Concat(shardOf("p"), shardOf("q")), func(size int) []byte { return make([]byte, size) })
		require.NoError(f.t, err)
		for i, shard := range shards {
			k := positionKey(i)
			f.m.Chains[k.Chain] = chain.Config{
				Chain: k.Chain, Kind: chain.KindCoded, Serving: f.m.Chains[1].Serving[i : i+1], Shard: chain.Shard{Code: groupCode, Number: uint8(i)},
			}
			f.append(i, store.CreateReplica(k, chain.KindData))
			f.setShard("s", shard, i)
		}
		e := tablet.Extent{Chain: group, Chunk: chunkOf("s"), Length: 2 * shardSize, Code: groupCode, ShardSize: shardSize}
		f.do("s", &tablet.PutObject{Object: tablet.Object{Size: 2 * shardSize, Layout: tablet.Layout{Kind: tablet.LayoutExtents, Extents: []tablet.Extent{e}}}})
		f.install(f.rows(), 0, 1, 2)
		test(f)
	})
}

func (f *fixture) setShard(key string, b []byte, numbers ...int) {
	for _, i := range numbers {
		f.setChunkOf(positionKey(i), key, b, i)
	}
}

func (f *fixture) silence(number int) {
	f.before = func(q Request) error {
		if q.Chain == positionKey(number).Chain {
			return errors.New("no answer")
		}
		return nil
	}
}

func (f *fixture) beginRebuild(number int) {
	f.setShard("s", nil, number)
	f.m.Pending = map[chain.ChainID]bool{positionKey(number).Chain: true}
}

func (f *fixture) deleteCoded() {
	f.do("s", &tablet.DeleteObject{})
	f.install(f.rows(), 0, 1, 2)
}

func TestEachFindingOfShards(t *testing.T) {
	const readable = "; the chunk can be read"
	for name, tt := range map[string]struct {
		corrupt                 func(*fixture)
		want, detail, unchecked string
	}{
		"healthy": {corrupt: func(*fixture) {}},
		"missing": {func(f *fixture) { f.setShard("s", nil, 2) }, "missing_shard s [2]", ": missing" + readable, ""},
		"damaged": {func(f *fixture) { f.damage("q", 1) }, "damaged_shard s [1]", readable, ""},
		"short":   {func(f *fixture) { f.setShard("s", content("p"), 0) }, "altered_shard s [0]", "4096 bytes", ""},
		"altered": {func(f *fixture) { f.setShard("s", shardOf("x"), 2) }, "wrong_parity s [0 1 2]", "shards 0, 1, 2", ""},
		"orphan":  {func(f *fixture) { f.setShard("o", shardOf("x"), 1, 2) }, "extra_chunk o [1 2]", "no row", ""},

		"missing and damaged":    {func(f *fixture) { f.setShard("s", nil, 2); f.damage("p", 0) }, "unreadable_chunk s [0 2]", "2 shards lack", ""},
		"absent":                 {func(f *fixture) { f.silence(0) }, "", "", "chain 3: "},
		"absent and missing":     {func(f *fixture) { f.silence(0); f.setShard("s", nil, 1) }, "missing_shard s [1]", "too few positions", "chain 3: "},
		"rebuilding":             {func(f *fixture) { f.beginRebuild(1) }, "", "", "chain 4: the position is still being rebuilt"},
		"rebuilding and missing": {func(f *fixture) { f.beginRebuild(1); f.setShard("s", nil, 0) }, "unreadable_chunk s [0 1]", "", ""},

		"deleted and damaged": {func(f *fixture) { f.deleteCoded(); f.damage("p", 0); f.damage("q", 1) }, "damaged_shard s [0 1]", awaitsRemoval, ""},
		"deleted and gone":    {func(f *fixture) { f.deleteCoded(); f.setShard("s", nil, 0, 1, 2) }, "release_without_chunks s [0]", "", ""},
		"deleted and absent":  {func(f *fixture) { f.deleteCoded(); f.setShard("s", nil, 1, 2); f.silence(0) }, "", "", "chain 3: "},
	} {
		t.Run(name, func(t *testing.T) {
			withGroup(t, func(f *fixture) {
				tt.corrupt(f)
				r := f.check(2, twoDays).Run(f.t.Context())
				require.Equal(f.t, tt.want, strings.Join(summary(r.Findings), ", "))
				if tt.want != "" {
					require.Contains(f.t, r.Findings[0].Detail, tt.detail)
				}
				require.Len(f.t, r.Unchecked, min(len(tt.unchecked), 1))
				require.Contains(f.t, strings.Join(r.Unchecked, ""), tt.unchecked)
			})
		})
	}
}

func TestACodedChunkCountsOnce(t *testing.T) {
	withGroup(t, func(f *fixture) {
		r := f.check(1, 0).Run(f.t.Context())
		require.Equal(f.t, []int64{5, 4*objectSize + 2*shardSize}, []int64{r.Chunks, r.ChunkBytes})
	})
}

func TestRemovalBetweenTwoPositionsIsNotReported(t *testing.T) {
	withGroup(t, func(f *fixture) {
		remove := sync.OnceFunc(func() {
			f.deleteCoded()
			f.setShard("s", nil, 0, 1, 2)
			f.install(f.rows("release row s"), 0, 1, 2)
		})
		f.before = func(q Request) error {
			if q.Chain == positionKey(1).Chain {
				remove()
			}
			return nil
		}
		r := f.check(0, twoDays).Run(f.t.Context())
		require.Empty(f.t, append(summary(r.Findings), r.Unchecked...))
	})
}
