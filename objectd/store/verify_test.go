package store

import (
	"bytes"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/objectd/bubbletest"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// verifyPass runs a whole pass, and returns the sum of its steps.
func verifyPass(s *Store) (sum Step, err error) {
	for !sum.Done && err == nil {
		var step Step
		step, err = s.Verify(sum.Cursor, func(Key) bool { return true })
		sum = Step{step.Cursor, step.Done, sum.Bytes + step.Bytes, append(sum.DamagedPayloads, step.DamagedPayloads...)}
	}
	return sum, err
}

var verifiedPayload = bytes.Repeat([]byte("payload"), 20)

// storeToVerify returns a store with a chunk, a payload, a closed segment of the log, and a table.
func storeToVerify(t *testing.T, fs vfs.FS) *Store {
	cfg := testConfig(fs)
	cfg.forwardFrom = 0
	s, err := Open(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() }) // it may have failed
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, appendAll(s, created()))
	require.NoError(t, writeChunk(s, dt, 1, 100_000))
	commit(t, s, ix, entryOf(1, bodyRow("a"), verifiedPayload))
	fill(t, s)
	time.Sleep(flushEvery) // without an image, the entry would be pending after a rebuild
	synctest.Wait()
	require.NoError(t, s.Maintain())
	synctest.Wait()
	return s
}

func TestVerifyFindsEachKindOfDamage(t *testing.T) {
	at := func(off int) func([]byte) int { return func([]byte) int { return off } }
	lastBatch := func(b []byte) int { return bytes.LastIndex(b, []byte("BTCH")) + 50 }
	for _, c := range []struct {
		name, file string
		locate     func([]byte) int
	}{
		{"identity", "STORE", at(20)},
		{"first header", "chunks", at(20)},
		{"second header", "ended", at(4096 + 20)},
		{"last block of a chunk", "chunks", at(segment.HeaderBytes + 99_999)},
		{"record", "ended", at(segment.HeaderBytes + 65)},
		{"end mark", "ended", lastBatch},
		{"newest record", "active", lastBatch},
		{"table", ".sst", at(10)},
		{"footer", ".sst", func(b []byte) int { return len(b) - 1 }},
		{"manifest", "MANIFEST", at(10)},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubbletest.Run(t, func(t *testing.T) {
				mem := vfs.NewMem()
				s := storeToVerify(t, mem)
				_, err := verifyPass(s) // this also fills Pebble's cache
				require.NoError(t, err)
				require.False(t, s.HadDamage())
				name := fileToDamage(t, s, c.file)
				invertByte(t, mem, name, c.locate)
				if _, err = verifyPass(s); strings.Contains(name, rowsDir) {
					require.True(t, IsRebuilt(s.Failed()), "%v", err)
					return
				}
				require.NoError(t, err)
				require.EqualValues(t, 1, s.DamagedReads())
				require.NoError(t, s.Maintain())
				_, err = verifyPass(s)
				require.NoError(t, err)
				require.EqualValues(t, 1, s.DamagedReads(), "the same damage counts once")
				finishRepair(t, s)
				damagedChunks := len(s.Damaged())
				require.NoError(t, s.Close())
				report, err := Check(testConfig(mem))
				require.NoError(t, err)
				require.Len(t, report.Findings, damagedChunks, "the store repairs everything but chunks")
			})
		})
	}
}

func fileToDamage(t *testing.T, s *Store, kind string) (name string) {
	active, _ := s.log.ActiveFileNum()
	name = map[string]string{
		"STORE": "d/STORE", "chunks": segmentPath(s, segment.Chunk), "active": "d/seg/" + segment.Name(active),
		"ended": "d/seg/" + segment.Name(s.segs.ByKind(segment.Record)[0].FileNum),
	}[kind]
	names, err := s.dir.FS.List("d/rows")
	require.NoError(t, err)
	for _, n := range names {
		if strings.HasPrefix(n, kind) || strings.HasSuffix(n, kind) {
			name = "d/rows/" + n
		}
	}
	return name
}

// Only direct reads fail, as if the page cache had the intact bytes.
func TestVerifyAndReadBackBypassTheCache(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		fault := vfs.NewFault(vfs.NewMem())
		s := storeToVerify(t, fault)
		fault.Fail(vfs.OpRead, func(op vfs.Op) bool {
			isFirstPiece := strings.Contains(op.Name, segDir) && op.Off == 0 && op.N > segment.HeaderBytes
			return op.Direct && (isFirstPiece || op.N == 100_000 || op.N == int64(len(verifiedPayload)))
		}, 0, true, vfs.ErrIO)
		sum, err := verifyPass(s)
		require.NoError(t, err)
		require.Len(t, s.Damaged(), 1)
		require.Len(t, sum.DamagedPayloads, 1)
		require.Equal(t, verifiedPayload, sum.DamagedPayloads[0].Cached)
		require.False(t, s.IsFailing())
		require.NoError(t, wait(func(done func(error)) { s.RepairPayload(ix, []byte("a"), verifiedPayload, done) }))
		synctest.Wait()
		require.True(t, s.IsFailing())
	})
}

func TestVerifyReadsSharedBlocksOnce(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		const clones = 2 * verifyReads // several steps once they are damaged
		mem := vfs.NewMem()
		fault := vfs.NewFault(mem)
		s := storeToVerify(t, fault)
		for i := range clones {
			require.NoError(t, cloneChunk(t, s, headerOf(2+i, 100_000), 1, 0))
		}
		chunks := segmentPath(s, segment.Chunk)
		fault.Fail(vfs.OpRead, func(op vfs.Op) bool { return op.Name == chunks && op.N > segment.HeaderBytes }, 0, false, nil)
		_, err := verifyPass(s)
		require.NoError(t, err)
		require.Equal(t, 1, fault.Seen())
		invertByte(t, mem, segmentPath(s, segment.Chunk), func([]byte) int { return segment.HeaderBytes })
		_, err = verifyPass(s)
		require.NoError(t, err)
		require.Len(t, s.Damaged(), 1+clones)
	})
}

func TestVerifyFindsNothingDuringWritesAndAfterACrash(t *testing.T) {
	mem, s := begin(t)
	var stop atomic.Bool
	result := make(chan error)
	go func() {
		var err error
		for err == nil && !stop.Load() {
			_, err = verifyPass(s)
		}
		result <- err
	}()
	for i := 1; i <= 200; i++ {
		commit(t, s, ix, entryOf(uint64(i), bodyRow(fmt.Sprint(i%5)), chunkBytes(i, 30_000)))
		require.NoError(t, writeChunk(s, dt, i, 70_000))
		require.NoError(t, appendAll(s, Remove(dt, []chain.ChunkID{chunkID(i - 1)})))
		if i%7 == 0 {
			require.NoError(t, s.Maintain())
		}
	}
	stop.Store(true)
	require.NoError(t, <-result)
	for _, s := range []*Store{s, open(t, mem.CrashClone(0, 1))} {
		_, err := verifyPass(s)
		require.NoError(t, err)
		require.False(t, s.HadDamage())
		require.NoError(t, s.Close())
	}
}

// Each call of a pass and of its repairs fails in turn.
func TestVerifyLosesNothingIfACallFails(t *testing.T) {
	longtest.Skip(t)
	for i, hit := 0, true; hit; i++ {
		bubbletest.Run(t, func(t *testing.T) {
			mem := vfs.NewMem()
			fault := vfs.NewFault(mem)
			s := storeToVerify(t, fault)
			invertByte(t, mem, segmentPath(s, segment.Chunk), func([]byte) int { return 20 })
			fault.Fail(^vfs.OpKind(0), nil, i, false, vfs.ErrIO)
			_, _ = verifyPass(s)
			_ = s.SaveScrubState([]byte("state"))
			hit = fault.Hits() > 0
			fault.Fail(0, nil, 0, false, nil)
			reopened := open(t, mem.CrashClone(50, uint64(i)))
			requireChunk(t, reopened, 1, 100_000)
			require.Equal(t, map[string]string{"a": "payload:" + string(verifiedPayload)}, readRows(t, reopened, ix))
			require.Contains(t, []string{"", "state"}, string(reopened.ScrubState()))
			require.NoError(t, reopened.Close())
		})
	}
}

func TestTransientReadErrorIsNotDamage(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		fault := vfs.NewFault(vfs.NewMem())
		s := storeToVerify(t, fault)
		failOnce := func(file string) {
			fault.Fail(vfs.OpRead, func(op vfs.Op) bool { return op.Direct && strings.Contains(op.Name, file) }, 0, false, vfs.ErrIO)
		}
		for _, file := range []string{".sst", "MANIFEST"} {
			failOnce(file)
			_, err := verifyPass(s)
			require.NoError(t, err)
			require.Equal(t, 1, fault.Hits())
		}
		failOnce(segDir)
		require.NoError(t, wait(func(done func(error)) { s.RepairPayload(ix, []byte("a"), verifiedPayload, done) }))
		synctest.Wait()
		require.Equal(t, 1, fault.Hits())
		require.False(t, s.IsFailing())

		chunk, err := s.rows.chunkAt(chunkRowKey(dt, chunkID(1)))
		require.NoError(t, err)
		failOnce(segDir)
		require.NoError(t, s.segReader.readBackChunk(dt, chunk))
		require.Equal(t, 1, fault.Hits())
	})
}
