package vfs

import (
	"io/fs"
	"syscall"
)

// IsRefused reports whether an error may mean that the file system does not offer a call at all. Shares and FUSE mounts
// do not agree on the code for that. It is only for calls on open files, where access has been granted already.
func IsRefused(err error) bool {
	return isUnsupported(err) || isAny(err, fs.ErrPermission)
}

func isUnsupported(err error) bool {
	return isAny(err, syscall.EOPNOTSUPP, syscall.ENOTSUP, syscall.ENOSYS, syscall.ENOTTY, syscall.EINVAL)
}

const (
	// assumedSpace is the size and the free space of a file system that reports none. Without it, the disk would count as full.
	assumedSpace = 1 << 40
	// maxSpace limits the figures of a file system, so that sums over a cluster do not overflow. Some report 2^64 - 1 blocks.
	maxSpace = 1 << 50
)

// usageOf returns the usable figures from a result of statfs.
func (o *OS) usageOf(st *syscall.Statfs_t) Usage {
	unit := blockUnit(st)
	u := Usage{Total: assumedSpace, Available: assumedSpace, ReadOnly: st.Flags&readOnlyFlag != 0}
	if countsInodes(st) {
		u.Inodes, u.FreeInodes = st.Files, st.Ffree
	}
	if unit == 0 || st.Blocks == 0 {
		o.note("the file system does not report its space: 1 TiB is assumed to be free, and a store may fail if the disk fills up")
		return u
	}
	u.Available = min(uint64(st.Bavail), maxSpace/unit) * unit
	u.Total = max(min(st.Blocks, maxSpace/unit)*unit, u.Available)
	free := min(min(st.Bfree, maxSpace/unit)*unit, u.Total)
	u.Withheld = max(free, u.Available) - u.Available
	return u
}
