package export

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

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
	objectsOfEachKind = 60
	objectSize        = 8192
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
}

func contentOf(key string) []byte { return bytes.Repeat([]byte(key), objectSize)[:objectSize] }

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
	id, content := chain.ChunkID{Blob: chain.BlobID{byte(n), 1}}, contentOf(key)
	e := tablet.Extent{Chain: dataChain, Chunk: id, Length: objectSize}
	switch n % 3 {
	case 0:
		return &tablet.PutObject{Object: tablet.Object{Size: objectSize, Layout: tablet.Layout{Kind: tablet.LayoutInline, Blob: id.Blob}}, Bytes: content}
	case 1:
		s.writeChunk(1, dataChain, key, id, content)
		s.writeChunk(2, dataChain, key, id, content)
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

func newSource(t *testing.T) *source {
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
	rows, ops := tablettest.NewReplica(chain.Tablet{ID: 1, Chain: tabletChain, Generation: 1}, 1e12), byte(0)
	do := func(key string, a tablet.Action) {
		ops++
		now := rows.Applied.Time
		answer, err := rows.Do(tablet.Command{Op: chain.OpID{ops}, ObservedTime: now, Stamp: now, Tablet: 1, Generation: 1, Bucket: testBucket, BucketGen: 1, Key: key, Action: a})
		require.NoError(t, err)
		require.Equal(t, tablet.StatusOK, answer.Status, answer.Detail)
	}
	do("", &tablet.SetBucket{Row: tablet.BucketRow{Generation: 1}})
	random := rand.New(rand.NewPCG(1, 2))
	for n, i := range random.Perm(3 * objectsOfEachKind) {
		s.keys = append(s.keys, fmt.Sprintf("%d/%03d", i%7, i))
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

// export calls progress during the copies, and returns the seeks that those have cost in the segments of all disks.
func (s *source) export(ctx context.Context, to string, progress func(Progress)) (_ Report, seeks int, err error) {
	fs, isCopying := vfs.FS(s.fs), false
	var disks []*disktest.Disk
	for _, dir := range s.dirs {
		d := disktest.New(fs)
		d.Ignore = func(op vfs.Op) bool {
			return !isCopying || !strings.HasPrefix(op.Name, filepath.Join(dir, datadir.StoreFolder, "seg"))
		}
		fs, disks = d, append(disks, d)
	}
	report, err := Run(ctx, Config{
		Source: stopped.Config{Dirs: s.dirs, FS: fs, Opening: func(string) {}}, Folder: to, SortBytes: 400, // one or two versions
		Progress: func(p Progress) { isCopying = true; progress(p) },
	})
	for _, d := range disks {
		seeks += d.Take().Seeks
	}
	return report, seeks, err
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
	s, to := newSource(t), t.TempDir()
	report, seeks, err := s.export(t.Context(), to, func(Progress) {})
	require.NoError(t, err)
	require.EqualValues(t, len(s.keys), report.Exported.Objects)
	require.Less(t, seeks, 8, "a pass for each kind on each disk")
	s.requireExported(to)
}

func TestAnInterruptedExportKeepsItsFiles(t *testing.T) {
	s, to := newSource(t), t.TempDir()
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
