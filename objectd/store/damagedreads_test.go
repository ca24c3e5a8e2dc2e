package store

import (
	"bytes"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/store/internal/damage"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// Regression: nothing showed that a store had returned damaged data once that was repaired, although its other chunks
// were damaged too.
func TestDamagedReadsAreCountedAfterTheRepairAndTheRestart(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 1, 1000))
	require.Zero(t, s.Stats().DamagedReads)
	damageChunk(t, s, mem)
	for range 2 {
		_, err := readChunk(s, dt, chunkID(1), 0, 1000)
		require.ErrorIs(t, err, ErrDamaged)
	}
	require.NoError(t, writeChunk(s, dt, 1, 1000))
	require.Zero(t, s.Stats().Damaged, "an intact copy has replaced it")
	require.EqualValues(t, 1, s.Stats().DamagedReads, "the second read found nothing new")

	require.NoError(t, s.Maintain())
	for name, disk := range map[string]*vfs.Mem{"killed": mem.CrashClone(0, 1), "closed": mem} {
		if name == "closed" {
			require.NoError(t, s.Close())
		}
		again := open(t, disk)
		require.EqualValues(t, 1, again.Stats().DamagedReads, name)
		require.NoError(t, again.Close())
	}
	require.NoError(t, vfs.WriteFile(mem, "d", damage.ReadsFile, []byte("\x00")))
	s = open(t, mem)
	require.EqualValues(t, 1, s.Stats().DamagedReads, "a damaged file is damage too")
	require.NoError(t, s.Close())
}

// Regression: a restart ended the alert about a chunk without an intact copy.
func TestDamagedChunksAreFoundAgainAfterARestart(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	restart := func() {
		require.Eventually(t, s.damage.Chunks.IsReread, time.Minute, time.Millisecond)
		require.NoError(t, s.Close())
		s = open(t, mem)
		require.Eventually(t, s.damage.Chunks.IsReread, time.Minute, time.Millisecond)
	}
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 1, 1000))
	damageChunk(t, s, mem)
	_, err := readChunk(s, dt, chunkID(1), 0, 1000)
	require.ErrorIs(t, err, ErrDamaged)
	for range 2 {
		restart()
		require.Len(t, s.Damaged(), 1)
	}
	require.NoError(t, writeChunk(s, dt, 1, 1000))
	restart()
	require.Empty(t, s.Damaged())
	require.NoError(t, s.Close())
}

// storeWithDamagedChunk returns an idle store that has found the damage in its chunk.
func storeWithDamagedChunk(t *testing.T, mem *vfs.Mem) *Store {
	s, _ := storeWithChunk(t, mem)
	damageChunk(t, s, mem)
	_, err := readChunk(s, dt, chunkID(1), 0, 1000)
	require.ErrorIs(t, err, ErrDamaged)
	synctest.Wait()
	return s
}

// Regression: each restart counted the known damage again, so a disk seemed to get worse.
func TestARestartDoesNotCountDamagedChunksAgain(t *testing.T) {
	for _, harm := range []string{"bad checksum", "truncated segment"} {
		t.Run(harm, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				mem := vfs.NewMem()
				s := storeWithDamagedChunk(t, mem)
				path := segmentPath(s, segment.Chunk)
				require.NoError(t, s.Close())
				if harm == "truncated segment" {
					require.NoError(t, truncateToHeader(mem, path))
				}
				s = open(t, mem)
				defer s.Close()
				synctest.Wait()
				require.Len(t, s.Damaged(), 1)
				require.EqualValues(t, 1, s.Stats().DamagedReads)

				require.NoError(t, writeChunk(s, dt, 1, 1000))
				damageChunk(t, s, mem)
				_, err := readChunk(s, dt, chunkID(1), 0, 1000)
				require.ErrorIs(t, err, ErrDamaged)
				require.EqualValues(t, 2, s.Stats().DamagedReads, "damage after a repair is new")
			})
		})
	}
}

// Regression: a reused buffer still had the chunk's bytes, so their checksum matched.
func TestATruncatedChunkIsFoundWithAReusedBuffer(t *testing.T) {
	mem := vfs.NewMem()
	s, _ := storeWithChunk(t, mem)
	defer s.Close()
	buffer := make([]byte, 1000)
	require.NoError(t, s.ReadChunk(dt, chunkID(1), buffer, 0))
	require.NoError(t, truncateToHeader(mem, segmentPath(s, segment.Chunk)))
	require.ErrorIs(t, s.ReadChunk(dt, chunkID(1), buffer, 0), ErrDamaged)
}

// Regression: each round of maintenance sorted and encoded all damaged chunks.
func TestAnUnchangedListOfDamagedChunksIsNotEncoded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := storeWithDamagedChunk(t, vfs.NewMem())
		defer s.Close()
		s.maintenance.mu.Lock()
		defer s.maintenance.mu.Unlock()
		require.Zero(t, testing.AllocsPerRun(100, s.damage.Chunks.Save))
	})
}

// damageChunk changes a byte of chunk 1, which has 1000 bytes.
func damageChunk(t *testing.T, s *Store, mem *vfs.Mem) {
	ext := s.chunkExtent(t, dt, chunkID(1))
	f, err := mem.OpenRW(vfs.Join("d/seg", segment.Name(ext.FileNum)))
	require.NoError(t, err)
	_, err = f.WriteAt([]byte{^chunkBytes(1, 1000)[10]}, ext.Off+10)
	require.NoError(t, err)
}

// Regression: two buckets can have objects with the same key, but the log named only the key.
func TestLogNamesTheBucketOfADamagedChunk(t *testing.T) {
	mem := vfs.NewMem()
	var out bytes.Buffer
	cfg := testConfig(mem)
	cfg.Logger = slog.New(slog.NewTextHandler(&out, nil))
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 1, 1000))
	damageChunk(t, s, mem)
	_, err = readChunk(s, dt, chunkID(1), 0, 1000)
	require.ErrorIs(t, err, ErrDamaged)
	require.NoError(t, writeChunk(s, dt, 1, 1000))
	require.NoError(t, s.Close())
	require.EqualValues(t, 1, s.damage.ReadBack.Repairs())
	require.Contains(t, out.String(), `msg="chunk repaired" object=key1`)
	require.Contains(t, out.String(), `msg="chunk damaged" object=key1 bucket_id=`+chain.BucketID{9}.String())
}
