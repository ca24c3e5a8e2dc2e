package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Mount is the location of a directory. It distinguishes an emptied directory and a new disk from the mount point of a
// disk that is not mounted. Device numbers cannot, because they change between boots.
type Mount struct {
	// Point is the mount point, without symbolic links, or empty if unknown.
	Point string `json:"point"`
	// Inner is the directory's path in that file system, from its own root. It
	// differs from the path below Point for bind mounts and btrfs subvolumes.
	Inner string `json:"inner"`
	// FS identifies the file system, also after a boot. It is empty if unknown, and in records of older releases.
	FS string `json:"fs,omitempty"`
	// System is set if this file system also has the root directory or the state directory. It is always mounted.
	System bool `json:"system,omitempty"`
	// InMemory is set if the file system loses its contents at a reboot.
	InMemory bool `json:"in_memory,omitempty"`
}

// isUnmounted reports whether the file system of a directory is no longer mounted, given the
// directory's Mount before and now.
//
// Containers and service managers bind-mount a directory whether or not its disk is mounted, so the mount point may not
// have changed. But the directory was at /data in the disk, for example, and is now at /mnt/disk1/data in another file
// system. In a new disk, it would be at /data again.
func isUnmounted(was, now Mount) bool {
	below := was.FS != "" && now.FS != "" && now.FS != was.FS && now.Inner != was.Inner &&
		strings.HasSuffix(now.Inner, strings.TrimSuffix(was.Inner, "/"))
	return below || lacksDisk(was, now)
}

// isSamePlace reports whether an empty directory is where it was. A file system in memory has another id each time that
// it is mounted, and is expected to be empty then.
func isSamePlace(was, now Mount) bool {
	return was == now || was.InMemory && now.InMemory
}

// lacksDisk reports whether a directory has no file system of its own, given the Mount of one that has. Its
// mount point is then a parent of the other one, or it is on the host's own file system, or in memory.
func lacksDisk(other, m Mount) bool {
	if other.Point == "" || m.Point == "" {
		return false
	}
	onParent := m.Point != other.Point && m.Inner != other.Inner && inside(m.Point, other.Point)
	onSystem := m.FS != other.FS && m.System && other.FS != "" && !other.System
	inMemory := m.FS != other.FS && m.InMemory && !other.InMemory
	return onParent || onSystem || inMemory
}

// isBelowMountPoint reports whether a bind mount probably leads to a mount point without its disk, given the Mount of a directory
// on a disk. A container may not know the host's own file system. But the directory is at /mnt/disk2/data in it, for example, and the
// other one at /data in its disk. One more level is no evidence, because a folder or a subvolume of a disk adds that.
func isBelowMountPoint(other, m Mount) bool {
	point, endsAlike := strings.CutSuffix(m.Inner, strings.TrimSuffix(other.Inner, "/"))
	return endsAlike && strings.Count(point, "/") >= 2 && other.FS != "" && other.FS != m.FS && !other.System && !other.InMemory
}

// isSystem reports whether a file system also has the root directory or the state directory.
func (c Config) isSystem(id string) bool {
	if id == "" {
		return false
	}
	for _, path := range []string{"/", cmp.Or(c.StateDir, "/")} {
		if m, err := mountOf(path); err == nil && m.FS == id {
			return true
		}
	}
	return false
}

// noteStateDir returns a note if the state directory is on the disk of a DIR. If no disk is mounted, the host records
// are missing too, and a start would create a new cluster.
func (c Config) noteStateDir(found []DirState) []string {
	root, _ := mountOf("/")
	state, _ := mountOf(cmp.Or(c.StateDir, "/"))
	i := slices.IndexFunc(found, func(d DirState) bool { return d.Mount.FS == state.FS })
	if state.FS == "" || state.FS == root.FS || i < 0 {
		return nil
	}
	return []string{fmt.Sprintf("the state directory %s is on the disk of %s: if no disk is mounted, a start cannot notice that and creates a new cluster; "+
		"set another one with --state-dir", c.StateDir, found[i].Path)}
}

// MountOf returns the Mount of a directory. It leaves Mount.System unset.
func MountOf(path string) (Mount, error) { return mountOf(path) }

// mountOf returns the Mount of a directory, or the one that it would have if it were
// created.
func mountOf(path string) (Mount, error) {
	for p := path; ; p = filepath.Dir(p) {
		m, err := mountAt(p)
		switch {
		case err == nil:
			m.Inner = filepath.Join(m.Inner, strings.TrimPrefix(path, p))
			m.FS, m.InMemory = fileSystemID(p), isInMemory(p)
			return m, nil
		case !errors.Is(err, fs.ErrNotExist) || p == filepath.Dir(p):
			return Mount{}, err
		}
	}
}

// mountByDevice finds the mount point as the highest parent with the same device
// number. It takes a btrfs subvolume for a mount, and misses a bind mount.
func mountByDevice(path string) (Mount, error) {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return Mount{}, err
	}
	if path, err = filepath.Abs(path); err != nil {
		return Mount{}, err
	}
	var here, up unix.Stat_t
	if err := unix.Stat(path, &here); err != nil {
		return Mount{}, &os.PathError{Op: "stat", Path: path, Err: err}
	}
	point := path
	for point != filepath.Dir(point) && unix.Stat(filepath.Dir(point), &up) == nil && up.Dev == here.Dev {
		point = filepath.Dir(point)
	}
	return Mount{Point: point, Inner: filepath.Join("/", strings.TrimPrefix(path, point))}, nil
}
