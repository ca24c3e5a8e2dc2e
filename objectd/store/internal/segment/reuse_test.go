package segment

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/objectd/vfs"
)

// A file number is reused only after the file that had it before is removed.
func TestFileNumberIsNotReusedBeforeItsFileIsRemoved(t *testing.T) {
	mem := vfs.NewMem()
	var d *Dir
	var next *File
	once := false
	fs := &vfs.Hook{FS: mem}
	fs.Before = func(op vfs.Op) error {
		if op.Kind == vfs.OpRemove && !once {
			once = true
			var err error
			next, err = d.Take(Chunk, 0)
			require.NoError(t, err)
		}
		return nil
	}
	d = open(t, fs)
	f, err := d.Take(Record, 0)
	require.NoError(t, err)
	require.NoError(t, d.Free(f, 0))
	require.NotNil(t, next)
	names, err := mem.List("seg")
	require.NoError(t, err)
	require.Equal(t, []string{Name(next.FileNum)}, names)
}
