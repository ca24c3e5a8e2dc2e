package datadir

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"catena/cmd/internal/base/dirfile"
	"catena/objectd/vfs"
)

// repairTemp is the temporary file of a repair. The owner of the damaged file may be writing the usual one.
const repairTemp = "repair" + dirfile.TempSuffix

// mirror has the small files of a DIR as this process last wrote them, or else as it first read them. A start reads all of
// them, and replaces those that are damaged or stale.
type mirror struct {
	// replacing is held while a file is renamed, removed or verified, so that a repair never undoes a newer write.
	replacing sync.Mutex
	// mu guards files. It is never held during I/O.
	mu sync.Mutex
	// files has the files by name. The value is nil for one that was removed.
	files map[string]*mirrored
}

// mirrored is the immutable content of a file.
type mirrored struct {
	data []byte
	perm fs.FileMode
}

// swap sets the content of a file, and returns the previous one.
func (m *mirror) swap(path string, f *mirrored) (old *mirrored) {
	m.mu.Lock()
	defer m.mu.Unlock()
	name := filepath.Base(path)
	old, m.files[name] = m.files[name], f
	return old
}

// noteRead sets the content of a file unless it is known.
func (m *mirror) noteRead(path string, data []byte) {
	perm := fs.FileMode(0o600)
	if info, err := os.Stat(path); err == nil {
		perm = info.Mode().Perm()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.files[filepath.Base(path)]; !ok {
		m.files[filepath.Base(path)] = &mirrored{bytes.Clone(data), perm}
	}
}

// forget prevents repairs of files that are about to be removed.
func (m *mirror) forget(paths ...string) {
	m.replacing.Lock()
	defer m.replacing.Unlock()
	for _, path := range paths {
		m.swap(path, nil)
	}
}

// needed returns the files that the next start reads.
func (m *mirror) needed() map[string]*mirrored {
	m.mu.Lock()
	defer m.mu.Unlock()
	files := maps.Clone(m.files)
	maps.DeleteFunc(files, func(name string, f *mirrored) bool {
		return f == nil || filepath.Ext(name) == dirfile.TempSuffix || filepath.Ext(name) == ".old"
	})
	return files
}

// VerifyFiles reads the identity of a DIR from the disk, and all files that were read or written there through FS. It writes
// those again that are damaged, stale or missing, and returns their names.
func (s *Set) VerifyFiles(u Use) (repaired []string, err error) {
	l := s.lockOf(u.Store)
	if l == nil || !s.IsLive(u.Store) {
		return nil, fmt.Errorf("directory %s has failed", u.Path)
	}
	err = l.calls.Do(func() (err error) { repaired, err = s.verifyLocked(u, l); return err })
	return repaired, err
}

func (s *Set) verifyLocked(u Use, l *lock) (repaired []string, err error) {
	l.mirror.replacing.Lock()
	defer l.mirror.replacing.Unlock()
	var errs []error
	files := l.mirror.needed()
	for _, name := range slices.Sorted(maps.Keys(files)) {
		path := filepath.Join(u.Path, name)
		isIntact, err := files[name].matches(s.fsOf(u.Store), path)
		if err == nil && !isIntact {
			if err = s.repairFile(u, path, files[name]); err == nil {
				repaired = append(repaired, name)
			}
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("verify and repair %s: %w", path, err))
		}
	}
	return repaired, errors.Join(errs...)
}

// matches reports whether the disk has the content. The error wraps dirfile.ErrDamaged if that is damaged itself, because
// the start could not replace the file.
func (f *mirrored) matches(held dirfile.FS, path string) (bool, error) {
	if filepath.Ext(path) == "" { // such a file has a checksum, and is named after its kind
		if _, _, err := dirfile.Decode(dirfile.Kind{Name: filepath.Base(path)}, f.data); errors.Is(err, dirfile.ErrDamaged) {
			return false, err
		}
	}
	if file, err := (vfs.Uncached{FS: vfs.Patient{FS: vfs.NewOS()}}).Open(path); err == nil {
		_ = file.Close() // nothing was written
	}
	data, err := held.ReadFile(path, dirfile.MaxSize)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EIO) {
		return false, nil
	}
	return bytes.Equal(data, f.data), err
}

// repairFile is like dirfile.Replace for a caller that holds mirror.replacing.
func (s *Set) repairFile(u Use, path string, f *mirrored) error {
	held, tmp := s.fsOf(u.Store), filepath.Join(u.Path, repairTemp)
	err := errors.Join(held.WriteSync(tmp, f.data, f.perm), s.Intact(u.Store))
	if err == nil {
		err = s.cfg.FS.Rename(tmp, path)
	}
	if err != nil {
		_ = s.cfg.FS.Remove(tmp) // if this fails, the next repair overwrites the file
		return err
	}
	return held.SyncDir(u.Path)
}
