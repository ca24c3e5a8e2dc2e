package vfs

import (
	"cmp"
	"errors"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// retry repeats a system call while it fails with EINTR.
func retry(op, name string, call func() error) error {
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

func isUnsupported(err error) bool {
	return errors.Is(err, syscall.EOPNOTSUPP) || errors.Is(err, syscall.ENOSYS)
}

// blockUnit returns the unit of the block counts. Bsize is only the preferred size of a transfer, which is 1 MiB on virtiofs.
func blockUnit(st *syscall.Statfs_t) uint64 { return uint64(cmp.Or(st.Frsize, st.Bsize)) }

func (f *osFile) SyncData() error {
	return retry("fdatasync", f.f.Name(), func() error { return unix.Fdatasync(int(f.f.Fd())) })
}

func (f *osFile) WriteBack(off, n int64) {
	// The next sync reports errors.
	_ = retry("sync_file_range", f.f.Name(), func() error {
		return unix.SyncFileRange(int(f.f.Fd()), off, n, unix.SYNC_FILE_RANGE_WRITE)
	})
}

func (f *osFile) Uncache(off, n int64) {
	// The file can be used after an error too.
	_ = retry("fadvise", f.f.Name(), func() error { return unix.Fadvise(int(f.f.Fd()), off, n, unix.FADV_DONTNEED) })
}

func (f *osFile) Preallocate(size int64) error {
	piece := size
	if f.isOnBtrfs() {
		f.writeInPlace()
		piece = btrfsPiece
	}
	for off := int64(0); off < size; off += piece {
		err := retry("fallocate", f.f.Name(), func() error { return unix.Fallocate(int(f.f.Fd()), 0, off, min(piece, size-off)) })
		if err != nil && isUnsupported(err) {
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
	err := retry("fallocate", f.f.Name(), func() error {
		return unix.Fallocate(int(f.f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, n)
	})
	if err != nil && isUnsupported(err) {
		f.fs.note("the file system does not support holes: the space of removed chunks is freed later")
		return ErrUnsupported
	}
	return err
}
