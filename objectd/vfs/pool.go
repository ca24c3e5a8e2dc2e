package vfs

import (
	"container/list"
	"fmt"
	"sync"
)

// Pool is a file system that limits the number of open files. It closes the least recently
// used ones and reopens them by name on demand. The limit applies to files from Create and
// OpenRW, but not to those from Open.
//
// Invariants:
//   - A file is closed only while it is not in use.
//   - A file is closed only after a sync that covers all its writes. If a file is closed
//     after a failed write-back, Linux may never report the error.
//   - After a failed sync, every later change or sync of that file fails. Linux reports the
//     error only once, possibly to a sync of the pool, but the user must get it too.
//
// The limit is exceeded only if more files are in use at the same time. Files of a pool must
// not be renamed. The pool should use a Held file system, so that it does not reopen a file
// of another disk at the same path.
type Pool struct {
	FS
	max int
	// broken is called with I/O errors that the pool cannot return to the responsible caller.
	broken func(error)

	mu sync.Mutex
	// open holds the open files, least recently used first. opening counts the calls that
	// are about to add one.
	open    *list.List
	opening int
}

// NewPool returns a pool that keeps at most max files of f open. It calls broken if it cannot
// reopen a file, or cannot sync or close one to open another. Then the disk has failed or was
// removed.
func NewPool(f FS, max int, broken func(error)) *Pool {
	return &Pool{FS: f, max: max, broken: broken, open: list.New()}
}

// Create implements FS.
func (p *Pool) Create(name string) (File, error) { return p.add(name, p.FS.Create) }

// OpenRW implements FS.
func (p *Pool) OpenRW(name string) (File, error) { return p.add(name, p.FS.OpenRW) }

// Source is a file that a Pool opens on demand.
type Source interface {
	Path() string
	// Open opens the file for reading and writing. Its error counts as a failure to reopen the file.
	Open(FS) (File, error)
}

type pathSource string

func (s pathSource) Path() string            { return string(s) }
func (s pathSource) Open(f FS) (File, error) { return f.OpenRW(string(s)) }

// OpenLazily returns a file of the pool without any I/O. Its first use opens it.
func (p *Pool) OpenLazily(src Source) File { return &pooledFile{pool: p, src: src} }

func (p *Pool) add(name string, open func(string) (File, error)) (File, error) {
	p.makeRoom()
	f, err := open(name)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.opening--
	if err != nil {
		return nil, err
	}
	pf := &pooledFile{pool: p, src: pathSource(name)}
	pf.setOpen(f)
	return pf, nil
}

// makeRoom increments opening and closes other files if necessary. The caller decrements
// opening after it has opened its file.
func (p *Pool) makeRoom() {
	p.mu.Lock()
	p.opening++
	p.mu.Unlock()
	p.shrink()
}

// shrink closes idle files until the pool is within its limit.
func (p *Pool) shrink() {
	for {
		p.mu.Lock()
		pf := p.victim()
		if pf == nil {
			p.mu.Unlock()
			return
		}
		if pf.synced == pf.writes {
			f := pf.forget()
			p.mu.Unlock()
			if err := f.Close(); err != nil {
				p.broken(fmt.Errorf("close %s: %w", pf.src.Path(), err))
			}
			continue
		}
		pf.users++
		f := pf.f
		p.mu.Unlock()
		err := pf.sync(f, File.SyncData)
		if err != nil {
			p.broken(err) // before release, which may take long because it syncs other files
		}
		pf.release(false)
		if err != nil {
			return
		}
	}
}

// victim returns the file to close next, or nil if the pool is within its limit or all files are
// in use. It prefers the least recently used file that is synced. The caller holds mu.
func (p *Pool) victim() (dirty *pooledFile) {
	if p.open.Len()+p.opening <= p.max {
		return nil
	}
	for e := p.open.Front(); e != nil; e = e.Next() {
		pf := e.Value.(*pooledFile)
		switch {
		case pf.users > 0 || pf.failed != nil:
		case pf.synced == pf.writes:
			return pf
		case dirty == nil:
			dirty = pf
		}
	}
	return dirty
}
