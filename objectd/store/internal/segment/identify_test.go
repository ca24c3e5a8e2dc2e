package segment

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// Regression: without a cause, status took the error for the identity of another store, and forbade to replace the directory.
func TestADirectoryWithoutAReadableSegmentIsDamaged(t *testing.T) {
	_, _, err := Identify(vfs.NewOS(), t.TempDir())
	require.ErrorIs(t, err, storeerr.Damaged)
}
