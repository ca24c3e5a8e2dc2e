package server

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Regression: two partitions of one disk got two of the three masters.
func TestPartitionsAndVolumesBelongToTheirDisk(t *testing.T) {
	root := t.TempDir()
	sys := filepath.Join(root, "block")
	require.NoError(t, os.Mkdir(sys, 0o700))
	add := func(number, path string, slaves ...string) {
		dir := filepath.Join(root, path)
		require.NoError(t, os.MkdirAll(filepath.Join(dir, "slaves"), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "dev"), []byte(number+"\n"), 0o600))
		require.NoError(t, os.Symlink(dir, filepath.Join(sys, number)))
		if filepath.Dir(path) != "." {
			require.NoError(t, os.WriteFile(filepath.Join(dir, "partition"), nil, 0o600))
		}
		for _, s := range slaves {
			require.NoError(t, os.Symlink(filepath.Join(root, s), filepath.Join(dir, "slaves", filepath.Base(s))))
		}
	}
	add("8:0", "sda")
	add("8:1", "sda/sda1")
	add("8:2", "sda/sda2")
	add("8:16", "sdb")
	add("253:0", "dm-0", "sda/sda1", "sda/sda2")
	add("253:1", "dm-1", "dm-0")
	add("9:0", "md0", "sda/sda2", "sdb")
	for number, want := range map[string]string{"8:0": "8:0", "8:1": "8:0", "8:16": "8:16", "253:0": "8:0", "253:1": "8:0", "9:0": "9:0", "0:45": "0:45"} {
		require.Equal(t, want, diskOf(sys, number), number)
	}
	for disk, rotational := range map[string]string{"sda": "0\n", "sdb": "1\n"} {
		require.NoError(t, os.Mkdir(filepath.Join(root, disk, "queue"), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(root, disk, "queue", "rotational"), []byte(rotational), 0o600))
	}
	for number, want := range map[string]bool{"253:1": true, "8:16": false, "0:45": false} {
		require.Equal(t, want, isSSD(sys, diskOf(sys, number)), number)
	}
}
