package vfs

import (
	"cmp"
	"fmt"
	"strings"
	"sync"
	"syscall"
)

// OpKind is a kind of call, or a set of kinds.
type OpKind uint32

// The kinds of call. Each is one bit.
const (
	OpCreate OpKind = 1 << iota
	OpOpen
	OpRemove
	OpRename
	OpList
	OpMkdir
	OpStat
	OpSyncDir
	OpLock
	OpUsage
	OpRead
	OpWrite
	OpTruncate
	OpPreallocate
	OpPunch
	OpSync
	OpSyncData
	OpWriteBack
	OpUncache
	OpClose
)

// Sets of kinds.
const (
	OpSyncs    = OpSync | OpSyncData | OpSyncDir
	OpMutating = OpCreate | OpRemove | OpRename | OpMkdir | OpWrite | OpTruncate | OpPreallocate | OpPunch | OpSyncs
)

var opNames = [...]string{"create", "open", "remove", "rename", "list", "mkdir", "stat", "syncdir", "lock", "usage", "read", "write", "truncate", "preallocate", "punch", "sync", "syncdata", "writeback", "uncache", "close"}

// String returns the names of the kinds in the set.
func (k OpKind) String() string {
	var s []string
	for i, n := range opNames {
		if k&(1<<i) != 0 {
			s = append(s, n)
		}
	}
	return strings.Join(s, "|")
}

// Op describes a call. Off and N are the range of a read, write or punch. For a truncate or
// preallocate, N is the size.
type Op struct {
	Kind   OpKind
	Name   string
	Off, N int64
	// Direct is set for ReadDirect and WriteDirect.
	Direct bool
}

// String returns a description in one line.
func (o Op) String() string { return fmt.Sprintf("%s %s %d+%d", o.Kind, o.Name, o.Off, o.N) }

// Hook wraps a file system and calls Before for every operation. If Before returns an error, the
// operation fails with it and has no effect. But a failed write writes the first half of its data,
// because a real one may also be partial.
type Hook struct {
	FS FS
	// Before may be nil.
	Before func(Op) error
	// Calls measures all operations. May be nil.
	Calls *Calls
}

func (h *Hook) do(op Op, call func() error) error {
	if h.Calls != nil {
		defer h.Calls.Begin()()
	}
	if h.Before != nil {
		if err := h.Before(op); err != nil {
			return fmt.Errorf("%s: %w", op, err)
		}
	}
	return call()
}

func (h *Hook) file(op Op, open func() (File, error)) (File, error) {
	var f File
	err := h.do(op, func() (err error) { f, err = open(); return err })
	if err != nil {
		return nil, err
	}
	return &hookFile{h: h, f: f, name: op.Name}, nil
}

// Create implements FS.
func (h *Hook) Create(name string) (File, error) {
	return h.file(Op{Kind: OpCreate, Name: name}, func() (File, error) { return h.FS.Create(name) })
}

// Open implements FS.
func (h *Hook) Open(name string) (File, error) {
	return h.file(Op{Kind: OpOpen, Name: name}, func() (File, error) { return h.FS.Open(name) })
}

// OpenRW implements FS.
func (h *Hook) OpenRW(name string) (File, error) {
	return h.file(Op{Kind: OpOpen, Name: name}, func() (File, error) { return h.FS.OpenRW(name) })
}

// Remove implements FS.
func (h *Hook) Remove(name string) error {
	return h.do(Op{Kind: OpRemove, Name: name}, func() error { return h.FS.Remove(name) })
}

// RemoveAll implements FS.
func (h *Hook) RemoveAll(name string) error {
	return h.do(Op{Kind: OpRemove, Name: name}, func() error { return h.FS.RemoveAll(name) })
}

// Rename implements FS.
func (h *Hook) Rename(oldName, newName string) error {
	return h.do(Op{Kind: OpRename, Name: newName}, func() error { return h.FS.Rename(oldName, newName) })
}

// List implements FS.
func (h *Hook) List(dir string) (names []string, err error) {
	err = h.do(Op{Kind: OpList, Name: dir}, func() (err error) { names, err = h.FS.List(dir); return err })
	return names, err
}

// MkdirAll implements FS.
func (h *Hook) MkdirAll(dir string) error {
	return h.do(Op{Kind: OpMkdir, Name: dir}, func() error { return h.FS.MkdirAll(dir) })
}

// Stat implements FS.
func (h *Hook) Stat(name string) (i Info, err error) {
	err = h.do(Op{Kind: OpStat, Name: name}, func() (err error) { i, err = h.FS.Stat(name); return err })
	return i, err
}

// SyncDir implements FS.
func (h *Hook) SyncDir(dir string) error {
	return h.do(Op{Kind: OpSyncDir, Name: dir}, func() error { return h.FS.SyncDir(dir) })
}

// Lock implements FS.
func (h *Hook) Lock(name string) (l Lock, err error) {
	err = h.do(Op{Kind: OpLock, Name: name}, func() (err error) { l, err = h.FS.Lock(name); return err })
	return l, err
}

// Usage implements FS.
func (h *Hook) Usage(name string) (u Usage, err error) {
	err = h.do(Op{Kind: OpUsage, Name: name}, func() (err error) { u, err = h.FS.Usage(name); return err })
	return u, err
}

type hookFile struct {
	h    *Hook
	f    File
	name string
}

func (f *hookFile) ReadAt(p []byte, off int64) (n int, err error) {
	err = f.h.do(Op{Kind: OpRead, Name: f.name, Off: off, N: int64(len(p))}, func() (err error) { n, err = f.f.ReadAt(p, off); return err })
	return n, err
}

func (f *hookFile) ReadDirect(p []byte, off int64) (n int, err error) {
	op := Op{Kind: OpRead, Name: f.name, Off: off, N: int64(len(p)), Direct: true}
	err = f.h.do(op, func() (err error) { n, err = f.f.ReadDirect(p, off); return err })
	return n, err
}

func (f *hookFile) WriteAt(p []byte, off int64) (n int, err error) {
	called := false
	err = f.h.do(Op{Kind: OpWrite, Name: f.name, Off: off, N: int64(len(p))}, func() (err error) {
		called = true
		n, err = f.f.WriteAt(p, off)
		return err
	})
	if !called {
		n, _ = f.f.WriteAt(p[:len(p)/2], off)
	}
	return n, err
}

func (f *hookFile) WriteDirect(bufs [][]byte, off int64) error {
	called := false
	err := f.h.do(Op{Kind: OpWrite, Name: f.name, Off: off, N: int64(totalLength(bufs)), Direct: true}, func() error {
		called = true
		return f.f.WriteDirect(bufs, off)
	})
	if !called {
		_ = writeEach(f.f, bufs[:len(bufs)/2], off)
	}
	return err
}

func (f *hookFile) Size() (int64, error) { return f.f.Size() }
func (f *hookFile) ID() uint64           { return f.f.ID() }

// Fd returns the file descriptor. The Pebble adapter uses it.
func (f *hookFile) Fd() uintptr { return descriptorOf(f.f) }

func (f *hookFile) Truncate(size int64) error {
	return f.h.do(Op{Kind: OpTruncate, Name: f.name, N: size}, func() error { return f.f.Truncate(size) })
}

func (f *hookFile) Preallocate(size int64) error {
	return f.h.do(Op{Kind: OpPreallocate, Name: f.name, N: size}, func() error { return f.f.Preallocate(size) })
}

func (f *hookFile) PunchHole(off, n int64) error {
	return f.h.do(Op{Kind: OpPunch, Name: f.name, Off: off, N: n}, func() error { return f.f.PunchHole(off, n) })
}

func (f *hookFile) Sync() error {
	return f.h.do(Op{Kind: OpSync, Name: f.name}, f.f.Sync)
}

func (f *hookFile) SyncData() error {
	return f.h.do(Op{Kind: OpSyncData, Name: f.name}, f.f.SyncData)
}

func (f *hookFile) WriteBack(off, n int64) {
	// WriteBack is only a hint, so it has no error.
	_ = f.h.do(Op{Kind: OpWriteBack, Name: f.name, Off: off, N: n}, func() error { f.f.WriteBack(off, n); return nil })
}

func (f *hookFile) Uncache(off, n int64) {
	// Uncache is only a hint, so it has no error.
	_ = f.h.do(Op{Kind: OpUncache, Name: f.name, Off: off, N: n}, func() error { f.f.Uncache(off, n); return nil })
}

func (f *hookFile) Close() error {
	return cmp.Or(f.h.do(Op{Kind: OpClose, Name: f.name}, func() error { return nil }), f.f.Close())
}

// Errors to inject.
const (
	ErrIO      = syscall.EIO
	ErrNoSpace = syscall.ENOSPC
)

// Fault is a file system in which chosen calls fail. It has no effect until Fail is called.
type Fault struct {
	Hook
	mu     sync.Mutex
	kinds  OpKind
	match  func(Op) bool
	after  int
	sticky bool
	err    error
	seen   int
	hits   int
}

// NewFault returns a Fault that wraps a file system.
func NewFault(fs FS) *Fault {
	f := &Fault{}
	f.Hook = Hook{FS: fs, Before: f.before}
	return f
}

// Fail makes the i-th matching call, counted from 0, fail with err. If sticky is set, all later
// ones fail too. A call matches if its kind is in kinds and match returns true or is nil. Fail
// replaces earlier settings and resets the counters.
func (f *Fault) Fail(kinds OpKind, match func(Op) bool, i int, sticky bool, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.kinds, f.match, f.after, f.sticky, f.err, f.seen, f.hits = kinds, match, i, sticky, err, 0, 0
}

// Hits returns the number of calls that failed since Fail.
func (f *Fault) Hits() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.hits
}

// Seen returns the number of matching calls since Fail.
func (f *Fault) Seen() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.seen
}

func (f *Fault) before(op Op) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.kinds&op.Kind == 0 || (f.match != nil && !f.match(op)) {
		return nil
	}
	i := f.seen
	f.seen++
	if f.err == nil || (i != f.after && !(f.sticky && i > f.after)) {
		return nil
	}
	f.hits++
	return f.err
}

// Trace is a file system that counts calls and records some of them.
type Trace struct {
	Hook
	mu     sync.Mutex
	record OpKind
	counts map[OpKind]int
	lines  []string
}

// NewTrace returns a Trace that wraps a file system and records the calls of the given kinds.
func NewTrace(fs FS, record OpKind) *Trace {
	t := &Trace{record: record, counts: map[OpKind]int{}}
	t.Hook = Hook{FS: fs, Before: t.before}
	return t
}

func (t *Trace) before(op Op) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counts[op.Kind]++
	if t.record&op.Kind != 0 {
		t.lines = append(t.lines, op.String())
	}
	return nil
}

// Count returns the number of calls of the given kinds.
func (t *Trace) Count(kinds OpKind) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := 0
	for k, c := range t.counts {
		if k&kinds != 0 {
			n += c
		}
	}
	return n
}

// Take returns the recorded calls, one per line, and clears the record.
func (t *Trace) Take() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.lines
	t.lines = nil
	return l
}
