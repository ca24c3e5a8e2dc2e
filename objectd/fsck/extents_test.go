package fsck

import (
	"bytes"
	"encoding/hex"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/disksort"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// addScattered adds n objects, every other one coded, whose chunk ids are unrelated to their keys. Long keys make the rows large.
func (f *fixture) addScattered(n int) {
	random, zeros := rand.NewChaCha8([32]byte{}), make([]byte, shardSize) // shards of zeros have the right parity
	var seals sync.WaitGroup
	write := func(i int, k store.Key, h data.Header) {
		require.NoError(f.t, f.stores[i].Reserve(k, h))
		sums, err := f.stores[i].WriteFrame(k, h.ID, 0, zeros, func() {})
		require.NoError(f.t, err)
		seals.Add(1)
		f.stores[i].Seal(k, h, sums, func(error) { seals.Done() }) // the check would miss the chunk
	}
	for object := range n {
		name := make([]byte, 450)
		_, _ = random.Read(name)
		h := data.Header{Bucket: bucket, Key: hex.EncodeToString(name), Stamp: f.tablet.WallMs, Size: shardSize}
		_, _ = random.Read(h.ID.Blob[:])
		e := tablet.Extent{Chain: dataKey.Chain, Chunk: h.ID, Length: shardSize}
		keys := []store.Key{dataKey, dataKey, dataKey}
		if object%2 == 1 {
			e.Chain, e.Code, e.ShardSize = group, groupCode, shardSize
			keys = []store.Key{positionKey(0), positionKey(1), positionKey(2)}
		}
		f.do(h.Key, &tablet.PutObject{Object: tablet.Object{Size: shardSize, Layout: tablet.Layout{Kind: tablet.LayoutExtents, Extents: []tablet.Extent{e}}}})
		for i, k := range keys {
			write(i, k, h)
		}
	}
	seals.Wait()
	rows := f.rows()
	for i, st := range f.stores {
		f.append(i, store.BeginInstall(indexKey))
		for page := range slices.Chunk(rows, 50) {
			f.wait(func(done func(error)) { st.InstallPage(indexKey, index.Page{Rows: page}, done) })
		}
		require.NoError(f.t, st.EndInstall(indexKey, f.tablet.Applied))
	}
}

// withSmallCaches opens the stores again with room for few blocks of rows. The disks then count the reads of all files.
func (f *fixture) withSmallCaches(test func()) {
	const memTableBytes = 256 << 10
	for i, st := range f.stores {
		require.NoError(f.t, st.Close())
		cache := store.NewCache(memTableBytes + 512<<10)
		defer cache.Close()
		f.heads[i].Ignore = func(op vfs.Op) bool { return op.Kind != vfs.OpRead }
		st, err := store.Open(store.Config{
			FS: f.heads[i], Dir: "/s", StoreID: storeID(i), DecodeRows: tablet.DecodeRows, Logger: slog.New(slog.DiscardHandler),
			Cache: cache, MemTableBytes: memTableBytes,
		})
		require.NoError(f.t, err)
		defer st.Close()
		f.stores[i] = st
	}
	synctest.Wait() // compactions also read
	test()
}

// The larger store has over a hundred times the extents that are sorted at once. The scratch file shares the disk of the tails.
func TestRowsAndChunksAreComparedWithoutASeekForEach(t *testing.T) {
	const small, large = 800, 3200
	for _, n := range []int{small, large} {
		withGroup(t, func(f *fixture) {
			f.addScattered(n)
			f.withSmallCaches(func() {
				c := f.check(100, twoDays)
				c.cfg.Sort = disksort.Config{FS: f.heads[2], Dir: "/sort", Memory: 28 << 10}
				r, seeks, read := f.cost(c)
				f.t.Logf("%d objects: %d seeks, %d bytes", n, seeks, read)
				require.Empty(f.t, append(summary(r.Findings), r.Unchecked...))
				require.EqualValues(f.t, n+5, r.Chunks)
				require.Less(f.t, seeks, n/12)
				require.Less(f.t, read, int64(n)*20<<10)
				if n == large {
					return
				}
				c = f.check(100, twoDays)
				c.cfg.Sort.Memory = 28 << 10
				byKey, seeks, _ := f.cost(c)
				f.t.Logf("%d objects without room to sort: %d seeks", n, seeks)
				require.Equal(f.t, r, byKey)
				require.Greater(f.t, seeks, n/4, "the caches must be too small for the rows")
			})
		})
	}
}

// Each finding is made once, wherever the sort fails.
func TestAFailedSortChangesNoFinding(t *testing.T) {
	withGroup(t, func(f *fixture) {
		f.addObjects(5)
		f.setChunk("0AB1", nil, 0)
		f.setChunk("b", content("b")[1:], 2)
		f.setChunk("x", content("x"), 1)
		f.setShard("0AC2", nil, 1)
		f.setShard("o", shardOf("x"), 2)
		run := func(sort disksort.Config) Report {
			c := f.check(2, twoDays)
			c.cfg.Sort, c.cfg.Quick = sort, true
			r := c.Run(f.t.Context())
			slices.SortFunc(r.Findings, func(a, b Finding) int { return bytes.Compare(a.Owner, b.Owner) })
			return r
		}
		want := run(disksort.Config{})
		const findings = "missing_chunk 0AB1 [0], missing_shard 0AC2 [1], short_chunk b [2], extra_chunk o [2], extra_chunk x [1]"
		require.Equal(f.t, findings, strings.Join(summary(want.Findings), ", "))
		require.Equal(f.t, want, run(disksort.Config{Memory: 100}), "without room")
		for damaged, size := int64(0), int64(1); damaged < size; damaged += 40 {
			disk := vfs.NewMem()
			damage := func(op vfs.Op) error {
				if size = max(size, op.Off+op.N); op.Kind != vfs.OpRead {
					return nil
				}
				file, err := disk.OpenRW(op.Name)
				require.NoError(f.t, err)
				_, err = file.WriteAt([]byte{0xEE}, damaged)
				return errors.Join(err, file.Close())
			}
			require.Equal(f.t, want, run(disksort.Config{FS: &vfs.Hook{FS: disk, Before: damage}, Dir: "/sort", Memory: 600}), "damage at %d", damaged)
		}
	})
}

func TestChangesAfterTheSortAreNotReported(t *testing.T) {
	withGroup(t, func(f *fixture) {
		change := sync.OnceFunc(func() {
			f.setChunk("n", content("n"), 0, 1, 2)
			l := tablet.Layout{Kind: tablet.LayoutExtents, Extents: []tablet.Extent{{Chain: 2, Chunk: chunkOf("n"), Length: objectSize}}}
			f.do("n", &tablet.PutObject{Object: tablet.Object{Size: objectSize, Layout: l}})
			f.do("a", &tablet.DeleteObject{})
			f.do("s", &tablet.DeleteObject{})
			f.install(f.rows("release row a", "release row s"), 0, 1, 2)
			f.setChunk("a", nil, 0, 1, 2)
			f.setShard("s", nil, 0, 1, 2)
		})
		f.before = func(q Request) error {
			if q.Op == OpCopies {
				change()
			}
			return nil
		}
		r := f.check(0, twoDays).Run(f.t.Context())
		require.Empty(f.t, append(summary(r.Findings), r.Unchecked...))
		require.Zero(f.t, r.Unreferenced)
	})
}

func TestTheRowOfAnotherKeyClaimsNoChunk(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.setChunk("x", content("x"), 0, 1, 2)
		l := tablet.Layout{Kind: tablet.LayoutExtents, Extents: []tablet.Extent{{Chain: 2, Chunk: chunkOf("x"), Length: objectSize}}}
		f.do("y", &tablet.PutObject{Object: tablet.Object{Size: objectSize, Layout: l}})
		f.install(f.rows(), 0, 1, 2)
		require.Equal(f.t, []string{"altered_chunk y [0 1 2]", "extra_chunk x [0 1 2]"}, summary(f.check(0, twoDays).Run(f.t.Context()).Findings))
	})
}

func FuzzReferenceRecord(f *testing.F) {
	f.Add([]byte("owner"), uint64(3), uint32(1), uint32(4096), uint8(2), uint8(1))
	f.Add([]byte{}, uint64(1<<63), uint32(1<<31), uint32(1), uint8(0), uint8(0))
	f.Fuzz(func(t *testing.T, owner []byte, on uint64, ordinal, size uint32, k, m uint8) {
		chunk := Chunk{chain.ChunkID{Blob: chunkOf(string(owner)).Blob, Ordinal: ordinal}, append([]byte{}, owner...)}
		e := tablet.Extent{Chain: chain.ChainID(on), Chunk: chunk.ID, Code: chain.Code{K: k, M: m}, ShardSize: size}
		wantRefs, wantStripes := []reference(nil), []*stripe{{Chunk: chunk, extent: e}}
		if e.Code.IsZero() {
			e.Offset, e.Length, e.ShardSize = size/2, size-size/2, 0
			wantRefs, wantStripes = []reference{{Chunk: chunk, chain: e.Chain, end: size}}, nil
		}
		refs, stripes := parseReferences([][]byte{encodeReference(owner, e)})
		require.Equal(t, wantRefs, refs)
		require.Equal(t, wantStripes, stripes)
	})
}
