package e2e

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"

	"github.com/stretchr/testify/require"
)

// The server has one directory, so only its memory can repair the files, and the next start needs them.
func TestScrubRepairsFilesBesideTheStore(t *testing.T) {
	longtest.Skip(t)
	bin, err := binary()
	require.NoError(t, err)
	listen, err := harness.FreeAddr()
	require.NoError(t, err)
	dir, log := filepath.Join(t.TempDir(), "d1"), &tail{}
	opts := harness.Options{Binary: bin, Log: log, Dirs: []string{dir}, Args: []string{"--listen", listen}}
	srv, err := harness.Start(t.Context(), opts)
	require.NoError(t, err, "%s", log)
	defer srv.Kill()
	for _, name := range []string{"identity", "keys", "credentials", "raft/log-0000000000000001"} {
		f, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY, 0)
		require.NoError(t, err)
		_, err = f.WriteAt([]byte("damage"), 50)
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}
	out, err := operate(t, srv, "scrub", "--wait")
	require.NoError(t, err, "%s\n%s", out, log)
	require.NoError(t, srv.Stop(time.Minute))
	restarted, err := harness.Start(t.Context(), opts)
	require.NoError(t, err, "%s", log)
	restarted.Kill()
}
