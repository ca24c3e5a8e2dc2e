package vfs

import (
	"errors"
	"fmt"
	"io"
)

// BlockSize is the unit in which a crash keeps or loses unsynced data. Segments align their
// writes to it.
const BlockSize = 4096

// ErrUnsupported is returned for operations that the file system does not support. Callers
// must have a fallback.
var ErrUnsupported = errors.New("vfs: not supported by this file system")

// ErrTooLong is returned by ReadFile for a file that exceeds the limit.
var ErrTooLong = errors.New("file is too long")

// FS is a file system. Names are paths with the separator of the host. All methods are safe
// for concurrent use. If a name does not exist, the error wraps fs.ErrNotExist. If the disk
// is full, IsNoSpace reports true for the error.
type FS interface {
	// Create creates a file and opens it for reading and writing. If the file exists, the
	// error wraps fs.ErrExist. The name is durable after SyncDir.
	Create(name string) (File, error)
	// Open opens an existing file for reading only.
	Open(name string) (File, error)
	// OpenRW opens an existing file for reading and writing.
	OpenRW(name string) (File, error)
	// Remove removes a file or an empty directory.
	Remove(name string) error
	// RemoveAll removes a file or a directory tree. It returns nil if the name does not exist.
	RemoveAll(name string) error
	// Rename renames a file. It replaces newName if that exists. The change is durable after
	// SyncDir of both directories.
	Rename(oldName, newName string) error
	// List returns the names in a directory, sorted.
	List(dir string) ([]string, error)
	// MkdirAll creates a directory and its parents. They are durable after SyncDir of each
	// parent.
	MkdirAll(dir string) error
	// Stat returns a description of a file or directory.
	Stat(name string) (Info, error)
	// SyncDir makes the entries of a directory durable.
	SyncDir(dir string) error
	// Lock acquires an exclusive lock on a file and creates the file if necessary. It does
	// not wait: if the lock is held, even by this process, it returns ErrLocked.
	Lock(name string) (Lock, error)
	// Usage returns the space of the file system that contains name. An error does not
	// mean that the disk is full.
	Usage(name string) (Usage, error)
}

// ErrLocked means that the lock is already held.
var ErrLocked = errors.New("vfs: locked by another process")

// File is an open file. ReadAt and WriteAt are safe for concurrent use on ranges that do not
// overlap. A sync covers every write that returned before the sync was called.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// ReadDirect is like ReadAt, but bypasses the page cache if the system can. It neither fills the cache nor evicts anything.
	ReadDirect(p []byte, off int64) (int, error)
	// WriteDirect writes bufs, one after the other, bypassing the page cache if the system can. off and the total length
	// must be multiples of BlockSize. The data still needs a sync. The file must have no unsynced data from
	// WriteAt: if such data shares a cached page with the range, Linux fails the next sync.
	WriteDirect(bufs [][]byte, off int64) error
	// Size returns the current length in bytes.
	Size() (int64, error)
	// ID returns Info.ID of the open file, whatever its name is now.
	ID() uint64
	// Truncate sets the length.
	Truncate(size int64) error
	// Preallocate allocates blocks for [0, size) and sets the length to size, so that later
	// writes change no metadata. If the file system cannot allocate in advance, it only
	// sets the length and returns nil.
	Preallocate(size int64) error
	// PunchHole frees the blocks of a range, which then reads as zeros. It returns
	// ErrUnsupported if the file system does not support holes.
	PunchHole(off, n int64) error
	// Sync makes the file's data and metadata durable.
	Sync() error
	// SyncData makes the file's data durable, and the metadata needed to read it.
	SyncData() error
	// WriteBack starts to write a range to the disk, if the system can. The next sync then has less to
	// write. It makes nothing durable.
	WriteBack(off, n int64)
	// Uncache drops the synced content of a range from the page cache, if the system can. Zero for
	// n means up to the end. Reads return the same bytes as before.
	Uncache(off, n int64)
}

// Info describes a file.
type Info struct {
	Name string
	Size int64
	// Allocated is the disk space that the file occupies, in bytes. It is less than Size if
	// the file has holes.
	Allocated int64
	Dir       bool
	// Device identifies the file system. It is 0 if unknown.
	Device uint64
	// ID identifies the file within its file system, at least while it is open. It is 0 if unknown.
	ID uint64
}

// Usage is the space of a file system.
type Usage struct {
	// Total and Available are in bytes. Available is the space that this process can still use.
	// Total is 0 if unknown.
	Total, Available uint64
	// Withheld is the free space that is not available, such as the blocks reserved for root.
	Withheld uint64
	// Inodes and FreeInodes limit the number of files. Inodes is 0 if there is no such limit.
	Inodes, FreeInodes uint64
	// ReadOnly is set if the file system is mounted read-only. Linux does that after an error.
	ReadOnly bool
}

// WriteFile writes a file in dir atomically and durably. After a crash the file has either the
// old or the new content.
func WriteFile(fs FS, dir, name string, data []byte) error {
	path, tmp := Join(dir, name), Join(dir, name+".tmp")
	if err := fs.RemoveAll(tmp); err != nil {
		return err
	}
	f, err := fs.Create(tmp)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, 0)
	if err == nil {
		err = f.Sync()
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return err
	}
	if err := fs.Rename(tmp, path); err != nil {
		return err
	}
	return fs.SyncDir(dir)
}

// ReadFile reads a whole file of at most limit bytes.
func ReadFile(fs FS, name string, limit int64) ([]byte, error) {
	f, err := fs.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size > limit {
		return nil, fmt.Errorf("read %s: %w", name, ErrTooLong)
	}
	b := make([]byte, size)
	n, err := f.ReadAt(b, 0)
	if err == io.EOF && int64(n) == size {
		err = nil
	}
	return b[:n], err
}

// writeEach writes bufs, one after the other.
func writeEach(w io.WriterAt, bufs [][]byte, off int64) error {
	for _, b := range bufs {
		if _, err := w.WriteAt(b, off); err != nil {
			return err
		}
		off += int64(len(b))
	}
	return nil
}

func totalLength(bufs [][]byte) (n int) {
	for _, b := range bufs {
		n += len(b)
	}
	return n
}
