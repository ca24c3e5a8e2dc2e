//go:build clockfaults

package clock

import (
	"os"
	"path/filepath"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

func TestOffsetFollowsItsFile(t *testing.T) {
	f := &offsetFile{path: filepath.Join(t.TempDir(), "offset")}
	for _, content := range []string{"-7000\n", ""} {
		require.NoError(t, os.WriteFile(f.path, []byte(content), 0o600))
		f.poll()
		require.Equal(t, -7*chain.Second, f.nanos.Load())
	}
	require.NoError(t, os.Remove(f.path))
	f.poll()
	require.Zero(t, f.nanos.Load())
}
