package directory

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"syscall"

	"catena/objectd/store/internal/identity"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// LockFile is the file that the owner of a directory locks.
const LockFile = "LOCK"

// Dir is the directory of a store.
type Dir struct {
	// FS contains Path. Lock replaces it, so a caller must not keep an earlier value.
	FS   vfs.FS
	Path string
	// Identity is nil before Claim or CreateIdentity.
	Identity *identity.File
	// Reads measures the reads of all files.
	Reads vfs.Calls

	lock    vfs.Lock
	access  access
	logger  *slog.Logger
	failure *storeerr.Failure
}

// New returns the directory at a path. It does not use the disk.
func New(files vfs.FS, path string, logger *slog.Logger, failure *storeerr.Failure) *Dir {
	return &Dir{FS: files, Path: path, logger: logger, failure: failure, access: access{dir: path, logger: logger, failure: failure}}
}

// Join returns the path of a name in the directory.
func (d *Dir) Join(name string) string { return vfs.Join(d.Path, name) }

// Create durably creates the directory, unless it exists.
func (d *Dir) Create() error {
	if err := d.FS.MkdirAll(d.Path); err != nil {
		return err
	}
	return d.FS.SyncDir(filepath.Dir(filepath.Clean(d.Path)))
}

// Lock locks the directory. FS then refuses changes once the path leads elsewhere.
func (d *Dir) Lock() error {
	lock, err := d.FS.Lock(d.Join(LockFile))
	if errors.Is(err, vfs.ErrLocked) {
		return &storeerr.Error{Kind: storeerr.Locked, Op: "open", Detail: d.Path, Err: err}
	}
	if err != nil {
		return err
	}
	d.lock = lock
	d.FS = vfs.Patient{FS: vfs.Held{FS: vfs.Watched{FS: d.FS, Reads: &d.Reads}, Intact: lock.Intact}, Retry: d.access.await}
	return nil
}

// Unlock releases the lock, if Lock has succeeded.
func (d *Dir) Unlock() error {
	if d.lock == nil {
		return nil
	}
	return d.lock.Close()
}

// Intact returns an error if the directory at the path is no longer the one that was locked.
func (d *Dir) Intact() error { return d.lock.Intact() }

// Usage returns the usage of the file system, or the error of Intact.
func (d *Dir) Usage() (vfs.Usage, error) {
	if err := d.Intact(); err != nil {
		return vfs.Usage{}, err
	}
	return d.FS.Usage(d.Path)
}

// Check is like Usage, but acts on what it finds. It fails the store if the directory is lost or read-only, and updates
// Inaccessible. It reports whether the usage is valid.
func (d *Dir) Check() (vfs.Usage, bool) {
	u, err := d.Usage()
	switch {
	case err == nil && u.ReadOnly: // without writes, nothing else would notice
		d.failure.Fail("check directory", &fs.PathError{Op: "write", Path: d.Path, Err: syscall.EROFS})
	case err == nil:
		d.access.regain()
		return u, true
	case vfs.IsInaccessible(err):
		d.access.lose(err)
	case vfs.IsGone(err):
		d.failure.Fail("check directory", explainLostDir(err))
	}
	return u, false
}

// explainLostDir explains an error for which vfs.IsGone is true.
func explainLostDir(err error) error {
	if errors.Is(err, vfs.ErrMoved) || errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("its directory is gone: %w", err)
	}
	return fmt.Errorf("its directory cannot be read: %w", err)
}
