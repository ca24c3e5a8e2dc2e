package datadir

import (
	"bytes"
	"cmp"
	"io/fs"
	"path/filepath"
	"slices"

	"catena/cmd/internal/base/dirfile"
)

// heldFS reads and writes the small files of DIRs, but only while the path of a DIR leads to the
// locked directory. If another disk is mounted there, heldFS neither reads its files nor writes
// to it. It keeps the mirror of each DIR up to date.
//
// The check before Rename is the decisive one. If a disk is mounted right after it, the
// temporary file is not in the new directory, and the rename fails.
type heldFS struct {
	dirfile.FS
	// lockOf returns the lock of a DIR, or nil if there is none.
	lockOf func(dir string) *lock
}

// FS returns a file system for the small files of other packages in the DIRs of this
// process. It fails for a DIR that is no longer the directory that Open locked.
func (s *Set) FS() dirfile.FS {
	return heldFS{s.cfg.FS, func(dir string) *lock {
		for _, u := range slices.Backward(s.Plan().Use) { // a new store may have the path of a failed one
			if u.Path == dir {
				return s.lockOf(u.Store)
			}
		}
		return nil
	}}
}

// in runs call with the lock of a DIR, unless that was released.
func (h heldFS) in(dir string, call func(*lock) error) error {
	l := h.lockOf(dir)
	if l == nil {
		return errNotLocked
	}
	return l.calls.Do(func() error { return call(l) })
}

// change is like in, but first checks that the path of a file leads to the locked directory.
func (h heldFS) change(path string, call func(*lock) error) error {
	return h.in(filepath.Dir(path), func(l *lock) error {
		if err := l.intact(); err != nil {
			return err
		}
		return call(l)
	})
}

// ReadFile implements dirfile.FS.
func (h heldFS) ReadFile(path string, limit int64) (data []byte, _ error) {
	err := h.in(filepath.Dir(path), func(l *lock) error {
		read, err := h.FS.ReadFile(path, limit)
		if err := cmp.Or(l.intact(), err); err != nil {
			return err
		}
		l.mirror.noteRead(path, read)
		data = read
		return nil
	})
	return data, err
}

// WriteSync implements dirfile.FS.
func (h heldFS) WriteSync(path string, data []byte, perm fs.FileMode) error {
	return h.change(path, func(l *lock) error {
		l.mirror.swap(path, &mirrored{bytes.Clone(data), perm})
		return h.FS.WriteSync(path, data, perm)
	})
}

// Rename implements dirfile.FS.
func (h heldFS) Rename(from, to string) error {
	return h.change(to, func(l *lock) error {
		l.mirror.replacing.Lock()
		defer l.mirror.replacing.Unlock()
		if err := h.FS.Rename(from, to); err != nil {
			return err
		}
		l.mirror.swap(to, l.mirror.swap(from, nil))
		return nil
	})
}

// Remove implements dirfile.FS.
func (h heldFS) Remove(path string) error {
	return h.change(path, func(l *lock) error {
		l.mirror.forget(path)
		return h.FS.Remove(path)
	})
}

// SyncDir implements dirfile.FS. It checks the lock after the sync, to be sure that it has
// synced the right directory.
func (h heldFS) SyncDir(dir string) error {
	return h.in(dir, func(l *lock) error {
		if err := h.FS.SyncDir(dir); err != nil {
			return err
		}
		return l.intact()
	})
}

// writeIdentity writes the identity file of a DIR. held must be a heldFS.
func writeIdentity(held dirfile.FS, dir string, f File) error {
	body, err := f.Marshal()
	if err != nil {
		return err
	}
	err = dirfile.Write(held, dir, FileName, fileKind(), body, 0o600)
	if isFull(err) && lendSpare(held, dir, f) {
		return dirfile.Write(held, dir, FileName, fileKind(), body, 0o600)
	}
	return err
}
