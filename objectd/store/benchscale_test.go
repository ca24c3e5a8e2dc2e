package store

import (
	"cmp"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/space"
	"catena/objectd/vfs"
)

var scaleDir = flag.String("store.scale-dir", "", "directory in which BenchmarkShards keeps its store for the next run")

var (
	shards = flag.Int("store.shards", 2_048_000, "number of shards in BenchmarkShards")
	evict  = flag.String("store.evict", "", "shell command that BenchmarkShards runs before each start, to empty the caches")
)

// BenchmarkShards measures a store of shards of 128 KiB, which 2+2 makes of objects of 256 KiB. Its segments are sparse, but its
// shards have real rows. bench/years runs it.
func BenchmarkShards(b *testing.B) {
	const size = 128 << 10
	benchmarkStore(b, fmt.Sprint("shards-", *shards), *shards/(DefaultSegmentSize/size), size)
}

func benchmarkStore(b *testing.B, name string, segments, chunkSize int) {
	dir := vfs.Join(cmp.Or(*scaleDir, b.TempDir()), name)
	cfg := Config{FS: generatedFS{vfs.NewOS()}, Dir: dir, StoreID: testStore, DecodeRows: decodeRows}
	if _, err := os.Stat(dir); err != nil {
		generateStore(b, cfg, segments, chunkSize)
	}
	cfg.Cache = NewCache(CacheBytes(1, 32<<20)) // the least that a server uses by default
	defer cfg.Cache.Close()
	assumeLongLog(b, cfg)
	b.Run("start", func(b *testing.B) { benchmarkStart(b, cfg, segments) })
	b.Run("idle", func(b *testing.B) { benchmarkIdle(b, cfg, segments) })
	b.Run("verify", func(b *testing.B) {
		benchmarkScan(b, cfg, func(s *Store) error { return s.countCheck.run(b.Context()) })
	})
	b.Run("scan", func(b *testing.B) {
		benchmarkScan(b, cfg, func(s *Store) error { return s.maintenance.round(duty{scan: true}) })
	})
}

// assumeLongLog keeps a few writes from causing a scan. A real store has the records of all its chunks in its log.
func assumeLongLog(b *testing.B, cfg Config) {
	s, err := Open(cfg)
	require.NoError(b, err)
	for s.ChainSizes() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	s.maintenance.mu.Lock()
	s.maintenance.scanned = 1000
	s.maintenance.saveScan()
	s.maintenance.mu.Unlock()
	require.NoError(b, s.Close())
}

// firstGenerated is above the file numbers and use numbers of the log.
const firstGenerated = 100

// generatedFS supplies the headers of generated segments, so that their files need no blocks. Writing and discarding
// those can take a quarter of an hour.
type generatedFS struct{ vfs.FS }

func (g generatedFS) OpenRW(name string) (vfs.File, error) {
	f, err := g.FS.OpenRW(name)
	fileNum, _ := strconv.Atoi(strings.TrimSuffix(filepath.Base(name), ".seg")) // 0 for other files
	if err != nil || fileNum < firstGenerated {
		return f, err
	}
	if info, err := g.Stat(name); err != nil || info.Allocated > 0 { // the store has created it
		return f, err
	}
	return generatedFile{f, segment.Header{Kind: segment.Chunk, Size: DefaultSegmentSize, Store: testStore, FileNum: uint32(fileNum), UseNum: uint64(fileNum)}}, nil
}

type generatedFile struct {
	vfs.File
	header segment.Header
}

func (f generatedFile) ReadAt(p []byte, off int64) (int, error) {
	if off != 0 || len(p) != segment.HeaderBytes {
		return 0, errors.New("a generated segment has only a header")
	}
	block := f.header.Encode()
	return copy(p, block) + copy(p[len(block):], block), nil
}

// ReadDirect also reads the file, because that is part of the idle cost.
func (f generatedFile) ReadDirect(p []byte, off int64) (int, error) {
	if n, err := f.File.ReadDirect(p, off); err != nil {
		return n, err
	}
	return f.ReadAt(p, off)
}

func generateStore(b *testing.B, cfg Config, segments, chunkSize int) {
	chunksPerSegment := DefaultSegmentSize / chunkSize
	s, err := Open(cfg)
	require.NoError(b, err)
	require.NoError(b, appendAll(s, CreateReplica(dt, chain.KindData)))
	s.rows.SetHasCounts(false) // as in a store of an older release
	rng, batch, record := rand.New(rand.NewPCG(1, 1)), s.rows.NewBatch(), Record{no: 1}
	record.at.UseNum = 1
	c := sealedChunk{header: headerOf(0, chunkSize), sums: make(data.Sums, chunkSize/format.SumBlock)}
	chunks := uint64(segments * chunksPerSegment)
	for i := range chunks {
		const prime = 1_000_000_007 // scatters the ids over the disk
		at := int(i * prime % chunks)
		binary.BigEndian.PutUint64(c.header.ID.Blob[:], (i+1)*(math.MaxUint64/(chunks+1)))
		fileNum, off := firstGenerated+at/chunksPerSegment, segment.HeaderBytes+at%chunksPerSegment*chunkSize
		c.extent = space.Extent{FileNum: uint32(fileNum), UseNum: uint64(fileNum), Off: int64(off), N: uint32(chunkSize)}
		// The key and the id are most of the row, and must not compress too well.
		c.header.Key = fmt.Sprintf("backups/%060d/%016x%016x", 0, rng.Uint64(), rng.Uint64())
		binary.BigEndian.PutUint64(c.header.ID.Blob[8:], rng.Uint64())
		for j := range c.sums {
			c.sums[j] = rng.Uint32()
		}
		require.NoError(b, batch.Set(chunkRowKey(dt, c.header.ID), encodeChunkRow(&record, &c), nil))
		if (i+1)%1000 == 0 {
			require.NoError(b, s.rows.Commit(batch, nil))
			batch.Reset()
		}
	}
	require.NoError(b, errors.Join(batch.Close(), s.Close()))
	for i := range uint32(segments) {
		f, err := cfg.FS.Create(vfs.Join(cfg.Dir, segmentFile(firstGenerated+i)))
		require.NoError(b, err)
		require.NoError(b, errors.Join(f.Truncate(DefaultSegmentSize), f.Close()))
	}
	cpu := cpuSeconds(b)
	s, err = Open(cfg)
	require.NoError(b, err)
	fmt.Printf("the first start has counted %d chunks with %.1f s of CPU time\n", chunks, cpuSeconds(b)-cpu)
	s.SetFeature(chain.FeatureCatalog)
	require.NoError(b, errors.Join(s.Maintain(), s.Close()))
}

func evictCaches(b *testing.B) {
	out, err := exec.Command("sh", "-c", *evict).CombinedOutput()
	require.NoError(b, err, "%s", out)
}

// benchmarkScan measures work on all rows, and the slowest write of a chunk meanwhile.
func benchmarkScan(b *testing.B, cfg Config, scan func(*Store) error) {
	evictCaches(b)
	s, err := Open(cfg)
	require.NoError(b, err)
	b.ResetTimer()
	cpu, ended := cpuSeconds(b), make(chan error, 1)
	go func() { ended <- scan(s) }()
	var slowest time.Duration
	for ; len(ended) == 0; time.Sleep(100 * time.Millisecond) {
		began := time.Now()
		require.NoError(b, writeNewChunks(s, 1))
		slowest = max(slowest, time.Since(began))
	}
	b.StopTimer()
	require.NoError(b, <-ended)
	b.ReportMetric(cpuSeconds(b)-cpu, "cpu-s")
	b.ReportMetric(slowest.Seconds(), "slowest-write-s")
	require.NoError(b, s.Close())
}

// writeNewChunks writes small chunks at once, with ids like those of a gateway.
func writeNewChunks(s *Store, count int) (err error) {
	sealed := make(chan error, count)
	for range count {
		h := headerOf(0, 1)
		binary.BigEndian.PutUint64(h.ID.Blob[8:], rand.Uint64())
		h.ID.Blob = chain.NewBlobID(time.Now().Unix(), h.ID.Blob)
		if err := s.Reserve(dt, h); err != nil {
			return err
		}
		sums, err := s.WriteFrame(dt, h.ID, 0, []byte{1}, keepFrame)
		if err != nil {
			return err
		}
		s.Seal(dt, h, sums, func(err error) { sealed <- err })
	}
	for range count {
		err = errors.Join(err, <-sealed)
	}
	return err
}

// fileCalls counts the calls to a file system, and those among them that concern segments.
type fileCalls struct{ all, segments atomic.Int64 }

func (c *fileCalls) on(fs vfs.FS) vfs.FS {
	return &vfs.Hook{FS: fs, Before: func(op vfs.Op) error {
		c.all.Add(1)
		if strings.HasSuffix(op.Name, ".seg") {
			c.segments.Add(1)
		}
		return nil
	}}
}

func cpuSeconds(b *testing.B) float64 {
	var u syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()).Seconds()
}

func liveMiB() float64 {
	runtime.GC()
	runtime.GC() // for sync.Pool
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc) / (1 << 20)
}

// crashAfterWrite ends a store like a killed process, with a segment that is too new for the catalog, and with 10,000 seals to replay.
func crashAfterWrite(b *testing.B, cfg Config) {
	files := vfs.NewRevocable(cfg.FS)
	cfg.FS = files
	s, err := Open(cfg)
	require.NoError(b, err)
	for range 10 {
		require.NoError(b, writeNewChunks(s, 1000))
	}
	require.Error(b, s.Fail(errors.New("killed")))
	files.Revoke()
	require.Error(b, s.Close())
}

// benchmarkStart measures Open. segment-cpu-s is its CPU time until it opens the rows.
func benchmarkStart(b *testing.B, cfg Config, segments int) {
	for _, after := range []string{"close", "crash"} {
		b.Run("after="+after, func(b *testing.B) {
			b.StopTimer()
			for range b.N {
				if after == "crash" {
					crashAfterWrite(b, cfg)
				}
				evictCaches(b)
				var calls fileCalls
				counted := cfg
				atRows := sync.OnceValue(func() float64 { return cpuSeconds(b) })
				counted.FS = &vfs.Hook{FS: calls.on(cfg.FS), Before: func(op vfs.Op) error {
					if strings.HasSuffix(op.Name, rowsDir) {
						atRows()
					}
					return nil
				}}
				var before, opened runtime.MemStats
				runtime.ReadMemStats(&before)
				b.StartTimer()
				cpu := cpuSeconds(b)
				s, err := Open(counted)
				b.StopTimer()
				require.NoError(b, err)
				b.ReportMetric(cpuSeconds(b)-cpu, "cpu-s")
				runtime.ReadMemStats(&opened)
				b.ReportMetric(float64(opened.TotalAlloc-before.TotalAlloc)/(1<<20), "allocated-MiB")
				b.ReportMetric(float64(s.rows.Metrics().DiskSpaceUsage())/(1<<20), "rows-MiB")
				b.ReportMetric(atRows()-cpu, "segment-cpu-s")
				b.ReportMetric(float64(calls.all.Load()), "file-calls")
				b.ReportMetric(float64(calls.segments.Load()), "segment-calls")
				require.GreaterOrEqual(b, s.Stats().ChunkSegments, segments)
				require.NoError(b, s.Close())
			}
		})
	}
}

// benchmarkIdle measures a store that gets only the calls of a heartbeat and a status, each second.
func benchmarkIdle(b *testing.B, cfg Config, segments int) {
	var calls fileCalls
	cfg.FS = calls.on(cfg.FS)
	heap := liveMiB()
	s, err := Open(cfg)
	require.NoError(b, err)
	for s.ChainSizes() == nil {
		time.Sleep(100 * time.Millisecond)
	}
	heap = liveMiB() - heap
	b.ResetTimer()
	cpu, before := cpuSeconds(b), calls.all.Load()
	for range 20 * b.N {
		time.Sleep(time.Second)
		require.Positive(b, s.SegmentsInUse())
		require.GreaterOrEqual(b, s.Stats().ChunkSegments, segments)
	}
	b.StopTimer()
	b.ReportMetric(100*(cpuSeconds(b)-cpu)/b.Elapsed().Seconds(), "cpu-%")
	b.ReportMetric(float64(calls.all.Load()-before)/b.Elapsed().Seconds(), "file-calls/s")
	b.ReportMetric(heap, "heap-MiB")
	b.ReportMetric(float64(s.rows.Metrics().BlockCache.Size)/(1<<20), "cache-MiB")
	require.Zero(b, s.DamagedReads())
	require.NoError(b, s.Close())
}
