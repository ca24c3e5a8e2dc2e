package datadir

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/process/loopfs"
)

func TestFindMount(t *testing.T) {
	const table = `21 1 254:0 / / rw,relatime - ext4 /dev/vda rw
30 21 8:1 / /data/d1 rw - ext4 /dev/sda1 rw
31 21 0:40 /@d2 /data/d2 rw shared:1 - btrfs /dev/sdb rw
32 21 254:0 /srv/my\040disk /vol rw - ext4 /dev/vda rw
33 21 8:3 / /mnt/my\040disk rw - ext4 /dev/sdc rw
`
	for _, tt := range []struct {
		id, path string
		want     Mount
		ok       bool
	}{
		{"21", "/srv/d1", Mount{Point: "/", Inner: "/srv/d1"}, true},
		{"21", "/", Mount{Point: "/", Inner: "/"}, true},
		{"30", "/data/d1", Mount{Point: "/data/d1", Inner: "/"}, true},
		{"31", "/data/d2/store", Mount{Point: "/data/d2", Inner: "/@d2/store"}, true},
		{"32", "/vol", Mount{Point: "/vol", Inner: "/srv/my disk"}, true},
		{"33", "/mnt/my disk/d", Mount{Point: "/mnt/my disk", Inner: "/d"}, true},
		{"99", "/srv", Mount{}, false},
		{"30", "/elsewhere", Mount{}, false},
		{"", "/srv", Mount{}, false},
	} {
		m, ok := findMount(table, tt.id, tt.path)
		require.Equal(t, tt.ok, ok, tt.path)
		require.Equal(t, tt.want, m, tt.path)
	}
	require.Equal(t, "30", mountID("pos:\t0\nflags:\t012000000\nmnt_id:\t30\nino:\t2\n"))
}

// The id from statfs is the device number for XFS, which a blank disk may have after the next boot.
func TestFileSystemIDBelongsToTheFileSystem(t *testing.T) {
	if why := loopfs.MountProblem(); why != "" {
		t.Skip(why)
	}
	for kind, create := range map[string]func(ctx context.Context, dir, name string, size int64) (*loopfs.FS, error){
		"ext4": loopfs.New, "xfs": loopfs.NewXFS, "btrfs": loopfs.NewBtrfs,
	} {
		t.Run(kind, func(t *testing.T) {
			if _, err := exec.LookPath("mkfs." + kind); err != nil {
				t.Skip("needs mkfs." + kind)
			}
			var disks []*loopfs.FS
			var ids []string
			root := t.TempDir()
			for _, name := range []string{"a", "b"} {
				l, err := create(t.Context(), root, name, 320<<20)
				if err != nil {
					t.Skip("cannot mount: ", err)
				}
				t.Cleanup(func() { _ = l.Unmount(context.Background()) }) // t.Context() is canceled by then
				disks, ids = append(disks, l), append(ids, fileSystemID(l.Mount))
			}
			require.NotEmpty(t, ids[0])
			require.NotEqual(t, ids[0], ids[1])
			if kind == "btrfs" {
				volume := filepath.Join(disks[0].Mount, "volume")
				require.NoError(t, exec.Command("btrfs", "subvolume", "create", volume).Run())
				require.Equal(t, ids[0], fileSystemID(volume))
			}
			require.NoError(t, disks[0].Unmount(t.Context()))
			require.NoError(t, disks[1].Unmount(t.Context()))
			for _, i := range []int{1, 0} { // on the other's device
				require.NoError(t, disks[i].Remount(t.Context()))
				require.Equal(t, ids[i], fileSystemID(disks[i].Mount))
			}
		})
	}
}

// The records in a state directory on a data disk are missing when the disk is. Nothing said so.
func TestAStateDirectoryOnADataDiskIsNoted(t *testing.T) {
	on, err := os.MkdirTemp("/dev/shm", "catena")
	if err != nil {
		t.Skip("no other file system:", err)
	}
	defer os.RemoveAll(on)
	disk, err := mountOf(filepath.Join(on, "d1"))
	require.NoError(t, err)
	elsewhere, err := mountOf("/")
	require.NoError(t, err)
	if disk.FS == elsewhere.FS {
		t.Skip("/dev/shm is on the root file system")
	}
	found := []DirState{{Path: "/d0", Mount: elsewhere}, {Path: "/d1", Mount: disk}}
	require.Len(t, Config{StateDir: filepath.Join(on, "state")}.noteStateDir(found), 1)
	require.Empty(t, Config{StateDir: "/"}.noteStateDir(found))
}
