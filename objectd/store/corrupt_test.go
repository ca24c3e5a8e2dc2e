package store

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/objectd/vfs"
)

// overwriteBytes durably replaces bytes of a file.
func overwriteBytes(t *testing.T, mem *vfs.Mem, name string, off int64, b []byte) {
	f, err := mem.OpenRW(name)
	require.NoError(t, err)
	_, err = f.WriteAt(b, off)
	require.NoError(t, err)
	require.NoError(t, f.Sync())
	require.NoError(t, f.Close())
}

func zeroBytes(t *testing.T, mem *vfs.Mem, name string, off, n int64) {
	overwriteBytes(t, mem, name, off, make([]byte, n))
}

// invertByte damages a file at the offset that locate returns.
func invertByte(t *testing.T, mem *vfs.Mem, name string, locate func([]byte) int) {
	b, err := vfs.ReadFile(mem, name, MaxSegmentSize)
	require.NoError(t, err)
	overwriteBytes(t, mem, name, int64(locate(b)), []byte{^b[locate(b)]})
}

// damagePayload changes a byte of a payload in the log.
func damagePayload(t *testing.T, mem *vfs.Mem, payload []byte) {
	t.Helper()
	dir := vfs.Join("d", segDir)
	names, err := mem.List(dir)
	require.NoError(t, err)
	found := 0
	for _, name := range names {
		b, err := vfs.ReadFile(mem, vfs.Join(dir, name), MaxSegmentSize)
		require.NoError(t, err)
		at := bytes.Index(b, payload)
		if at < 0 {
			continue
		}
		overwriteBytes(t, mem, vfs.Join(dir, name), int64(at), []byte{payload[0] ^ 1})
		found++
	}
	require.Equal(t, 1, found)
}

// withBadSector returns a disk on which all reads of one offset of a file fail.
func withBadSector(mem *vfs.Mem, name string, off int64) vfs.FS {
	disk := vfs.NewFault(mem)
	disk.Fail(vfs.OpRead, func(op vfs.Op) bool { return op.Name == name && op.Off <= off && off < op.Off+op.N }, 0, true, vfs.ErrIO)
	return disk
}
