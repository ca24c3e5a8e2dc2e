package store

import (
	"bytes"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/objectd/vfs"
)

// history holds the rows of an index replica after each entry.
type history []map[string]string

// put commits an entry for each key, with a payload that is too long for the rows.
func (h *history) put(t *testing.T, s *Store, keys ...string) {
	t.Helper()
	if len(*h) == 0 {
		*h = history{{}}
	}
	for _, k := range keys {
		seq := len(*h)
		b := chunkBytes(seq, 7000)
		commit(t, s, ix, entryOf(uint64(seq), bodyRow(k), b))
		rows := maps.Clone((*h)[seq-1])
		rows[k] = "payload:" + string(b)
		*h = append(*h, rows)
	}
}

func keys(prefix string, n int) (out []string) {
	for i := range n {
		out = append(out, fmt.Sprint(prefix, i))
	}
	return out
}

// recycledStore returns the disk of a store, and older, a copy of it from before some segments
// were freed. The rows in older refer to these segments. reaches determines whether the log
// still has all records that the older rows lack.
func recycledStore(t *testing.T, reaches bool) (mem, older *vfs.Mem, h history) {
	mem = vfs.NewMem()
	cfg := testConfig(mem)
	if reaches {
		cfg.forwardFrom = 1 << 20 // never copy records forward
	}
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, created(), CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 1, 200_000))
	h.put(t, s, keys("replaced", 30)...)
	h.put(t, s, keys("kept", 10)...)
	require.NoError(t, s.Maintain())
	older = mem.CrashClone(0, 1)
	first, position := s.log.First(), s.positions.floor.Load()

	require.NoError(t, appendAll(s, Remove(dt, []chain.ChunkID{chunkID(1)})))
	for range 4 {
		h.put(t, s, keys("replaced", 30)...)
	}
	for range 4 {
		require.NoError(t, s.Maintain())
	}
	require.NoError(t, writeChunk(s, dt, 2, 200_000)) // reuses the segment of the first one
	now := s.log.First()
	require.Greater(t, now, first, "a segment that the older rows refer to was freed")
	require.Equal(t, reaches, now <= position, "the log begins at record %d, the older rows reflect it up to %d", now, position)
	require.NoError(t, s.Close())
	return mem, older, h
}

// openLogged opens a store and returns its log output.
func openLogged(t *testing.T, mem *vfs.Mem) (*Store, string) {
	t.Helper()
	var out bytes.Buffer
	cfg := testConfig(mem)
	cfg.Logger = slog.New(slog.NewTextHandler(&out, nil))
	s, err := Open(cfg)
	require.NoError(t, err)
	return s, out.String()
}

const rolledBack = "rows are out of date"

// requireHistory opens a store, compares its rows and payloads with the history, and checks
// that it still accepts writes. words is the log output of Open.
func requireHistory(t *testing.T, mem *vfs.Mem, h history) (words string) {
	t.Helper()
	s, words := openLogged(t, mem)
	for _, f := range s.Replicas() {
		if f.Key != ix {
			continue
		}
		require.Equal(t, h[f.Applied.Seq], readRows(t, s, ix), "rows as of entry %d", f.Applied.Seq)
		for _, e := range f.Entries {
			require.NoError(t, applyOne(s, ix, e, after(e), mustRows(t, e)))
		}
	}
	require.Equal(t, h[len(h)-1], readRows(t, s, ix))
	_, err := readChunk(s, dt, chunkID(1), 0, 1)
	require.ErrorIs(t, err, ErrGone)
	b, err := readChunk(s, dt, chunkID(2), 0, 200_000)
	require.NoError(t, err)
	require.Equal(t, chunkBytes(2, 200_000), b)
	more := append(history{}, h...)
	more.put(t, s, "one more")
	require.NoError(t, s.Close())
	s = open(t, mem)
	require.Equal(t, more[len(more)-1], readRows(t, s, ix))
	require.NoError(t, s.Close())
	return words
}

// copyTree copies a directory from one file system to another.
func copyTree(t *testing.T, from, to *vfs.Mem, dir string) {
	require.NoError(t, to.MkdirAll(dir))
	names, err := from.List(dir)
	require.NoError(t, err)
	for _, n := range names {
		b, err := vfs.ReadFile(from, vfs.Join(dir, n), 1<<30)
		require.NoError(t, err)
		require.NoError(t, vfs.WriteFile(to, dir, n, b))
	}
}

// If an older copy of the rows is restored next to a newer log, the rows are rebuilt. Segments
// that they refer to were freed, and records that they lack may have been freed too.
func TestOlderCopyOfTheRowsIsRebuilt(t *testing.T) {
	for name, reaches := range map[string]bool{"the log has all later records": true, "later records were freed": false} {
		t.Run(name, func(t *testing.T) {
			mem, older, h := recycledStore(t, reaches)
			require.NoError(t, mem.RemoveAll("d/rows"))
			copyTree(t, older, mem, "d/rows")
			require.Contains(t, requireHistory(t, mem, h), rolledBack)
		})
	}
}

// Pebble replaces its manifest at every open: it creates a new marker file, removes the old
// one, and syncs the directory. Regression: a crash before the sync could keep the removal and lose the
// creation. Without a marker, Pebble starts with an empty database and reports no error.
func TestCrashWhileTheManifestIsReplacedLosesNoRows(t *testing.T) {
	longtest.Skip(t)
	mem, _, h := recycledStore(t, false)
	var mu sync.Mutex
	var crashes []*vfs.Mem
	hook := &vfs.Hook{FS: mem, Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpSyncDir && path.Base(op.Name) == rowsDir {
			mu.Lock()
			defer mu.Unlock()
			for seed := range uint64(6) {
				crashes = append(crashes, mem.CrashClone(50, seed))
			}
		}
		return nil
	}}
	s, err := Open(testConfig(hook))
	require.NoError(t, err)
	require.NoError(t, s.Close())
	require.NotEmpty(t, crashes)
	for _, c := range crashes {
		require.NotContains(t, requireHistory(t, c, h), "rebuilding", "the log might be damaged")
	}
}

// The segment header with the newest position of the rows may be lost, because segments that a
// replay truncated are deleted when they are freed. The number of the log's first record then
// shows that the rows are out of date.
func TestRowsOlderThanTheLogAreRebuilt(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	var h history
	require.NoError(t, appendAll(s, created(), CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 2, 200_000))
	h.put(t, s, keys("replaced", 10)...)
	mem = mem.CrashClone(0, 1)
	require.NoError(t, s.Close())
	s = open(t, mem)
	h.put(t, s, keys("replaced", 10)...)
	require.NoError(t, s.Maintain())
	require.NoError(t, s.Maintain())
	require.Less(t, s.segs.Floor(), s.log.First())
	require.NoError(t, s.Close())
	names, err := mem.List("d/rows")
	require.NoError(t, err)
	for _, n := range names {
		if strings.HasPrefix(n, "marker.manifest") {
			require.NoError(t, mem.Remove(vfs.Join("d/rows", n)))
		}
	}
	require.Contains(t, requireHistory(t, mem, h), rolledBack)
}

// A rebuild deletes the old rows file by file. A crash meanwhile may leave any subset of the files.
func TestPartlyDeletedRowsAreRebuilt(t *testing.T) {
	mem, _, h := recycledStore(t, false)
	names, err := mem.List("d/rows")
	require.NoError(t, err)
	require.Greater(t, len(names), 3)
	for i := range names {
		for _, gone := range [][]string{names[:i+1], names[i:], names[i : i+1]} {
			c := mem.CrashClone(100, 1)
			for _, n := range gone {
				require.NoError(t, c.Remove(vfs.Join("d/rows", n)))
			}
			t.Log("without", gone)
			requireHistory(t, c, h)
		}
	}
}
