package vfs

import (
	"cmp"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// ignoringEINTR repeats a system call while it fails with EINTR.
func ignoringEINTR(op, name string, call func() error) error {
	for {
		err := call()
		if err == nil {
			return nil
		}
		if err != syscall.EINTR {
			return &os.PathError{Op: op, Path: name, Err: err}
		}
	}
}

// countsInodes reports whether the numbers of inodes mean anything. Many FUSE servers leave the free ones at 0.
func countsInodes(st *syscall.Statfs_t) bool { return st.Ffree > 0 || st.Type != unix.FUSE_SUPER_MAGIC }

// blockUnit returns the unit of the block counts. Bsize is only the preferred size of a transfer, which is 1 MiB on virtiofs.
func blockUnit(st *syscall.Statfs_t) uint64 { return uint64(cmp.Or(st.Frsize, st.Bsize)) }

func (f *osFile) SyncData() error {
	return ignoringEINTR("fdatasync", f.f.Name(), func() error { return unix.Fdatasync(int(f.f.Fd())) })
}

func (f *osFile) WriteBack(off, n int64) {
	err := ignoringEINTR("sync_file_range", f.f.Name(), func() error {
		return unix.SyncFileRange(int(f.f.Fd()), off, n, unix.SYNC_FILE_RANGE_WRITE)
	})
	if err != nil && IsRefused(err) { // the next sync reports other errors
		f.fs.note("the file system does not support sync_file_range: syncs take longer")
	}
}

func (f *osFile) Uncache(off, n int64) {
	err := ignoringEINTR("fadvise", f.f.Name(), func() error { return unix.Fadvise(int(f.f.Fd()), off, n, unix.FADV_DONTNEED) })
	if err != nil && IsRefused(err) { // the file can be used after other errors too
		f.fs.note("the file system does not support fadvise: checks for damage may read the cache instead of the disk")
	}
}

// blocksRead returns how many blocks the calling thread has asked disks for.
func blocksRead() int64 {
	var usage unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_THREAD, &usage) // the arguments are valid
	return int64(usage.Inblock)                    //nolint:unconvert // the widths differ by platform
}

// request starts to read a range into the page cache. Linux cuts each such advice to the disk's largest transfer, which is seldom below a step.
func (f *osFile) request(off, n int64) {
	const step = 512 << 10
	for end := off + n; off < end; off += step {
		_ = unix.Fadvise(int(f.f.Fd()), off, min(step, end-off), unix.FADV_WILLNEED) // the read works without it
	}
}

func (f *osFile) Preallocate(size int64) error {
	piece := size
	if f.isOnBtrfs() {
		f.writeInPlace()
		piece = btrfsPiece
	}
	for off := int64(0); off < size; off += piece {
		err := ignoringEINTR("fallocate", f.f.Name(), func() error { return unix.Fallocate(int(f.f.Fd()), 0, off, min(piece, size-off)) })
		if err != nil && IsRefused(err) {
			f.fs.note("the file system does not support fallocate: syncs are slower, and writes may fail on a full disk")
			return f.f.Truncate(size)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *osFile) PunchHole(off, n int64) error {
	err := ignoringEINTR("fallocate", f.f.Name(), func() error {
		return unix.Fallocate(int(f.f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, n)
	})
	if err != nil && IsRefused(err) {
		f.fs.note("the file system does not support holes: the space of removed chunks is freed later")
		return ErrUnsupported
	}
	return err
}
