package store

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/store/internal/identity"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

const catalogPath = "d/" + segment.CatalogFile

// catalogAlarm fails a test if Open begins again without the catalog, or replaces the counts of chunks. That would hide wrong ones.
type catalogAlarm struct{ t testing.TB }

func (a catalogAlarm) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "reading all headers") || strings.Contains(string(line), "stored counts") {
		a.t.Errorf("%s", line)
	}
	return len(line), nil
}

func catalogConfig(t testing.TB, fs vfs.FS) Config {
	cfg := testConfig(fs)
	cfg.catalogFrom, cfg.Logger = 1, slog.New(slog.NewTextHandler(catalogAlarm{t}, nil))
	return cfg
}

const listedChunks, listedSize = 12, 200_000

// storeWithCatalog returns a store with a segment for each chunk, and a log of half as many. paths has the file of each chunk.
func storeWithCatalog(t *testing.T, mem *vfs.Mem) (s *Store, paths []string) {
	s, err := Open(catalogConfig(t, mem))
	require.NoError(t, err)
	s.SetFeature(chain.FeatureCatalog)
	require.NoError(t, appendAll(s, created(), CreateReplica(dt, chain.KindData)))
	for i := range listedChunks {
		require.NoError(t, writeChunk(s, dt, i, listedSize))
		commit(t, s, ix, entryOf(uint64(i+1), bodyRow(fmt.Sprint(i)), chunkBytes(i, listedSize/2)))
		paths = append(paths, "d/"+segmentFile(s.segs.ByKind(segment.Chunk)[i].FileNum))
	}
	require.NoError(t, s.Maintain())
	return s, paths
}

func requireChunks(t *testing.T, s *Store, from, to int) {
	t.Helper()
	for i := from; i < to; i++ {
		b, err := readChunk(s, dt, chunkID(i), 0, listedSize)
		require.NoError(t, err)
		require.Equal(t, chunkBytes(i, listedSize), b)
	}
}

func TestStartAndStatsTouchOnlyTheNewestSegments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		s, paths := storeWithCatalog(t, mem)
		for _, g := range s.segs.Oldest(segment.Record, listedChunks/2-1) {
			paths = append(paths, "d/"+segmentFile(g.FileNum))
		}
		time.Sleep(2 * saveCatalogEvery)
		require.NoError(t, writeChunk(s, dt, listedChunks, listedSize))
		crashed := mem.CrashClone(0, 1)
		require.NoError(t, s.Close())
		for _, disk := range []*vfs.Mem{mem, crashed} {
			var touched sync.Map
			s, err := Open(catalogConfig(t, &vfs.Hook{FS: disk, Before: func(op vfs.Op) error { touched.Store(op.Name, op); return nil }}))
			require.NoError(t, err)
			defer s.Close()
			require.Greater(t, s.Stats().Used, int64(len(paths))*MinSegmentSize)
			synctest.Wait()
			for _, path := range paths {
				op, _ := touched.Load(path)
				require.Nil(t, op)
			}
			requireChunks(t, s, 0, listedChunks+1)
			require.Len(t, readRows(t, s, ix), listedChunks)
		}
	})
}

// An older release may open the store until the upgrade, and must refuse it once it has a catalog.
func TestTheCatalogWaitsForTheUpgrade(t *testing.T) {
	mem := vfs.NewMem()
	for i, level := range []uint32{chain.FeatureCatalog - 1, chain.FeatureCatalog} {
		s, err := Open(catalogConfig(t, mem))
		require.NoError(t, err)
		s.SetFeature(level)
		require.NoError(t, appendAll(s, CreateReplica(Key{Chain: 1, Incarnation: uint64(level)}, chain.KindData)))
		require.NoError(t, s.Close())
		id, _, err := identity.Read(mem, "d")
		require.NoError(t, err)
		found, err := exists(mem, catalogPath)
		require.NoError(t, err)
		require.Equal(t, []bool{i > 0, i > 0}, []bool{id.HasCatalog, found})
	}
}

func TestAWrongCatalogCostsNoData(t *testing.T) {
	for name, harm := range map[string]func(old []byte) []byte{
		"old":       func(old []byte) []byte { return old },
		"damaged":   func(old []byte) []byte { old[20]++; return old },
		"truncated": func(old []byte) []byte { return old[:100] },
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			s, _ := storeWithCatalog(t, mem)
			s.catalog.save()
			old, err := vfs.ReadFile(mem, catalogPath, 1<<20)
			require.NoError(t, err)
			require.NoError(t, mem.Remove(catalogPath), "the store must continue without it")
			for i := range 4 {
				require.NoError(t, appendAll(s, Remove(dt, []chain.ChunkID{chunkID(i)})))
				require.NoError(t, s.Maintain())
				require.NoError(t, writeChunk(s, dt, listedChunks+i, listedSize))
			}
			require.NoError(t, s.Close())
			require.NoError(t, vfs.WriteFile(mem, "d", segment.CatalogFile, harm(old)))
			s = open(t, mem)
			requireChunks(t, s, 4, listedChunks+4)
			require.False(t, s.HadDamage())
			require.NoError(t, s.Close())
		})
	}
}

func TestChangedFilesAreNoticedDespiteTheCatalog(t *testing.T) {
	harms := map[string]func(mem *vfs.Mem, a, b string) error{
		"swapped": func(mem *vfs.Mem, a, b string) error {
			return errors.Join(mem.Rename(a, "away"), mem.Rename(b, a), mem.Rename("away", b))
		},
		"truncated": func(mem *vfs.Mem, a, _ string) error { return truncateToHeader(mem, a) },
	}
	uses := map[string]func(*Store){ // the test checks the failure of the store instead of their errors
		"idle":  func(*Store) { time.Sleep(time.Minute) },
		"read":  func(s *Store) { _, _ = readChunk(s, dt, chunkID(0), 0, 1) },
		"freed": func(s *Store) { _, _ = appendAll(s, Remove(dt, []chain.ChunkID{chunkID(0)})), s.Maintain() },
	}
	for how, harm := range harms {
		for when, use := range uses {
			t.Run(how+", "+when, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					mem := vfs.NewMem()
					s, paths := storeWithCatalog(t, mem)
					for range 5 { // so that a freed file is removed
						require.NoError(t, s.segs.AddFree())
					}
					require.NoError(t, s.Close())
					require.NoError(t, harm(mem, paths[0], paths[1]))
					s = open(t, mem)
					defer s.rows.Close()  // a failed store leaves Pebble's goroutines behind
					defer synctest.Wait() // and does not wait for its maintenance
					use(s)
					err := s.Close()
					require.ErrorContains(t, err, paths[0])
					require.True(t, IsRepairable(err))
					_, err = mem.Stat(paths[0])
					require.NoError(t, err)
					_, err = mem.Stat(catalogPath)
					require.ErrorIs(t, err, fs.ErrNotExist)
				})
			})
		}
	}
}

func TestAStartWithACatalogNoticesMissingFiles(t *testing.T) {
	for _, kind := range []segment.Kind{segment.Record, segment.Chunk} {
		mem := vfs.NewMem()
		s, _ := storeWithCatalog(t, mem)
		require.NoError(t, s.Close())
		path := segmentPath(s, kind)
		require.NoError(t, mem.Rename(path, "away"))
		s = open(t, mem)
		require.True(t, s.HadDamage())
		require.NoError(t, writeChunk(s, dt, listedChunks, listedSize))
		require.NoError(t, s.Close())
		require.NoError(t, mem.Rename("away", path))
		s = open(t, mem)
		require.False(t, s.segs.HasGap())
		requireChunks(t, s, 0, listedChunks+1)
		require.NoError(t, s.Close())
	}
}

func TestHeadersThatAStartHasSkippedAreRepaired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		s, paths := storeWithCatalog(t, mem)
		require.NoError(t, s.Close())
		f, err := mem.OpenRW(paths[listedChunks-1])
		require.NoError(t, err)
		_, err = f.WriteAt(make([]byte, segment.HeaderBytes), 0)
		require.NoError(t, errors.Join(err, f.Close()))
		s = open(t, mem)
		time.Sleep(time.Minute)
		require.NoError(t, s.Close())
		require.EqualValues(t, 1, s.DamagedReads())
		report, err := Check(testConfig(mem))
		require.NoError(t, err)
		require.Empty(t, report.Findings)
	})
}

func TestNoChunkIsWrittenToAHoleThatTheCatalogMisses(t *testing.T) {
	cfg := catalogConfig(t, vfs.NewOS())
	cfg.Dir, cfg.SegmentSize = t.TempDir(), 1<<20
	s, err := Open(cfg)
	require.NoError(t, err)
	s.SetFeature(chain.FeatureCatalog)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, errors.Join(writeChunk(s, dt, 0, listedSize), writeChunk(s, dt, 1, listedSize)))
	s.catalog.save()
	path := vfs.Join(cfg.Dir, segment.CatalogFile)
	old, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, Remove(dt, []chain.ChunkID{chunkID(1)})))
	require.NoError(t, errors.Join(s.Maintain(), s.Close(), os.WriteFile(path, old, 0o600)))

	s, err = Open(cfg)
	require.NoError(t, err)
	require.NoError(t, errors.Join(writeChunk(s, dt, 1, listedSize), s.Maintain()))
	files := s.segs.ByKind(segment.Chunk)
	require.Len(t, files, 2)
	require.Less(t, files[0].Allocated(), int64(2*listedSize))
	requireChunks(t, s, 0, 2)
	require.NoError(t, s.Close())
}
