package store

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/vfs"
)

// A lack of file descriptors is not a disk failure. Here every second call that needs a
// descriptor fails, and the store neither fails nor loses a record.
func TestMissingDescriptorsAreNoFailure(t *testing.T) {
	mem := vfs.NewMem()
	f := vfs.NewFault(mem)
	calls := 0
	every2nd := func(vfs.Op) bool { calls++; return calls%2 == 1 }
	f.Fail(vfs.OpCreate|vfs.OpOpen|vfs.OpList|vfs.OpStat|vfs.OpSyncDir|vfs.OpLock|vfs.OpMkdir|vfs.OpUsage, every2nd, 0, true, syscall.EMFILE)
	cfg := testConfig(vfs.Patient{FS: f})
	cfg.openSegments = 2
	m := newModel()
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, workload(s, m))
	require.NoError(t, s.Close())
	require.Greater(t, f.Hits(), 50)
	s = open(t, mem)
	m.verify(t, s)
	require.NoError(t, s.Close())
}

// The number of open segment files is limited. Chunks in closed segments can still be read and
// removed.
func TestManySegmentsNeedFewDescriptors(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("counts the files in /proc/self/fd")
	}
	const chunks, most = 24, 4
	cfg := testConfig(vfs.Patient{FS: vfs.NewOS()})
	cfg.Dir, cfg.openSegments = filepath.Join(t.TempDir(), "d"), most
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	for i := range chunks {
		require.NoError(t, writeChunk(s, dt, i, 200_000)) // a segment has room for one
		require.LessOrEqual(t, openSegments(t, cfg.Dir), most)
	}
	require.Greater(t, s.Stats().ChunkSegments, chunks-1)
	require.NoError(t, s.Close())
	require.Zero(t, openSegments(t, cfg.Dir))

	s, err = Open(cfg)
	require.NoError(t, err)
	for i := range chunks {
		b, err := readChunk(s, dt, chunkID(i), 0, 200_000)
		require.NoError(t, err)
		require.Equal(t, chunkBytes(i, 200_000), b)
		require.LessOrEqual(t, openSegments(t, cfg.Dir), most)
	}
	require.NoError(t, appendAll(s, Remove(dt, []chain.ChunkID{chunkID(0), chunkID(1)})))
	require.NoError(t, s.Maintain())
	require.NoError(t, s.Close())
}

// openSegments counts the segment files below dir that this process has open.
func openSegments(t *testing.T, dir string) (n int) {
	fds, err := os.ReadDir("/proc/self/fd")
	require.NoError(t, err)
	for _, fd := range fds {
		name, err := os.Readlink(filepath.Join("/proc/self/fd", fd.Name()))
		if err == nil && strings.HasPrefix(name, dir) && strings.HasSuffix(name, ".seg") {
			n++
		}
	}
	return n
}
