package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// mountAt returns the mount of an existing path. It uses the kernel's mount table, because device
// numbers do not reveal bind mounts.
func mountAt(path string) (Mount, error) {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return Mount{}, &os.PathError{Op: "open", Path: path, Err: err}
	}
	defer unix.Close(fd)
	realPath, errPath := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", fd))
	info, errInfo := os.ReadFile(fmt.Sprintf("/proc/self/fdinfo/%d", fd))
	table, errTable := os.ReadFile("/proc/self/mountinfo")
	if errors.Join(errPath, errInfo, errTable) == nil {
		if m, ok := findMount(string(table), mountID(string(info)), realPath); ok {
			return m, nil
		}
	}
	return mountByDevice(path) // no /proc, or a chroot whose root is not a mount point
}

// mountID returns the id of an open file's mount, from its fdinfo.
func mountID(info string) string {
	_, rest, _ := strings.Cut(info, "mnt_id:")
	id, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(id)
}

// findMount returns the mount of a path without symbolic links. table is the content of
// mountinfo, whose lines begin with id, parent's id, device, root and mount point.
func findMount(table, id, realPath string) (Mount, bool) {
	for line := range strings.Lines(table) {
		f := strings.Fields(line)
		if len(f) < 5 || f[0] != id {
			continue
		}
		root, point := unescape(f[3]), unescape(f[4])
		if point != realPath && !inside(point, realPath) {
			return Mount{}, false
		}
		return Mount{Point: point, Inner: filepath.Join(root, strings.TrimPrefix(realPath, point))}, true
	}
	return Mount{}, false
}

// unescape decodes the octal escapes of mountinfo.
func unescape(s string) string {
	return strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace(s)
}

// fileSystemID returns an id that a file system keeps across boots, and that no other one has. It is empty if
// unknown. The id from statfs is the device number for XFS, and differs between the subvolumes of btrfs.
func fileSystemID(path string) string {
	var st unix.Statfs_t
	if err := unix.Statfs(path, &st); err != nil {
		return ""
	}
	switch uint32(st.Type) { //nolint:unconvert // the widths differ by platform
	case unix.XFS_SUPER_MAGIC:
		return uuidFrom(path, xfsGeometry, 64)
	case unix.BTRFS_SUPER_MAGIC:
		return uuidFrom(path, btrfsInfo, 16)
	}
	if st.Fsid == (unix.Fsid{}) {
		return ""
	}
	return fmt.Sprintf("%08x%08x", uint32(st.Fsid.Val[0]), uint32(st.Fsid.Val[1]))
}

// isInMemory reports whether a path is on a file system without a disk.
func isInMemory(path string) bool {
	var st unix.Statfs_t
	return unix.Statfs(path, &st) == nil && slices.Contains([]uint32{unix.TMPFS_MAGIC, unix.RAMFS_MAGIC}, uint32(st.Type))
}

// These are XFS_IOC_FSGEOMETRY_V1 and BTRFS_IOC_FS_INFO. Both fill a struct that contains the UUID.
const (
	xfsGeometry = 0x80705864
	btrfsInfo   = 0x8400941f
)

// uuidFrom returns the UUID at an offset of the struct that an ioctl fills, or "" after an error.
func uuidFrom(path string, request uintptr, offset int) string {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return ""
	}
	defer unix.Close(fd)
	var info [1024]byte // the larger of the two structs
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), request, uintptr(unsafe.Pointer(&info))); errno != 0 {
		return ""
	}
	return fmt.Sprintf("%x", info[offset:offset+16])
}
