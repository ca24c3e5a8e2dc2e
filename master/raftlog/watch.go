package raftlog

import (
	"sync"
	"sync/atomic"
	"time"
)

// watch tracks running disk calls. A write of a voter consists of several calls. On a slow disk
// each of them returns in time, though all together take long. Only a call that does not return
// means that the disk hangs.
//
// It numbers the calls instead of timing them, because the clock continues while the process is
// stopped.
type watch struct {
	mu      sync.Mutex
	started int
	running map[int]struct{}
	// patient is set while the voter runs. Its calls then wait for paths that are inaccessible, as if the disk hung.
	patient atomic.Bool
}

// begin records the start of a call, and returns the function that records its end.
func (w *watch) begin() (end func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.started++
	call := w.started
	w.running[call] = struct{}{}
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.running, call)
	}
}

// calls returns the number of calls started so far, and the number of the oldest running one;
// 0 if none is running.
func (w *watch) calls() (started, oldest int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for call := range w.running {
		if oldest == 0 || call < oldest {
			oldest = call
		}
	}
	return w.started, oldest
}

// watchedFS is an FS whose calls are tracked.
type watchedFS struct {
	fs FS
	w  *watch
}

// accessPause is the delay between attempts to use a path that is inaccessible.
const accessPause = 200 * time.Millisecond

func (f watchedFS) do(call func() error) error {
	defer f.w.begin()()
	err := call()
	for IsInaccessible(err) && f.w.patient.Load() {
		time.Sleep(accessPause)
		err = call()
	}
	return err
}

func (f watchedFS) file(open func() (File, error)) (File, error) {
	var file File
	err := f.do(func() (err error) { file, err = open(); return err })
	if err != nil {
		return nil, err
	}
	return watchedFile{file, f.w}, nil
}

func (f watchedFS) Create(name string) (File, error) {
	return f.file(func() (File, error) { return f.fs.Create(name) })
}

func (f watchedFS) OpenRW(name string) (File, error) {
	return f.file(func() (File, error) { return f.fs.OpenRW(name) })
}

func (f watchedFS) Remove(name string) error {
	return f.do(func() error { return f.fs.Remove(name) })
}

func (f watchedFS) Rename(oldName, newName string) error {
	return f.do(func() error { return f.fs.Rename(oldName, newName) })
}

func (f watchedFS) List() (names []string, err error) {
	err = f.do(func() (err error) { names, err = f.fs.List(); return err })
	return names, err
}

func (f watchedFS) SyncDir() error { return f.do(f.fs.SyncDir) }

// watchedFile tracks the calls that a running voter makes.
type watchedFile struct {
	File
	w *watch
}

func (f watchedFile) ReadAt(b []byte, off int64) (int, error) {
	defer f.w.begin()()
	return f.File.ReadAt(b, off)
}

func (f watchedFile) WriteAt(b []byte, off int64) (int, error) {
	defer f.w.begin()()
	return f.File.WriteAt(b, off)
}

func (f watchedFile) Truncate(size int64) error {
	defer f.w.begin()()
	return f.File.Truncate(size)
}

func (f watchedFile) Preallocate(size int64) error {
	defer f.w.begin()()
	return f.File.Preallocate(size)
}

func (f watchedFile) Sync() error {
	defer f.w.begin()()
	return f.File.Sync()
}

func (f watchedFile) Close() error {
	defer f.w.begin()()
	return f.File.Close()
}
