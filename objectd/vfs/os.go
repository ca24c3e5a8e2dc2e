package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
)

// Join joins path elements with the separator of the host.
func Join(elem ...string) string { return filepath.Join(elem...) }

// IsNoSpace reports whether an error means that the disk is full or a quota is exhausted.
func IsNoSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// OS is the file system of the host. Use NewOS to create one.
type OS struct {
	mu sync.Mutex
	// held contains the locks of this OS by absolute path.
	held map[string]bool
	// notes has the results of Notes as its keys. It does not use mu, which Lock holds while a disk may hang.
	notes sync.Map
}

// NewOS returns the host's file system.
func NewOS() *OS { return &OS{held: map[string]bool{}} }

// Notes returns messages about features that the host turned out not to support.
func (o *OS) Notes() []string {
	out := []string{}
	for n := range o.notes.Range {
		out = append(out, n.(string))
	}
	slices.Sort(out)
	return out
}

func (o *OS) note(s string) { o.notes.LoadOrStore(s, true) }

func (o *OS) open(name string, flag int) (File, error) {
	f, err := os.OpenFile(name, flag|syscall.O_CLOEXEC, 0o600)
	if err != nil {
		return nil, err
	}
	opened := &osFile{f: f, fs: o}
	if flag == os.O_RDONLY {
		opened.scan = &scanAhead{}
	}
	return opened, nil
}

// Create implements FS.
func (o *OS) Create(name string) (File, error) {
	return o.open(name, os.O_RDWR|os.O_CREATE|os.O_EXCL)
}

// Open implements FS.
func (o *OS) Open(name string) (File, error) { return o.open(name, os.O_RDONLY) }

// OpenRW implements FS.
func (o *OS) OpenRW(name string) (File, error) { return o.open(name, os.O_RDWR) }

// Remove implements FS.
func (o *OS) Remove(name string) error { return os.Remove(name) }

// RemoveAll implements FS.
func (o *OS) RemoveAll(name string) error { return os.RemoveAll(name) }

// Rename implements FS.
func (o *OS) Rename(oldName, newName string) error { return os.Rename(oldName, newName) }

// List implements FS.
func (o *OS) List(dir string) ([]string, error) {
	f, err := os.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	names, err := f.Readdirnames(0) // ReadDir would stat each entry on file systems that do not report types
	if err != nil {
		return nil, err
	}
	slices.Sort(names)
	return names, nil
}

// MkdirAll implements FS.
func (o *OS) MkdirAll(dir string) error { return os.MkdirAll(dir, 0o700) }

// statBlock is the unit of Stat_t.Blocks on all systems.
const statBlock = 512

// Stat implements FS.
func (o *OS) Stat(name string) (Info, error) {
	fi, err := os.Stat(name)
	if err != nil {
		return Info{}, err
	}
	info := Info{Name: fi.Name(), Size: fi.Size(), Allocated: fi.Size(), Dir: fi.IsDir(), ID: inodeOf(fi)}
	if st, ok := fi.Sys().(*syscall.Stat_t); ok {
		info.Allocated, info.Device = st.Blocks*statBlock, uint64(st.Dev)
	}
	return info, nil
}

// SyncDir implements FS.
func (o *OS) SyncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// readOnlyFlag is ST_RDONLY on Linux and MNT_RDONLY on macOS.
const readOnlyFlag = 1

// Usage implements FS. If the file system reports no size, it returns 1 TiB, all available, and Notes says so.
func (o *OS) Usage(name string) (Usage, error) {
	var st syscall.Statfs_t
	err := syscall.Statfs(name, &st)
	if err != nil && !isUnsupported(err) && err != syscall.EPERM { // a path without access has EACCES
		return Usage{}, &os.PathError{Op: "statfs", Path: name, Err: err}
	}
	return o.usageOf(&st), nil
}

// osFile is a file of the host. Methods that depend on the system are in os_linux.go and
// os_other.go.
type osFile struct {
	f  *os.File
	fs *OS
	// readPace is the result of pace.
	readPace *readPace
	findPace sync.Once
	// scan is nil unless the file is read-only.
	scan *scanAhead
}

func (f *osFile) WriteAt(p []byte, off int64) (int, error) { return f.f.WriteAt(p, off) }
func (f *osFile) Close() error                             { return f.f.Close() }
func (f *osFile) Truncate(size int64) error                { return f.f.Truncate(size) }
func (f *osFile) Sync() error                              { return f.f.Sync() }

// Fd returns the file descriptor. The Pebble adapter uses it.
func (f *osFile) Fd() uintptr { return f.f.Fd() }

func (f *osFile) ID() uint64 {
	fi, err := f.f.Stat()
	if err != nil {
		return 0
	}
	return inodeOf(fi)
}

func inodeOf(fi os.FileInfo) uint64 {
	if st, ok := fi.Sys().(*syscall.Stat_t); ok {
		return st.Ino
	}
	return 0
}

func (f *osFile) Size() (int64, error) {
	fi, err := f.f.Stat()
	if err != nil {
		return 0, err
	}
	return fi.Size(), nil
}
