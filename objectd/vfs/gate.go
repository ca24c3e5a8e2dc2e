package vfs

import (
	"errors"
	"io/fs"
	"sync"
	"syscall"
)

// errRevoked is returned for calls that a Gate refuses.
var errRevoked = errors.New("vfs: the directory was given up")

// Gate admits calls to a disk until it is closed. It shows when the last one has ended, and whether the disk has failed any.
// The zero value is open.
type Gate struct {
	mu       sync.Mutex
	isClosed bool
	inFlight int
	ioErr    error
}

// Do runs call unless the gate is closed.
func (g *Gate) Do(call func() error) error {
	if err := g.enter(); err != nil {
		return err
	}
	defer g.leave()
	return g.note(call())
}

// Close refuses all later calls. It does not wait.
func (g *Gate) Close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.isClosed = true
}

// Ended reports whether the gate is closed and no call is in flight. ioErr is the first I/O error of any call so far.
func (g *Gate) Ended() (ended bool, ioErr error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.isClosed && g.inFlight == 0, g.ioErr
}

func (g *Gate) enter() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.isClosed {
		return errRevoked
	}
	g.inFlight++
	return nil
}

func (g *Gate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inFlight--
}

// note remembers an error of the system as an I/O error, and returns it. Callers cope with a lack of space, descriptors or
// support, so these count only for a call that ends after Close.
func (g *Gate) note(err error) error {
	if _, isSystem := errors.AsType[syscall.Errno](err); !isSystem || isAny(err, fs.ErrNotExist, fs.ErrExist) {
		return err
	}
	isExpected := IsNoSpace(err) || IsNoDescriptor(err) || IsRefused(err)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ioErr == nil && (g.isClosed || !isExpected) {
		g.ioErr = err
	}
	return err
}
