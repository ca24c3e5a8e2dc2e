//go:build !linux

package vfs

import "syscall"

// blockUnit returns the unit of the block counts.
func blockUnit(st *syscall.Statfs_t) uint64 { return uint64(st.Bsize) }

// countsInodes reports whether the numbers of inodes mean anything.
func countsInodes(*syscall.Statfs_t) bool { return true }

// SyncData implements File. There is no safe call that is cheaper than Sync.
func (f *osFile) SyncData() error { return f.f.Sync() }

// ReadDirect implements File. It reads through the page cache.
func (f *osFile) ReadDirect(p []byte, off int64) (int, error) { return f.ReadAt(p, off) }

// WriteDirect implements File. It writes through the page cache.
func (f *osFile) WriteDirect(bufs [][]byte, off int64) error { return writeEach(f, bufs, off) }

// WriteBack implements File. It does nothing.
func (f *osFile) WriteBack(off, n int64) {}

// blocksRead returns 0, so no disk counts as slow.
func blocksRead() int64 { return 0 }

// request does nothing.
func (f *osFile) request(off, n int64) {}

// Uncache implements File. It does nothing.
func (f *osFile) Uncache(off, n int64) {}

// Preallocate implements File. It only sets the length.
func (f *osFile) Preallocate(size int64) error {
	f.fs.note("preallocation is not supported on this system: syncs are slower, and writes may fail on a full disk")
	return f.f.Truncate(size)
}

// PunchHole implements File. It returns ErrUnsupported.
func (f *osFile) PunchHole(off, n int64) error {
	f.fs.note("holes are not supported on this system: the space of removed chunks is freed later")
	return ErrUnsupported
}
