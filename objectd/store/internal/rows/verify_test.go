package rows

import (
	"errors"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"catena/objectd/vfs"
)

// Regression: the scrub accepted an older table in the place of a live one, because its checksums were valid.
func TestAnotherTableInThePlaceOfOneIsDamage(t *testing.T) {
	position := uint64(1)
	// withTable returns rows with a single table, so that no compaction begins.
	withTable := func(fs vfs.FS, key string) (d *DB, number uint64, path string) {
		d = open(t, fs, &position)
		t.Cleanup(func() { _ = d.Close() })
		b := d.NewBatch()
		defer b.Close()
		require.NoError(t, b.Set([]byte(key), nil, nil))
		require.NoError(t, d.Commit(b, nil))
		require.NoError(t, d.Flush())
		tables, err := d.Tables()
		require.NoError(t, err)
		require.Len(t, tables, 1)
		return d, tables[0], fmt.Sprintf("d/rows/%06d.sst", tables[0])
	}
	fs, otherFS := vfs.NewMem(), vfs.NewMem()
	d, number, path := withTable(fs, "short")
	_, err := d.VerifyTable("d/rows", number)
	require.NoError(t, err)

	_, _, otherPath := withTable(otherFS, "a longer key than the first")
	other, err := vfs.ReadFile(otherFS, otherPath, 1<<20)
	require.NoError(t, err)
	require.NoError(t, fs.RemoveAll(path))
	f, err := fs.Create(path)
	require.NoError(t, err)
	_, err = f.WriteAt(other, 0)
	require.NoError(t, errors.Join(err, f.Close()))
	_, err = d.VerifyTable("d/rows", number)
	require.ErrorIs(t, err, pebble.ErrCorruption)
	require.ErrorContains(t, err, "bytes instead of")
}
