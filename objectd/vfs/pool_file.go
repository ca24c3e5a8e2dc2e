package vfs

import (
	"container/list"
	"fmt"
	"io/fs"
	"sync"
)

// pooledFile is a file of a Pool. The pool may close the underlying file while it is not in
// use. Pool.mu guards the fields.
type pooledFile struct {
	pool *Pool
	src  Source
	// reopening is held while the file is reopened, so that only one caller does that.
	reopening sync.Mutex
	// ended is set by Close. The last user then closes f.
	ended bool
	// openFile is nil while the file is closed, as most files of a large pool are. It does not change while the file has users.
	*openFile
}

// openFile is the state of a pooledFile while it is open.
type openFile struct {
	f     File
	place *list.Element
	users int
	// syncing serializes syncs. Linux reports a failed write-back to only one sync of an open
	// file, so a concurrent one would succeed.
	syncing chan struct{}
	// writes is incremented at the start and at the end of each change. synced is the value
	// of writes when the last successful sync started. If they are equal, that sync covers
	// all changes.
	writes, synced uint64
	// failed is the error of the first failed sync. Every later change or sync returns it,
	// because the next system call would succeed without the lost writes.
	failed error
}

// setOpen adds the open file to the pool. The caller holds mu.
func (pf *pooledFile) setOpen(f File) {
	pf.openFile = &openFile{f: f, place: pf.pool.open.PushBack(pf), syncing: make(chan struct{}, 1)}
}

// forget removes the open file from the pool. The caller holds mu, and then closes the file.
func (pf *pooledFile) forget() File {
	f := pf.f
	pf.pool.open.Remove(pf.place)
	pf.openFile = nil
	return f
}

// acquire returns the underlying file, which stays open until release. changes must be set if the
// caller will change the file.
func (pf *pooledFile) acquire(changes bool) (File, error) {
	if f, err := pf.use(changes); f != nil || err != nil {
		return f, err
	}
	pf.reopening.Lock()
	defer pf.reopening.Unlock()
	if f, err := pf.use(changes); f != nil || err != nil {
		return f, err
	}
	p := pf.pool
	p.makeRoom()
	f, err := pf.src.Open(p.FS)
	p.mu.Lock()
	p.opening--
	if err == nil {
		pf.setOpen(f)
		pf.count(changes)
	}
	ended := pf.ended
	p.mu.Unlock()
	if err != nil && !ended { // a closed file may have been removed
		p.broken(err)
	}
	return f, err
}

// use returns the underlying file, or nil if it must be reopened.
func (pf *pooledFile) use(changes bool) (File, error) {
	p := pf.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if pf.ended {
		return nil, &fs.PathError{Op: "use", Path: pf.src.Path(), Err: fs.ErrClosed}
	}
	if pf.openFile == nil {
		return nil, nil
	}
	p.open.MoveToBack(pf.place)
	pf.count(changes)
	return pf.f, nil
}

func (pf *pooledFile) count(changes bool) {
	pf.users++
	if changes {
		pf.writes++
	}
}

// release ends the use of a file. changed must have the value that was passed to acquire.
func (pf *pooledFile) release(changed bool) {
	p := pf.pool
	p.mu.Lock()
	pf.users--
	if changed {
		pf.writes++
	}
	var last File
	if pf.ended && pf.users == 0 {
		last = pf.forget()
	}
	over := p.open.Len()+p.opening > p.max
	p.mu.Unlock()
	if last != nil {
		_ = last.Close() // Close has already returned, so the error has no receiver
	}
	if over {
		p.shrink()
	}
}

// sync syncs the open file f and records the result.
func (pf *pooledFile) sync(f File, call func(File) error) error {
	pf.syncing <- struct{}{}
	defer func() { <-pf.syncing }()
	p := pf.pool
	p.mu.Lock()
	covered, failed := pf.writes, pf.failed
	p.mu.Unlock()
	if failed != nil {
		return failed
	}
	err := call(f)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		pf.failed = fmt.Errorf("sync %s: %w", pf.src.Path(), err)
		return pf.failed
	}
	pf.synced = max(pf.synced, covered)
	return nil
}

// Close implements File. It does not sync.
func (pf *pooledFile) Close() error {
	p := pf.pool
	p.mu.Lock()
	pf.ended = true
	if pf.openFile == nil || pf.users > 0 {
		p.mu.Unlock()
		return nil
	}
	f := pf.forget()
	p.mu.Unlock()
	return f.Close()
}

// ReadAt implements File.
func (pf *pooledFile) ReadAt(b []byte, off int64) (int, error) {
	f, err := pf.acquire(false)
	if err != nil {
		return 0, err
	}
	defer pf.release(false)
	return f.ReadAt(b, off)
}

// ReadDirect implements File.
func (pf *pooledFile) ReadDirect(b []byte, off int64) (int, error) {
	f, err := pf.acquire(false)
	if err != nil {
		return 0, err
	}
	defer pf.release(false)
	return f.ReadDirect(b, off)
}

// WriteAt implements File.
func (pf *pooledFile) WriteAt(b []byte, off int64) (n int, err error) {
	err = pf.change(true, func(f File) (err error) { n, err = f.WriteAt(b, off); return err })
	return n, err
}

// WriteDirect implements File.
func (pf *pooledFile) WriteDirect(bufs [][]byte, off int64) error {
	return pf.change(true, func(f File) error { return f.WriteDirect(bufs, off) })
}

// Size implements File.
func (pf *pooledFile) Size() (int64, error) {
	f, err := pf.acquire(false)
	if err != nil {
		return 0, err
	}
	defer pf.release(false)
	return f.Size()
}

// ID implements File. It returns 0 if the file is closed.
func (pf *pooledFile) ID() uint64 {
	f, err := pf.use(false)
	if f == nil || err != nil {
		return 0
	}
	defer pf.release(false)
	return f.ID()
}

// Truncate implements File.
func (pf *pooledFile) Truncate(size int64) error {
	return pf.change(true, func(f File) error { return f.Truncate(size) })
}

// Preallocate implements File.
func (pf *pooledFile) Preallocate(size int64) error {
	return pf.change(true, func(f File) error { return f.Preallocate(size) })
}

// PunchHole implements File. A hole needs no sync, because nothing relies on the freed space or on
// the zeros.
func (pf *pooledFile) PunchHole(off, n int64) error {
	return pf.change(false, func(f File) error { return f.PunchHole(off, n) })
}

// Sync implements File.
func (pf *pooledFile) Sync() error {
	return pf.change(false, func(f File) error { return pf.sync(f, File.Sync) })
}

// SyncData implements File.
func (pf *pooledFile) SyncData() error {
	return pf.change(false, func(f File) error { return pf.sync(f, File.SyncData) })
}

// WriteBack implements File. It does nothing if the file is closed.
func (pf *pooledFile) WriteBack(off, n int64) {
	if f, err := pf.use(false); f != nil && err == nil {
		f.WriteBack(off, n)
		pf.release(false)
	}
}

// Uncache implements File. It does nothing if the file is closed.
func (pf *pooledFile) Uncache(off, n int64) {
	if f, err := pf.use(false); f != nil && err == nil {
		f.Uncache(off, n)
		pf.release(false)
	}
}

// change calls a method that changes or syncs the file, unless a sync has failed. dirties must be
// set if the call makes a sync necessary.
func (pf *pooledFile) change(dirties bool, call func(File) error) error {
	f, err := pf.acquire(dirties)
	if err != nil {
		return err
	}
	defer pf.release(dirties)
	if err := pf.failure(); err != nil {
		return err
	}
	return call(f)
}

func (pf *pooledFile) failure() error {
	pf.pool.mu.Lock()
	defer pf.pool.mu.Unlock()
	return pf.failed
}
