package raftlog

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"syscall"
)

// FS is the voter's directory. Names contain no separator. Errors about missing files are
// fs.ErrNotExist.
type FS interface {
	// Create creates a file for reading and writing. The name must not exist.
	Create(name string) (File, error)
	// OpenRW opens an existing file for reading and writing.
	OpenRW(name string) (File, error)
	Remove(name string) error
	// Rename replaces newName if it exists. It is durable after SyncDir.
	Rename(oldName, newName string) error
	// List returns the sorted names of all files.
	List() ([]string, error)
	SyncDir() error
}

// File is an open file with positional reads and writes.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Size() (int64, error)
	// ID identifies the file within its file system while it is open. It is 0 if unknown.
	ID() uint64
	Truncate(size int64) error
	// Preallocate allocates disk space for [0, size), and extends the file to size with zeros.
	Preallocate(size int64) error
	// Sync makes data and length durable.
	Sync() error
	// Uncache drops a synced range from the page cache. Zero for n means up to the end.
	Uncache(off, n int64)
}

// Tree is a file system with directories, such as objectd's. F is its type of open files.
type Tree[F File] interface {
	Create(name string) (F, error)
	OpenRW(name string) (F, error)
	Remove(name string) error
	Rename(oldName, newName string) error
	List(dir string) ([]string, error)
	MkdirAll(dir string) error
	SyncDir(dir string) error
}

// InDir returns the directory dir of a tree. If it is missing or empty, InDir creates and syncs
// it. A directory with files was synced before the first of them was created.
func InDir[F File](t Tree[F], dir string) (FS, error) {
	if names, err := t.List(dir); err == nil && len(names) > 0 {
		return treeDir[F]{t, dir}, nil
	}
	if err := t.MkdirAll(dir); err != nil {
		return nil, err
	}
	if err := t.SyncDir(filepath.Dir(dir)); err != nil {
		return nil, err
	}
	return treeDir[F]{t, dir}, nil
}

type treeDir[F File] struct {
	t   Tree[F]
	dir string
}

func (d treeDir[F]) path(name string) string          { return filepath.Join(d.dir, name) }
func (d treeDir[F]) Create(name string) (File, error) { return asFile(d.t.Create(d.path(name))) }
func (d treeDir[F]) OpenRW(name string) (File, error) { return asFile(d.t.OpenRW(d.path(name))) }
func (d treeDir[F]) Remove(name string) error         { return d.t.Remove(d.path(name)) }
func (d treeDir[F]) Rename(oldName, newName string) error {
	return d.t.Rename(d.path(oldName), d.path(newName))
}
func (d treeDir[F]) List() ([]string, error) { return d.t.List(d.dir) }
func (d treeDir[F]) SyncDir() error          { return d.t.SyncDir(d.dir) }

// asFile returns f as a File. After an error it returns nil, not an interface with a nil F.
func asFile[F File](f F, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	return f, nil
}

// IsFull reports whether an error means that the disk is full or a quota is exhausted.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// IsInaccessible reports whether an error means that a path cannot be used now, for example because its permissions
// were changed. Open files usually still work.
func IsInaccessible(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ESTALE) || errors.Is(err, syscall.ENOTCONN)
}

// readAll reads a whole file of at most limit bytes.
func readAll(f File, limit int64) ([]byte, error) {
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size > limit {
		return nil, errors.New("raftlog: file is too large")
	}
	b := make([]byte, size)
	n, err := f.ReadAt(b, 0)
	if n == len(b) {
		err = nil
	}
	return b[:n], err
}
