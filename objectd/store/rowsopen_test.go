package store

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/objectd/vfs"

	"github.com/stretchr/testify/require"
)

// Pebble does not report all damage as corruption. A truncated table looked like a failed disk, so nothing rebuilt the rows.
func TestOpenRecognizesDamagedFilesOfTheRows(t *testing.T) {
	longtest.Skip(t)
	mem := vfs.NewMem()
	files, err := filepath.Glob(filepath.Join(goldenDir, "*", "*"))
	require.NoError(t, err)
	targets := map[string][]byte{}
	for _, path := range append(files, filepath.Join(goldenDir, "STORE")) {
		b, err := os.ReadFile(path)
		require.NoError(t, err)
		dir, name := filepath.Dir("d"+strings.TrimPrefix(path, goldenDir)), filepath.Base(path)
		require.NoError(t, mem.MkdirAll(dir))
		require.NoError(t, vfs.WriteFile(mem, dir, name, b))
		if filepath.Base(dir) == rowsDir {
			targets[name] = b
		}
	}
	require.NotEmpty(t, targets)
	for name, b := range targets {
		for at := 0; at < len(b); at += 1 + len(b)/40 {
			flipped := slices.Clone(b)
			flipped[at] ^= 1
			for _, damaged := range [][]byte{b[:at], flipped} {
				clone := mem.CrashClone(100, 1)
				require.NoError(t, vfs.WriteFile(clone, vfs.Join("d", rowsDir), name, damaged))
				if s, err := Open(testConfig(clone)); err == nil {
					_ = s.Close() // it may find the damage only now
				} else if !IsRepairable(err) {
					t.Errorf("%s at %d: %v", name, at, err)
				}
			}
		}
	}
}

// Regression: the memtables left no room in the default cache, so an offline rebuild of a large store would have taken hours.
func TestDefaultCacheHasRoomBesideTheMemtables(t *testing.T) {
	cfg := testConfig(vfs.NewMem())
	cfg.MemTableBytes = 16 << 20
	s, err := Open(cfg)
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, appendAll(s, created()))
	for seq := uint64(1); s.rows.Metrics().MemTable.Size < 16<<20; seq++ {
		row := tablet.Put{Key: fmt.Append(nil, seq), Value: make([]byte, 60<<10)}
		commit(t, s, ix, entryOf(seq, tablet.Rows{Puts: []tablet.Put{row}}, nil))
	}
	require.NoError(t, s.Maintain())
	// A compaction evicts the blocks of its inputs, so none may be left to run during the read.
	require.NoError(t, s.rows.Compact(t.Context(), nil, []byte{0xff}, false))
	readRows(t, s, ix)
	require.Greater(t, s.rows.Metrics().BlockCache.Size, int64(4<<20))
}
