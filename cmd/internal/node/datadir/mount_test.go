package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMissingFileSystem(t *testing.T) {
	for _, tt := range []struct {
		name     string
		was, now Mount
		want     bool
	}{
		{"the disk is not mounted", onDisk("/data/d1", "/"), onRoot("/", "/data/d1"), true},
		{"nor is the one above it", onDisk("/data/d1", "/store"), onRoot("/", "/data/d1/store"), true},
		{"only the one above it is mounted", onDisk("/data/d1", "/"), Mount{Point: "/data", Inner: "/d1", FS: "above"}, true},
		{"another disk is mounted there", onDisk("/data/d1", "/"), Mount{Point: "/data/d1", Inner: "/", FS: "new"}, false},
		{"a directory of the root file system was emptied", onRoot("/", "/srv/d1"), onRoot("/", "/srv/d1"), false},
		{"a disk is mounted over a directory of the root file system", onRoot("/", "/srv/d1"), onDisk("/srv/d1", "/"), false},
		{"a directory with a similar name", onDisk("/data/d1", "/"), Mount{Point: "/data/d", Inner: "/x"}, false},
		{"not mounted, and the service manager binds the path to itself", onDisk("/data/d1", "/"), onRoot("/data/d1", "/data/d1"), true},
		{"it did so before, and nothing was mounted then either", onRoot("/srv/d1", "/srv/d1"), onRoot("/", "/srv/d1"), false},
		{"a container's volume whose disk the host has not mounted", onDisk("/data", "/store"), onRoot("/data", "/mnt/disk1/store"), true},
		{"the same, but the container is not on the host's file system", onDisk("/data", "/"), Mount{Point: "/data", Inner: "/mnt/disk1", FS: "host"}, true},
		{"the same for a directory of the disk", onDisk("/data", "/store"), Mount{Point: "/data", Inner: "/mnt/disk1/store", FS: "host"}, true},
		{"a container's volume on a new disk", onDisk("/data", "/store"), Mount{Point: "/data", Inner: "/store", FS: "new"}, false},
		{"a container's volume on a btrfs subvolume with another name", onDisk("/data", "/@disk1"), onRoot("/data", "/mnt/1"), true},
		{"a container's volume from another place", onRoot("/data", "/old"), onRoot("/data", "/new"), false},
		{"a btrfs subvolume of the root file system is not mounted", onRoot("/data/d1", "/@d1"), onRoot("/", "/@/data/d1"), true},
		{"unknown before", Mount{}, onRoot("/", "/data/d1"), false},
		{"an older record", Mount{Point: "/data/d1", Inner: "/"}, onRoot("/", "/data/d1"), true},
		{"an older record of a container's volume", Mount{Point: "/data", Inner: "/store"}, onRoot("/data", "/store"), false},
		{"unknown now", onDisk("/data/d1", "/"), Mount{}, false},
		{"the root file system after a start from a btrfs snapshot", onRoot("/", "/srv/d1"), onRoot("/", "/snapshots/7/srv/d1"), false},
		{"the root file system was copied to another disk", Mount{Point: "/", Inner: "/srv/d1", FS: "old", System: true}, onRoot("/", "/srv/d1"), false},
		{"the state directory was moved to the disk", onDisk("/data/d1", "/"), Mount{Point: "/data/d1", Inner: "/", FS: "disk", System: true}, false},
	} {
		require.Equal(t, tt.want, isUnmounted(tt.was, tt.now), tt.name)
	}
}

func TestMountOfADirectory(t *testing.T) {
	root, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	dir, link := filepath.Join(root, "a", "b"), filepath.Join(root, "link")
	before, err := mountOf(dir)
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(dir, 0o700))
	require.NoError(t, os.Symlink(filepath.Join(root, "a"), link))
	m, err := mountOf(dir)
	require.NoError(t, err)
	require.NotEmpty(t, m.Point)
	require.Equal(t, m, before, "the same before it is made")
	linked, err := mountOf(filepath.Join(link, "b"))
	require.NoError(t, err)
	require.Equal(t, m, linked, "the same by another name")
	slow, err := mountByDevice(dir)
	require.NoError(t, err)
	require.Equal(t, m.Point, slow.Point)
	_, err = mountOf(filepath.Join(dir, "\x00"))
	require.Error(t, err)
}
