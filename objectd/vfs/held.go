package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"syscall"
)

// Lock is a lock on a file. Close releases it.
type Lock interface {
	io.Closer
	// Intact checks that the path still refers to the locked directory. It returns ErrMoved if the
	// directory was removed, emptied or replaced, and other errors if the check itself fails.
	Intact() error
}

// ErrMoved means that a path no longer refers to the directory that was opened.
var ErrMoved = errors.New("the directory was removed or replaced while it was in use")

// intactError converts an error from checking the path of a lock to the result of Lock.Intact.
func intactError(name string, err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return fmt.Errorf("%w (%w)", ErrMoved, err)
	}
	return fmt.Errorf("check %s: %w", name, err)
}

// IsGone reports whether an error means that a directory is permanently lost, because it does
// not exist or its disk has failed. Other errors may be temporary.
func IsGone(err error) bool {
	return isAny(err, ErrMoved, fs.ErrNotExist, syscall.ENOTDIR, syscall.EIO, syscall.ENODEV, syscall.ENXIO, syscall.ESHUTDOWN)
}

// IsInaccessible reports whether an error means that a path cannot be used now, for example because its
// permissions were changed. The data is still there, and open files usually still work.
func IsInaccessible(err error) bool {
	return isAny(err, fs.ErrPermission, syscall.ESTALE, syscall.ENOTCONN)
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(t error) bool { return errors.Is(err, t) })
}

// Held is a file system that calls Intact before every change to a name, and fails if that
// returns an error. So a process whose directory was replaced does not write to the new one,
// which may belong to another process. The same applies to List, with which a process can check
// that its files are still there. Files that are already open belong to the old directory and need
// no check.
type Held struct {
	FS
	// Intact is the method of a Lock in the directory.
	Intact func() error
}

func (h Held) ifIntact(op, name string, call func() error) error {
	if err := h.Intact(); err != nil {
		return &fs.PathError{Op: op, Path: name, Err: err}
	}
	return call()
}

// Create implements FS.
func (h Held) Create(name string) (f File, err error) {
	err = h.ifIntact("create", name, func() (err error) { f, err = h.FS.Create(name); return err })
	return f, err
}

// OpenRW implements FS. It calls Intact again after opening the file, to make sure that the
// file is in the locked directory.
func (h Held) OpenRW(name string) (f File, err error) {
	err = h.ifIntact("open", name, func() (err error) { f, err = h.FS.OpenRW(name); return err })
	if err != nil {
		return nil, err
	}
	if err := h.Intact(); err != nil {
		_ = f.Close() // nothing was written
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return f, nil
}

// Remove implements FS.
func (h Held) Remove(name string) error {
	return h.ifIntact("remove", name, func() error { return h.FS.Remove(name) })
}

// RemoveAll implements FS.
func (h Held) RemoveAll(name string) error {
	return h.ifIntact("remove", name, func() error { return h.FS.RemoveAll(name) })
}

// Rename implements FS.
func (h Held) Rename(oldName, newName string) error {
	return h.ifIntact("rename", newName, func() error { return h.FS.Rename(oldName, newName) })
}

// List implements FS.
func (h Held) List(dir string) (names []string, err error) {
	err = h.ifIntact("list", dir, func() (err error) { names, err = h.FS.List(dir); return err })
	return names, err
}

// MkdirAll implements FS.
func (h Held) MkdirAll(dir string) error {
	return h.ifIntact("mkdir", dir, func() error { return h.FS.MkdirAll(dir) })
}

// Lock implements FS. It needs the check because it may create the file.
func (h Held) Lock(name string) (l Lock, err error) {
	err = h.ifIntact("lock", name, func() (err error) { l, err = h.FS.Lock(name); return err })
	return l, err
}
