package export

import (
	"bytes"
	"context"
	"crypto/md5"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/chain/tablet/tablettest"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/export/folder"
	"catena/cmd/internal/node/export/stopped"
	"catena/objectd/disktest"
	"catena/objectd/erasure"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

const (
	objectSize = 8192
	// Position i of the group is on disk i. All disks have the tablet, and the last two the data chain.
	tabletChain, dataChain, group chain.ChainID = 1, 2, 3
)

var (
	testBucket = chain.BucketID{0xB0}
	testCode   = chain.Code{K: 2, M: 1}
)

// source is three stopped stores with small objects, copies and shards, whose keys have arrived in random order.
type source struct {
	t      *testing.T
	fs     *vfs.Mem
	dirs   []string
	stores []*store.Store
	keys   []string
	// cacheBytes is that of an export.
	cacheBytes int64
	// failing has the segments that cannot be read once the directories are open. It may be empty.
	failing string
}

func contentOf(key string) []byte {
	return bytes.Repeat([]byte(key), objectSize/len(key)+1)[:objectSize]
}

func (s *source) wait(start func(done func(error))) {
	done := make(chan error, 1)
	start(func(err error) { done <- err })
	require.NoError(s.t, <-done)
}

func (s *source) append(disk int, r store.Record) {
	s.wait(func(done func(error)) { s.stores[disk].Append(done, r) })
}

func replicaOf(id chain.ChainID) store.Key { return store.Key{Chain: id, Incarnation: 1} }

func (s *source) writeChunk(disk int, on chain.ChainID, key string, id chain.ChunkID, b []byte) {
	st, k, h := s.stores[disk], replicaOf(on), data.Header{ID: id, Bucket: testBucket, Key: key, Stamp: 1, Size: uint32(len(b))}
	require.NoError(s.t, st.Reserve(k, h))
	sums, err := st.WriteFrame(k, id, 0, b, func() {})
	require.NoError(s.t, err)
	s.wait(func(done func(error)) { st.Seal(k, h, sums, done) })
}

// put writes the chunks of an object, and returns its command.
func (s *source) put(n int, key string) *tablet.PutObject {
	id, content := chain.ChunkID{Blob: chain.BlobID(md5.Sum([]byte(key)))}, contentOf(key)
	e := tablet.Extent{Chain: dataChain, Chunk: id, Length: objectSize}
	switch n % 3 {
	case 0:
		return &tablet.PutObject{Object: tablet.Object{Size: objectSize, Layout: tablet.Layout{Kind: tablet.LayoutInline, Blob: id.Blob}}, Bytes: content}
	case 1: // two chunks, whose ids are not in the order of the object
		var extents []tablet.Extent
		for i, half := range [][]byte{content[:objectSize/2], content[objectSize/2:]} {
			e.Chunk.Ordinal, e.Length = uint32(1-i), objectSize/2
			s.writeChunk(1, dataChain, key, e.Chunk, half)
			s.writeChunk(2, dataChain, key, e.Chunk, half)
			extents = append(extents, e)
		}
		return &tablet.PutObject{Object: tablet.Object{Size: objectSize, Layout: tablet.Layout{Kind: tablet.LayoutExtents, Extents: extents}}}
	case 2:
		e.Chain, e.Code, e.ShardSize = group, testCode, objectSize/2
		shards, err := erasure.Encode(testCode, content, func(size int) []byte { return make([]byte, size) })
		require.NoError(s.t, err)
		for disk, shard := range shards {
			s.writeChunk(disk, group+chain.ChainID(disk), key, id, shard)
		}
	}
	return &tablet.PutObject{Object: tablet.Object{Size: objectSize, Layout: tablet.Layout{Kind: tablet.LayoutExtents, Extents: []tablet.Extent{e}}}}
}

// newSource returns a source whose keys end in a suffix.
func newSource(t *testing.T, objects int, suffix string) *source {
	s, root := &source{t: t, fs: vfs.NewMem()}, t.TempDir()
	for disk := range 3 {
		s.dirs = append(s.dirs, filepath.Join(root, fmt.Sprint("disk", disk)))
		st, err := store.Open(store.Config{
			FS: s.fs, Dir: filepath.Join(s.dirs[disk], datadir.StoreFolder), StoreID: chain.StoreID{byte(disk), 1}, SegmentSize: 2 << 20,
			DecodeRows: tablet.DecodeRows, Logger: slog.New(slog.DiscardHandler),
		})
		require.NoError(t, err)
		s.stores = append(s.stores, st)
		s.append(disk, store.CreateReplica(replicaOf(tabletChain), chain.KindIndex))
		s.append(disk, store.CreateReplica(replicaOf(dataChain), chain.KindData))
		s.append(disk, store.CreateReplica(replicaOf(group+chain.ChainID(disk)), chain.KindData))
	}
	rows, ops := tablettest.NewReplica(chain.Tablet{ID: 1, Chain: tabletChain, Generation: 1}, 1e12), 0
	do := func(key string, a tablet.Action) {
		ops++
		now := rows.Applied.Time
		answer, err := rows.Do(tablet.Command{Op: chain.OpID{byte(ops), byte(ops >> 8)}, ObservedTime: now, Stamp: now, Tablet: 1, Generation: 1, Bucket: testBucket, BucketGen: 1, Key: key, Action: a})
		require.NoError(t, err)
		require.Equal(t, tablet.StatusOK, answer.Status, answer.Detail)
	}
	do("", &tablet.SetBucket{Row: tablet.BucketRow{Generation: 1}})
	random := rand.New(rand.NewPCG(1, 2))
	for n, i := range random.Perm(objects) {
		s.keys = append(s.keys, fmt.Sprintf("%d/%03d%s", i%7, i, suffix))
		do(s.keys[n], s.put(n, s.keys[n]))
	}
	var all []index.Row
	require.NoError(t, rows.Rows.Scan(nil, nil, func(key, value []byte) bool {
		all = append(all, index.Row{Key: bytes.Clone(key), Value: bytes.Clone(value)})
		if tablet.RowKindName(key) == "body row" {
			all[len(all)-1].Payload, _, _ = rows.Rows.Payload(key)
		}
		return true
	}))
	for disk, st := range s.stores { // each log gets another order, as after repairs
		s.append(disk, store.BeginInstall(replicaOf(tabletChain)))
		for _, i := range random.Perm(len(all)) {
			s.wait(func(done func(error)) { st.InstallPage(replicaOf(tabletChain), index.Page{Rows: all[i : i+1]}, done) })
		}
		require.NoError(t, st.EndInstall(replicaOf(tabletChain), rows.Applied))
		require.NoError(t, st.Close())
	}
	return s
}

// cost is the work of all disks after they were opened.
type cost struct {
	// segmentSeeks ignores the tables, and seeks does not.
	segmentSeeks, seeks int
	// lateTableReads counts those after the first byte was copied.
	lateTableReads int
}

func (s *source) export(ctx context.Context, to string, progress func(Progress)) (_ Report, c cost, err error) {
	var isOpen, isCopying atomic.Bool
	var lateTableReads atomic.Int64
	fs := vfs.FS(&vfs.Hook{FS: s.fs, Before: func(op vfs.Op) error {
		if isCopying.Load() && op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, ".sst") {
			lateTableReads.Add(1)
		}
		if isOpen.Load() && s.failing != "" && strings.HasPrefix(op.Name, s.failing) {
			return syscall.EIO
		}
		return nil
	}})
	watch := func(prefix string) *disktest.Disk {
		d := disktest.New(fs)
		d.Ignore = func(op vfs.Op) bool { return !isOpen.Load() || !strings.HasPrefix(op.Name, prefix) }
		fs = d
		return d
	}
	var segments, disks []*disktest.Disk
	for _, dir := range s.dirs {
		segments, disks = append(segments, watch(filepath.Join(dir, datadir.StoreFolder, "seg"))), append(disks, watch(dir))
	}
	report, err := Run(ctx, Config{
		Source: stopped.Config{Dirs: s.dirs, FS: fs, CacheBytes: s.cacheBytes, Opening: func(string) {}}, Folder: to,
		SortBytes: 400, // one or two versions
		Progress: func(p Progress) {
			isOpen.Store(true)
			isCopying.Store(p.Written > 0)
			progress(p)
		},
	})
	for i := range disks {
		c.segmentSeeks += segments[i].Take().Seeks
		c.seeks += disks[i].Take().Seeks
	}
	c.lateTableReads = int(lateTableReads.Load())
	return report, c, err
}

func (s *source) requireExported(to string) {
	manifest, err := os.ReadFile(filepath.Join(to, folder.ManifestName))
	require.NoError(s.t, err)
	lines := strings.Split(string(manifest), "\n")[1:]
	for i, key := range slices.Sorted(slices.Values(s.keys)) {
		require.Contains(s.t, lines[i], `"key":"`+key+`"`)
		b, err := os.ReadFile(filepath.Join(to, testBucket.String(), key))
		require.NoError(s.t, err)
		require.True(s.t, bytes.Equal(contentOf(key), b), key)
	}
}

func TestAnExportFollowsTheDisks(t *testing.T) {
	s, to := newSource(t, 180, ""), t.TempDir()
	report, c, err := s.export(t.Context(), to, func(Progress) {})
	require.NoError(t, err)
	require.EqualValues(t, len(s.keys), report.Exported.Objects)
	require.Less(t, c.segmentSeeks, 8, "a pass for each kind on each disk")
	s.requireExported(to)
}

// The long keys make the rows of the chunks several times as large as the cache.
func TestSeeksDoNotGrowWithRowsThatFitNoCache(t *testing.T) {
	const memTableBytes, blockBytes = 768 << 10, 512 << 10 // Pebble takes the former from the cache for each idle store
	for _, objects := range []int{600, 2400} {
		s := newSource(t, objects, strings.Repeat("x", 240))
		for _, s.dirs = range [][]string{s.dirs, s.dirs[1:]} { // without the first disk, each coded chunk needs its parity
			s.cacheBytes = int64(len(s.dirs)*memTableBytes + blockBytes)
			to := t.TempDir()
			_, c, err := s.export(t.Context(), to, func(Progress) {})
			require.NoError(t, err)
			t.Logf("%d objects on %d disks: %+v", objects, len(s.dirs), c)
			assert.Less(t, c.seeks, objects/10)
			assert.Zero(t, c.lateTableReads)
			s.requireExported(to)
		}
	}
}

func TestOtherDisksReplaceOneThatFailsAfterTheLookups(t *testing.T) {
	s := newSource(t, 30, "")
	for _, dir := range s.dirs {
		s.failing = filepath.Join(dir, datadir.StoreFolder, "seg")
		to := t.TempDir()
		_, _, err := s.export(t.Context(), to, func(Progress) {})
		require.NoError(t, err)
		s.requireExported(to)
	}
}

func TestAnInterruptedExportKeepsItsFiles(t *testing.T) {
	s, to := newSource(t, 180, ""), t.TempDir()
	for _, limit := range []int64{40, 130} {
		ctx, cancel := context.WithCancel(t.Context())
		_, _, err := s.export(ctx, to, func(p Progress) {
			if p.Done.Objects == limit {
				cancel()
			}
		})
		require.ErrorIs(t, err, context.Canceled)
	}
	var last Progress
	report, _, err := s.export(t.Context(), to, func(p Progress) { last = p })
	require.NoError(t, err)
	require.EqualValues(t, 130, report.Resumed.Objects)
	require.EqualValues(t, (len(s.keys)-130)*objectSize, last.Written)
	require.Equal(t, last.Total, last.Done)
	s.requireExported(to)
}
