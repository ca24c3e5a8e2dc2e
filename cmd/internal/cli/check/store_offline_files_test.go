package check

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/node/datadir"
	"catena/objectd/store"
)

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
	require.NoError(t, os.MkdirAll(filepath.Join(dir, datadir.StoreFolder, lost.File), 0o700))
	require.NoError(t, missingFilesAdvice(dir, r))
}
