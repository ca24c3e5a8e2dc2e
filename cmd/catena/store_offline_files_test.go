package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/admin"
	"catena/objectd/store"
)

func TestStoreCheckVerifiesTheFilesBesideTheStore(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "d1")
	srv, stop := startStores(t, quiet(), dir)
	statusOnce(t, srv, func(st admin.Status) bool { return st.Chains > 0 && st.Below == 0 })
	stop()
	code, out, stderr := command(t, nil, "store", "check", dir)
	require.Zero(t, code, out+stderr)

	logs, err := filepath.Glob(filepath.Join(dir, raftFolder, "log-*"))
	require.NoError(t, err)
	for _, name := range []string{"identity", "identity.spare", "keys", filepath.Join(raftFolder, filepath.Base(logs[0]))} {
		f, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY|os.O_CREATE, 0o600)
		require.NoError(t, err)
		_, err = f.WriteAt([]byte("XXXX"), 100)
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}
	code, out, stderr = command(t, nil, "store", "check", dir)
	require.Equal(t, 1, code)
	require.Contains(t, out, "4 findings")
	require.Contains(t, stderr, "docs/recovery.md#files-beside-the-store")
}

func TestRootMayNotRebuildTheStoreOfAnotherUser(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, checkOwner(dir, os.Geteuid()))
	if os.Geteuid() == 0 {
		require.NoError(t, os.Chown(dir, 65534, -1))
	}
	require.ErrorContains(t, checkOwner(dir, 0), "sudo -u")
}

func TestStoreCheckNamesAMissingSegmentOnce(t *testing.T) {
	dir, lost := t.TempDir(), store.Finding{Part: "chunk", File: "2.seg"}
	r := store.Report{Findings: []store.Finding{lost, lost, {Part: "rows", File: "rows"}}}
	require.Regexp(t, `put them back.*\n.*2.seg$`, missingFilesAdvice(dir, r))
	require.NoError(t, os.MkdirAll(filepath.Join(dir, storeFolder, lost.File), 0o700))
	require.NoError(t, missingFilesAdvice(dir, r))
}
