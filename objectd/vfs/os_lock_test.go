package vfs

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// Regression: a job that removed empty files ended all stores, as if their directories were gone.
func TestALockOutlastsItsFile(t *testing.T) {
	dir := t.TempDir()
	name := Join(dir, "LOCK")
	require.NoError(t, os.WriteFile(Join(dir, "data"), nil, 0o600))
	l, err := NewOS().Lock(name)
	require.NoError(t, err)
	defer l.Close()
	require.NoError(t, os.Remove(name))
	require.NoError(t, l.Intact())
	_, err = NewOS().Lock(name) // as another process
	require.ErrorIs(t, err, ErrLocked)
	require.NoError(t, l.Intact())
	require.NoError(t, os.Remove(Join(dir, "data")))
	require.ErrorIs(t, l.Intact(), ErrMoved, "the directory was emptied")
}
