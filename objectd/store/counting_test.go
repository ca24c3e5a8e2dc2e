package store

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/bubbletest"
	"catena/objectd/store/internal/counts"
	"catena/objectd/vfs"
)

// openLarge opens a store as if it had too many rows for a scan at the start.
func openLarge(t testing.TB, fs vfs.FS) *Store {
	cfg := testConfig(fs)
	cfg.fewRows = 1
	s, err := Open(cfg)
	require.NoError(t, err)
	return s
}

func requireCounted(t testing.TB, s *Store) {
	t.Helper()
	wrong, err := s.Recount(t.Context())
	require.NoError(t, err)
	require.Empty(t, wrong)
}

func cloneWhole(t testing.TB, s *Store, n, old, size int) {
	require.NoError(t, wait(func(done func(error)) { require.NoError(t, s.Clone(dt, headerOf(n, size), chunkID(old), 0, done)) }))
}

// editRows changes the rows of a closed store. It keeps the mark of the counts, unless it plays an older release.
func editRows(t testing.TB, fs vfs.FS, isOlderRelease bool, edit func(*Store, *pebble.Batch)) {
	s := open(t, fs)
	b := s.rows.NewBatch()
	edit(s, b)
	s.rows.SetHasCounts(!isOlderRelease)
	require.NoError(t, s.rows.Commit(b, nil))
	require.NoError(t, s.Close())
}

func TestAStartReadsNoRowsOfChunks(t *testing.T) {
	const few, many, perSegment = 2000, 20_000, 50
	tableBytes := func(chunks int, crashes bool) (read, total int64) {
		mem := vfs.NewMem()
		s := openLarge(t, mem)
		require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
		rng := rand.NewChaCha8([32]byte{})
		for first := 0; first < chunks; first += perSegment {
			sealed := make(chan error, perSegment)
			for n := first; n < first+perSegment; n++ {
				h, key := headerOf(n, 1), make([]byte, 500)
				_, _ = rng.Read(key)
				h.ID.Blob, h.Key = chain.NewBlobID(int64(n), h.ID.Blob), string(key)
				require.NoError(t, s.Reserve(dt, h))
				sums, err := s.WriteFrame(dt, h.ID, 0, []byte{1}, keepFrame)
				require.NoError(t, err)
				s.Seal(dt, h, sums, func(err error) { sealed <- err })
			}
			for range perSegment {
				require.NoError(t, <-sealed)
			}
		}
		require.NoError(t, s.rows.Flush())
		require.NoError(t, s.rows.Compact(t.Context(), []byte{0}, []byte{0xff}, false))
		require.NoError(t, s.Maintain())
		require.NoError(t, s.maintenance.round(duty{flush: true}))
		require.NoError(t, writeChunk(s, dt, 0, 1000))
		if crashes {
			mem = mem.CrashClone(0, 0)
		}
		want, sizes := s.Stats(), s.ChainSizes()
		require.NoError(t, s.Close())

		var bytes atomic.Int64
		s = openLarge(t, &vfs.Hook{FS: mem, Before: func(op vfs.Op) error {
			if op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, ".sst") {
				bytes.Add(int64(op.N))
			}
			return nil
		}})
		defer func() { require.NoError(t, s.Close()) }()
		require.Eventually(t, func() bool { return s.ChainSizes() != nil }, time.Minute, time.Millisecond)
		require.NoError(t, s.maintenance.round(duty{}))
		digests, err := s.Digests(dt)
		require.NoError(t, err)
		require.NotEmpty(t, digests.Ranges)
		require.InEpsilon(t, sizes[dt.Chain], s.ChainSizes()[dt.Chain], 0.01)
		require.Equal(t, [2]int64{int64(want.Chunks), want.ChunkBytes}, [2]int64{int64(s.Stats().Chunks), s.Stats().ChunkBytes})
		return bytes.Load(), s.Stats().RowBytes
	}
	for _, crashes := range []bool{false, true} {
		small, _ := tableBytes(few, crashes)
		large, total := tableBytes(many, crashes)
		t.Logf("a start reads %d and %d bytes; the larger rows have %d", small, large, total)
		require.Less(t, large, total/20)
	}
}

// Each stored count is damaged in each way. The chunks themselves show whether the store has freed or overwritten one.
func TestAWrongCountCostsNoChunk(t *testing.T) {
	const size, chunks = 60_000, 8
	built := vfs.NewMem()
	s := open(t, built)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	for n := range chunks {
		require.NoError(t, writeChunk(s, dt, n, size))
	}
	cloneWhole(t, s, 100, 0, size)
	rows := map[string][]byte{}
	require.NoError(t, eachRow(s.rows, &pebble.IterOptions{LowerBound: []byte{counts.Prefix}, UpperBound: []byte{counts.Prefix + 1}},
		func(key, v []byte) (bool, error) { rows[string(key)] = slices.Clone(v); return true, nil }))
	require.NoError(t, s.Close())
	require.Greater(t, len(rows), chunks)

	damages := map[string]func(b *pebble.Batch, key, v []byte) error{
		"missing":   func(b *pebble.Batch, key, _ []byte) error { return b.Delete(key, nil) },
		"too low":   func(b *pebble.Batch, key, v []byte) error { return b.Set(key, append([]byte{v[0] - 1}, v[1:]...), nil) },
		"too high":  func(b *pebble.Batch, key, v []byte) error { return b.Set(key, append([]byte{v[0] + 1}, v[1:]...), nil) },
		"malformed": func(b *pebble.Batch, key, _ []byte) error { return b.Set(key, []byte{0x80}, nil) },
	}
	for key, v := range rows {
		for name, damage := range damages {
			t.Run(fmt.Sprintf("%c/%s", key[1], name), func(t *testing.T) {
				mem := built.CrashClone(100, 0)
				editRows(t, mem, false, func(_ *Store, b *pebble.Batch) { require.NoError(t, damage(b, []byte(key), v)) })
				s := openLarge(t, mem)
				require.NoError(t, appendAll(s, Remove(dt, []chain.ChunkID{chunkID(0), chunkID(1), chunkID(2), chunkID(5)})))
				for n := 200; n < 204; n++ {
					require.NoError(t, s.Maintain())
					require.NoError(t, writeChunk(s, dt, n, size))
				}
				requireIntact := func() {
					for id, content := range map[int]int{100: 0, 3: 3, 4: 4, 6: 6, 7: 7, 200: 200, 203: 203} {
						got, err := readChunk(s, dt, chunkID(id), 0, size)
						require.NoError(t, err)
						require.Equal(t, chunkBytes(content, size), got)
					}
				}
				requireIntact()
				_, err := s.Recount(t.Context()) // only this finds wrong digests, on which nothing is freed
				require.NoError(t, err)
				require.NoError(t, s.Close())

				s = openLarge(t, mem)
				require.NoError(t, s.Maintain())
				requireCounted(t, s)
				requireIntact()
				require.NoError(t, s.Close())
			})
		}
	}
}

func TestCountsThatAnOlderReleaseHasLeftAreNotUsed(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 1, 1000))
	require.NoError(t, writeChunk(s, dt, 2, 1000))
	require.NoError(t, s.Close())
	editRows(t, mem, true, func(s *Store, b *pebble.Batch) { require.NoError(t, b.Delete(chunkRowKey(dt, chunkID(1)), nil)) })

	s = openLarge(t, mem)
	require.Equal(t, 1, s.Stats().Chunks)
	requireCounted(t, s)
	_, err := s.rows.row([]byte{0x01}, func(v []byte) error {
		position, _ := binary.Uvarint(v) // as releases up to 0.4 read it
		require.Equal(t, s.positions.replayPosition(), position)
		return nil
	})
	require.NoError(t, err)
	require.NoError(t, s.Close())
}

func TestSpaceFromBeforeTheStartReturns(t *testing.T) {
	const size, chunks = 200_000, 10
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		s := open(t, mem)
		require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
		var ids []chain.ChunkID
		for n := range chunks {
			require.NoError(t, writeChunk(s, dt, n, size))
			ids = append(ids, chunkID(n))
		}
		require.NoError(t, s.Close())

		s = openLarge(t, mem)
		time.Sleep(time.Hour)
		require.True(t, s.countCheck.isDue.Load(), "nothing needs the scan yet")
		require.NoError(t, appendAll(s, Remove(dt, ids[1:])))
		time.Sleep(3 * flushEvery)
		require.Equal(t, 1, s.Stats().ChunkSegments)
		require.NoError(t, s.Close())
	})
}

// A pending entry keeps the position before the whole life of a replica, which the replay then repeats.
func TestAReplayCountsAQuarantinedCopyOnce(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, created(), Entry(ix, entryOf(1, bodyRow("a"), []byte("pending")))))
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 1, 1000))
	cloneWhole(t, s, 2, 1, 1000)
	require.NoError(t, wait(func(done func(error)) { s.Quarantine(dt, []chain.ChunkID{chunkID(1), chunkID(2)}, "test", done) }))
	require.NoError(t, appendAll(s, DropReplica(dt, chain.KindData)))
	require.NoError(t, s.Close())

	s = openLarge(t, mem)
	requireCounted(t, s)
	require.NoError(t, s.Close())
}

func TestDigestsEqualThoseOfTheList(t *testing.T) {
	s, rng := open(t, vfs.NewMem()), rand.New(rand.NewPCG(1, 1))
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	for n := range 100 {
		require.NoError(t, writeChunk(s, dt, n, 1+rng.IntN(100_000)))
		require.NoError(t, appendAll(s, Remove(dt, []chain.ChunkID{chunkID(rng.IntN(100))})))
	}
	listed, _, err := s.List(dt, chain.ChunkID{}, 100)
	require.NoError(t, err)
	want := &data.Digests{}
	for _, c := range listed { // each has its own range
		want.Ranges = append(want.Ranges, data.DigestOf(&c.Header, c.Sums, 0, false))
	}
	got, err := s.Digests(dt)
	require.NoError(t, err)
	require.Equal(t, want.Ranges, slices.DeleteFunc(got.Ranges, func(d data.Digest) bool { return d.Range == 0 }))
	require.NoError(t, s.Close())
}

// Regression: a replay staged the quarantine and its drop in one batch, and never released the extent.
func TestAReplayReleasesADroppedCopy(t *testing.T) {
	const size, chunks = 200_000, 10
	for _, how := range []string{"crash", "clean stop with a pending entry"} {
		t.Run(how, func(t *testing.T) {
			mem := vfs.NewMem()
			s := openLarge(t, mem)
			other := Key{Chain: dt.Chain + 77, Incarnation: 1}
			require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
			var ids []chain.ChunkID
			for n := range chunks {
				require.NoError(t, writeChunk(s, dt, n, size))
				ids = append(ids, chunkID(n))
			}
			require.NoError(t, s.Maintain())
			if how != "crash" {
				require.NoError(t, appendAll(s, created(), Entry(ix, entryOf(1, bodyRow("a"), []byte("pending")))))
			}
			s.maintenance.mu.Lock() // no flush before the crash
			require.NoError(t, appendAll(s, CreateReplica(other, chain.KindData)))
			require.NoError(t, writeChunk(s, other, 50, 1000))
			require.NoError(t, wait(func(done func(error)) { s.Quarantine(other, []chain.ChunkID{chunkID(50)}, "test", done) }))
			q, err := s.ListQuarantined(other.Chain, nil, 10)
			require.NoError(t, err)
			require.NoError(t, s.DropQuarantined(q...))
			if how == "crash" {
				mem = mem.CrashClone(0, 0)
			} else {
				require.NoError(t, appendAll(s, DropReplica(other, chain.KindData)))
			}
			s.maintenance.mu.Unlock()
			require.NoError(t, s.Close())

			s = openLarge(t, mem)
			require.NoError(t, appendAll(s, Remove(dt, ids)))
			require.NoError(t, s.Maintain())
			requireCounted(t, s)
			require.NoError(t, s.Close())
		})
	}
}

// Regression: only maintenance requested the verification, and it waited for the space that the verification would free.
func TestDeletesFreeAFullDiskAfterAStartFromCounts(t *testing.T) {
	for _, c := range []struct {
		isFullAtStart bool
		greedySeconds int
	}{{false, 0}, {false, 60}, {true, 0}, {true, 60}} {
		isFullAtStart := c.isFullAtStart
		bubbletest.Run(t, func(t *testing.T) {
			d := newSharedDisk()
			s := fillLastByte(t, d)
			require.NoError(t, s.Maintain())
			require.NoError(t, appendAll(s, mark(1)))
			stopLastByte(t, s, d, false)
			if isFullAtStart {
				d.takeAfter(0)
			}
			cfg := testConfig(d)
			cfg.SegmentSize, cfg.fewRows = lastByteSegment, 1
			s, err := Open(cfg)
			require.NoError(t, err)
			for _, r := range s.Replicas() {
				for _, e := range r.Entries {
					rows, err := decodeRows(e.Body)
					require.NoError(t, err)
					require.NoError(t, applyOne(s, r.Key, e, after(e), rows))
				}
			}
			pass := func(seconds int) {
				for range seconds {
					time.Sleep(time.Second)
					s.Free() // as a node's heartbeats do
				}
			}
			if !isFullAtStart {
				pass(60)
				require.NoError(t, writeChunk(s, dt, 50, 1000))
				require.NoError(t, appendAll(s, Remove(dt, []chain.ChunkID{chunkID(50)})))
				d.takeAfter(0)
			}
			pass(c.greedySeconds)
			d.stopTaking()
			pass(10)
			var before, now int64
			d.set(func() { before = d.free })
			for i := range 4 {
				deleteLastByte(t, s, i)
			}
			pass(60)
			d.set(func() { now = d.free })
			require.Greater(t, (now-before)*vfs.BlockSize, int64(2*lastByteChunk))
			d.set(func() { d.free += sharedDiskBlocks / 2 })
			pass(60)
			require.NoError(t, s.Close())
		})
	}
}
