package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"catena/objectd/vfs"
)

// lock is a flock on the LOCK file of a DIR, and on the DIR itself where the file system allows that.
type lock struct {
	// path is the path of the DIR, dir the open directory, and f its LOCK file.
	path   string
	dir, f *os.File
	// created is set if acquire created the LOCK file.
	created bool
	// holdsDir is set if the directory is locked too. The lock then survives the removal of LOCK.
	holdsDir bool
	mirror   mirror
	// calls admits the calls to the small files until release.
	calls vfs.Gate
}

type busyError struct{ pid string }

func (e *busyError) Error() string { return "locked by another process" + e.who() }

func (e *busyError) who() string {
	if e.pid == "" {
		return ""
	}
	return " (pid " + e.pid + ")"
}

// acquire locks a DIR. The error is a busyError if another process has the lock. It is errMoved if
// the path led elsewhere meanwhile, or if another process has removed the LOCK file because it
// does not use the directory.
func acquire(dir string) (*lock, error) {
	path := filepath.Join(dir, LockName)
	_, statErr := os.Lstat(path)
	f, err := openFile(path, os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		defer f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) || errors.Is(err, unix.EACCES) { // CIFS has the second
			return nil, &busyError{pid: readPid(f)}
		}
		if vfs.IsRefused(err) || errors.Is(err, unix.ENOLCK) {
			if errors.Is(statErr, fs.ErrNotExist) {
				_ = os.Remove(path) // a later start ignores the file
			}
			return nil, &refusedError{needLock, err}
		}
		return nil, fmt.Errorf("flock %s: %w", path, err)
	}
	l := &lock{path: dir, f: f, created: errors.Is(statErr, fs.ErrNotExist), mirror: mirror{files: map[string]*mirrored{}}}
	_ = l.writePid() // probe detects a failed device
	if l.dir, err = openFile(dir, os.O_RDONLY); err != nil {
		f.Close()
		return nil, err
	}
	err = unix.Flock(int(l.dir.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		l.release(true)
		return nil, &busyError{}
	}
	l.holdsDir = err == nil
	if err := l.intact(); err != nil {
		l.release(false)
		return nil, err
	}
	return l, nil
}

// isInUse reports whether another process has locked a DIR. It changes nothing.
func isInUse(dir string) bool {
	f, err := openFile(filepath.Join(dir, LockName), os.O_RDONLY|unix.O_NOFOLLOW)
	if err != nil {
		return false
	}
	defer f.Close()
	return errors.Is(unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB), unix.EWOULDBLOCK)
}

// openFile opens a file. It waits for a free file descriptor, because the lack of one is not a
// failure of the DIR.
func openFile(path string, flag int) (f *os.File, err error) {
	err = vfs.WithDescriptor(func() (err error) { f, err = os.OpenFile(path, flag, 0o600); return err })
	return f, err
}

// errMoved is returned if the path of a DIR leads to another directory than before.
var errMoved = errors.New("the directory was removed or replaced while it was in use")

var errNotLocked = errors.New("the directory is not locked")

// IsMoved reports whether an error means that the path of a DIR no longer leads to the locked directory.
func IsMoved(err error) bool { return errors.Is(err, errMoved) }

// intact returns an error unless the path still leads to the open directory and the locked LOCK
// file. If the DIR was deleted and created again, the new one may belong to another store, and
// this process must not write to it. A locked directory needs no LOCK file unless it is being emptied.
func (l *lock) intact() error {
	if l == nil {
		return errNotLocked
	}
	// A DIR may be a symbolic link, its LOCK file may not.
	if err := leadsTo(l.path, os.Stat, l.dir); err != nil {
		return err
	}
	err := leadsTo(filepath.Join(l.path, LockName), os.Lstat, l.f)
	if errors.Is(err, errMoved) && l.holdsDir && l.has(RaftFolder) && l.has(StoreFolder) {
		return nil
	}
	return err
}

func (l *lock) has(name string) bool {
	_, err := os.Lstat(filepath.Join(l.path, name))
	return err == nil
}

// leadsTo returns errMoved if the path leads to another file than f.
func leadsTo(path string, stat func(string) (fs.FileInfo, error), f *os.File) error {
	held, err := f.Stat()
	if err != nil {
		return err
	}
	now, err := stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, unix.ENOTDIR):
		return errMoved
	case err != nil:
		return err
	case !os.SameFile(held, now):
		return errMoved
	}
	return nil
}

func readPid(f *os.File) string {
	var b [20]byte
	n, _ := f.ReadAt(b[:], 0)
	pid := strings.TrimSpace(string(b[:n]))
	if strings.Trim(pid, "0123456789") != "" {
		return ""
	}
	return pid
}

// writePid writes the pid into the LOCK file, for the busyError of other processes.
func (l *lock) writePid() error {
	_, err := l.f.WriteAt([]byte(fmt.Sprintf("%-12d\n", os.Getpid())), 0)
	return err
}

// probe writes and syncs the pid, to detect a failed device before anything depends on it. It
// ignores a full disk.
func (l *lock) probe() error {
	err := needWrite.explain(l.writePid())
	if err == nil {
		err = needSync.explain(l.f.Sync())
	}
	if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
		return nil
	}
	return err
}

// release releases the lock. If remove is set, it deletes a LOCK file that acquire created, so
// that a directory which was only inspected is unchanged.
func (l *lock) release(remove bool) {
	l.calls.Close()
	if remove && l.created && l.ownsLockFile() {
		_ = l.remove(LockName)
	}
	_ = l.f.Close()
	_ = l.dir.Close()
}

// remove deletes a file in the open directory, wherever the path leads now.
func (l *lock) remove(name string) error { return unix.Unlinkat(int(l.dir.Fd()), name, 0) }

// removeFolder is like remove for an empty folder, and is durable.
func (l *lock) removeFolder(name string) error {
	err := unix.Unlinkat(int(l.dir.Fd()), name, unix.AT_REMOVEDIR)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return l.dir.Sync()
}

// ownsLockFile reports whether the LOCK file in the open directory is the locked one. It may have
// been deleted and created again by another process.
func (l *lock) ownsLockFile() bool {
	var held, now unix.Stat_t
	return unix.Fstat(int(l.f.Fd()), &held) == nil &&
		unix.Fstatat(int(l.dir.Fd()), LockName, &now, unix.AT_SYMLINK_NOFOLLOW) == nil &&
		held.Dev == now.Dev && held.Ino == now.Ino
}
