package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/node/datadir"
)

func TestStoreCheckVerifiesTheFilesBesideTheStore(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "d1")
	serveOnce(t, dir)
	code, out, stderr := command(t, nil, "store", "check", dir)
	require.Zero(t, code, out+stderr)

	logs, err := filepath.Glob(filepath.Join(dir, datadir.RaftFolder, "log-*"))
	require.NoError(t, err)
	for _, name := range []string{"identity", "identity.spare", "keys", filepath.Join(datadir.RaftFolder, filepath.Base(logs[0]))} {
		f, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY|os.O_CREATE, 0o600)
		require.NoError(t, err)
		_, err = f.WriteAt([]byte("XXXX"), 100)
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}
	code, out, stderr = command(t, nil, "store", "check", dir)
	require.Equal(t, 1, code)
	require.Contains(t, out, "4 findings")
	require.Contains(t, stderr, "docs/reference/recovery.md#files-beside-the-store")
}
