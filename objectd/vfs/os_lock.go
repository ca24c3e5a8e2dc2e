package vfs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// Lock implements FS. It uses flock, whose locks end with the process. Where the file system allows that, it locks the
// file's directory too. The lock then survives the removal of its file.
func (o *OS) Lock(name string) (Lock, error) {
	abs, err := filepath.Abs(name)
	if err != nil {
		return nil, err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.held[abs] {
		return nil, fmt.Errorf("%w: %s (this process)", ErrLocked, name)
	}
	l := &osLock{fs: o, name: abs}
	if l.f, err = openLocked(abs, os.O_RDWR|os.O_CREATE); err != nil {
		return nil, err
	}
	if l.dir, err = openLocked(filepath.Dir(abs), os.O_RDONLY); errors.Is(err, ErrLocked) || IsNoDescriptor(err) {
		_ = l.f.Close() // nothing was written
		return nil, err
	}
	o.held[abs] = true
	return l, nil
}

// openLocked opens a file or directory and locks it.
func openLocked(name string, flag int) (*os.File, error) {
	f, err := os.OpenFile(name, flag, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = f.Close() // nothing was written
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, fmt.Errorf("%w: %s", ErrLocked, name)
		}
		return nil, err
	}
	return f, nil
}

type osLock struct {
	fs   *OS
	name string
	// dir is nil if the directory could not be locked.
	f, dir *os.File
}

// Intact implements Lock. An inode cannot be reused while it is open.
func (l *osLock) Intact() error {
	err := leadsTo(l.name, os.Lstat, l.f)
	if !errors.Is(err, ErrMoved) || l.dir == nil {
		return err
	}
	if err := leadsTo(filepath.Dir(l.name), os.Stat, l.dir); err != nil {
		return err
	}
	var entries []os.DirEntry
	if err := WithDescriptor(func() (err error) { entries, err = os.ReadDir(filepath.Dir(l.name)); return err }); err != nil {
		return intactError(l.name, err)
	}
	if len(entries) > 1 || len(entries) == 1 && entries[0].Name() != filepath.Base(l.name) {
		return nil
	}
	return err // the directory was emptied
}

// leadsTo returns ErrMoved if a path does not lead to an open file.
func leadsTo(path string, stat func(string) (os.FileInfo, error), f *os.File) error {
	held, err := f.Stat()
	if err != nil {
		return intactError(path, err)
	}
	now, err := stat(path)
	if err != nil {
		return intactError(path, err)
	}
	if !os.SameFile(held, now) {
		return ErrMoved
	}
	return nil
}

// Close releases the lock.
func (l *osLock) Close() error {
	l.fs.mu.Lock()
	delete(l.fs.held, l.name)
	l.fs.mu.Unlock()
	if l.dir != nil {
		_ = l.dir.Close() // it was only read
	}
	return l.f.Close()
}
