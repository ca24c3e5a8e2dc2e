package vfs

import (
	"errors"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// Revocable is a file system whose files and locks can all be closed at once. A failed store cannot close its own files, because
// Pebble's Close may never return. Open files would keep its disk from being unmounted.
//
// Invariant: a file is closed only while no call uses it. Otherwise a system call could use a descriptor that now
// refers to another file.
type Revocable struct {
	// FS refuses calls by name after Revoke.
	FS
	// gate counts the calls by name, and each file and lock until it is closed.
	gate Gate

	mu   sync.Mutex
	open map[*handle]bool
}

// NewRevocable returns a Revocable that wraps a file system.
func NewRevocable(f FS) *Revocable {
	r := &Revocable{open: map[*handle]bool{}}
	r.FS = Patient{FS: f, Retry: r.gate.Do}
	return r
}

// check returns an error after Revoke.
func (r *Revocable) check() error { return r.gate.Do(func() error { return nil }) }

// Ended reports whether Revoke was called, all calls have returned, and all files are closed. ioErr is the first I/O error of any call.
func (r *Revocable) Ended() (ended bool, ioErr error) { return r.gate.Ended() }

// Revoke closes all files and locks. Later calls fail. A file with a call in flight is
// closed when the call returns.
func (r *Revocable) Revoke() {
	r.mu.Lock()
	r.gate.Close()
	open := slices.Collect(maps.Keys(r.open))
	r.mu.Unlock()
	for _, h := range open {
		_ = h.Close() // nothing depends on the data any more
	}
}

// handle closes a file or lock when its last user is done.
type handle struct {
	owner *Revocable
	close func() error
	// users counts the calls in flight, plus one until Close. It stays 0 once it is 0.
	users  atomic.Int64
	closed atomic.Bool
}

// track returns a handle that Revoke closes. If Revoke was already called, track calls close and returns an error.
func (r *Revocable) track(close func() error) (*handle, error) {
	h := &handle{owner: r, close: close}
	h.users.Store(1)
	r.mu.Lock()
	err := r.gate.enter()
	if err == nil {
		r.open[h] = true
	}
	r.mu.Unlock()
	if err != nil {
		return nil, errors.Join(err, close())
	}
	return h, nil
}

// use runs call unless the handle is closed.
func (h *handle) use(call func() error) error {
	for {
		n := h.users.Load()
		if n == 0 || h.closed.Load() {
			return errors.Join(h.owner.check(), fs.ErrClosed)
		}
		if h.users.CompareAndSwap(n, n+1) {
			break
		}
	}
	defer h.leave() //nolint:errcheck // Close has already returned, so the error has no receiver
	return h.owner.gate.note(call())
}

func (h *handle) leave() error {
	if h.users.Add(-1) > 0 {
		return nil
	}
	defer h.owner.gate.leave()
	return h.owner.gate.note(h.close())
}

// Close implements io.Closer.
func (h *handle) Close() error {
	if h.closed.Swap(true) {
		return fs.ErrClosed
	}
	h.owner.mu.Lock()
	delete(h.owner.open, h)
	h.owner.mu.Unlock()
	return h.leave()
}

func (r *Revocable) openFile(open func(string) (File, error), name string) (File, error) {
	if err := r.gate.enter(); err != nil { // until the file is tracked, or closed again
		return nil, err
	}
	defer r.gate.leave()
	f, err := open(name)
	if err != nil {
		return nil, err
	}
	h, err := r.track(f.Close)
	if err != nil {
		return nil, err
	}
	return revocableFile{h, f}, nil
}

// Create implements FS.
func (r *Revocable) Create(name string) (File, error) { return r.openFile(r.FS.Create, name) }

// Open implements FS.
func (r *Revocable) Open(name string) (File, error) { return r.openFile(r.FS.Open, name) }

// OpenRW implements FS.
func (r *Revocable) OpenRW(name string) (File, error) { return r.openFile(r.FS.OpenRW, name) }

// Lock implements FS.
func (r *Revocable) Lock(name string) (Lock, error) {
	if err := r.gate.enter(); err != nil {
		return nil, err
	}
	defer r.gate.leave()
	l, err := r.FS.Lock(name)
	if err != nil {
		return nil, err
	}
	h, err := r.track(l.Close)
	if err != nil {
		return nil, err
	}
	return revocableLock{h, l}, nil
}

// Usage implements FS.
func (r *Revocable) Usage(name string) (u Usage, err error) {
	err = r.gate.Do(func() (err error) { u, err = r.FS.Usage(name); return err })
	return u, err
}

type revocableLock struct {
	*handle
	l Lock
}

func (l revocableLock) Intact() error { return l.use(l.l.Intact) }

type revocableFile struct {
	*handle
	f File
}

func (f revocableFile) ReadAt(p []byte, off int64) (n int, err error) {
	err = f.use(func() (err error) { n, err = f.f.ReadAt(p, off); return err })
	return n, err
}

func (f revocableFile) ReadDirect(p []byte, off int64) (n int, err error) {
	err = f.use(func() (err error) { n, err = f.f.ReadDirect(p, off); return err })
	return n, err
}

func (f revocableFile) WriteAt(p []byte, off int64) (n int, err error) {
	err = f.use(func() (err error) { n, err = f.f.WriteAt(p, off); return err })
	return n, err
}

func (f revocableFile) WriteDirect(bufs [][]byte, off int64) error {
	return f.use(func() error { return f.f.WriteDirect(bufs, off) })
}

func (f revocableFile) Size() (n int64, err error) {
	err = f.use(func() (err error) { n, err = f.f.Size(); return err })
	return n, err
}

func (f revocableFile) ID() (id uint64) {
	_ = f.use(func() error { id = f.f.ID(); return nil }) // 0 means unknown
	return id
}

func (f revocableFile) Truncate(size int64) error {
	return f.use(func() error { return f.f.Truncate(size) })
}

func (f revocableFile) Preallocate(size int64) error {
	return f.use(func() error { return f.f.Preallocate(size) })
}

func (f revocableFile) PunchHole(off, n int64) error {
	return f.use(func() error { return f.f.PunchHole(off, n) })
}

func (f revocableFile) Sync() error     { return f.use(f.f.Sync) }
func (f revocableFile) SyncData() error { return f.use(f.f.SyncData) }

func (f revocableFile) WriteBack(off, n int64) {
	_ = f.use(func() error { f.f.WriteBack(off, n); return nil }) // only a hint
}

func (f revocableFile) Uncache(off, n int64) {
	_ = f.use(func() error { f.f.Uncache(off, n); return nil }) // only a hint
}

// Fd returns the file descriptor. Pebble uses it only for hints about the page cache, so it may outlive the file.
func (f revocableFile) Fd() uintptr { return descriptorOf(f.f) }
