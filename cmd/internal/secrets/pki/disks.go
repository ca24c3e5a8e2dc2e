package pki

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/cmd/internal/base/dirfile"
)

// diskTimeout is how long a directory may take to read or write its copy.
const diskTimeout = 5 * time.Second

// ErrNoCredentials is returned by Load if no directory has a credentials file.
var ErrNoCredentials = errors.New("no directory has a credentials file")

var (
	errDiskHangs   = errors.New("disk does not respond")
	errNoDirectory = errors.New("store credentials: no directory")
)

// Disks are the directories that have a node's credentials.
type Disks struct {
	Dirs []string
	// FS defaults to dirfile.OS. A server must use datadir.Set.FS, because a disk may be unmounted
	// long before a renewal.
	FS dirfile.FS
	// Logger defaults to none.
	Logger *slog.Logger
}

func (d Disks) withDefaults() Disks {
	if d.FS == nil {
		d.FS = dirfile.OS{}
	}
	d.Logger = orDiscard(d.Logger)
	return d
}

func orDiscard(l *slog.Logger) *slog.Logger { return cmp.Or(l, slog.New(slog.DiscardHandler)) }

// dirResult is the result of an operation on one directory.
type dirResult struct {
	state *state
	err   error
}

// each calls f for all directories in parallel. It abandons calls that exceed diskTimeout.
func (d Disks) each(f func(i int) (*state, error)) []dirResult {
	results := make([]dirResult, len(d.Dirs))
	var wg sync.WaitGroup
	for i := range d.Dirs {
		done := make(chan dirResult, 1)
		go func() {
			s, err := f(i)
			done <- dirResult{s, err}
		}()
		wg.Go(func() {
			select {
			case results[i] = <-done:
			case <-time.After(diskTimeout):
				results[i].err = errDiskHangs
			}
		})
	}
	wg.Wait()
	return results
}

// Load returns the newest readable copy of the credentials. It writes nothing.
func Load(d Disks) (*Credentials, error) {
	d = d.withDefaults()
	var newest *state
	var newestDir string
	var errs []error
	for i, o := range d.each(func(i int) (*state, error) { return readState(d.FS, d.Dirs[i]) }) {
		switch dir := d.Dirs[i]; {
		case errors.Is(o.err, fs.ErrNotExist):
		case errors.Is(o.err, dirfile.ErrNewer):
			return nil, fmt.Errorf("read credentials: %w", o.err)
		case o.err != nil:
			errs = append(errs, fmt.Errorf("read credentials in directory %s: %w", dir, o.err))
		case newest != nil && !o.state.isSameNode(newest):
			return nil, fmt.Errorf("directories %s and %s have the credentials of different nodes", newestDir, dir)
		case newest == nil || o.state.counter > newest.counter:
			newest, newestDir = o.state, dir
		}
	}
	if newest == nil {
		return nil, cmp.Or(errors.Join(errs...), ErrNoCredentials)
	}
	return newCredentials(newest), nil
}

// isSameNode reports whether two versions can belong to one node. Its first CA is unique.
func (s *state) isSameNode(o *state) bool {
	return s.identity == o.identity && (s.ca.cert.Equal(o.ca.cert) || max(numberOf(s.ca.cert), numberOf(o.ca.cert)) > 0)
}

// Keep writes the credentials to every directory that lacks them. It fails unless at least one
// directory has them afterwards. Later changes go to the same directories.
func (c *Credentials) Keep(d Disks) error {
	if len(d.Dirs) == 0 {
		return errNoDirectory
	}
	c.copies.Store(&copies{Disks: d.withDefaults(), dirs: map[string]*dirState{}, turn: make(chan struct{}, 1)})
	return c.save()
}

// SetDirs changes the directories that Keep writes to. It takes effect at the next change or check of the files.
func (c *Credentials) SetDirs(dirs []string) { c.copies.Load().next.Store(&dirs) }

// CopyTo writes the credentials to a directory that Keep does not write to yet.
func (c *Credentials) CopyTo(fsys dirfile.FS, dir string) error {
	if err := dirfile.Write(fsys, dir, FileName, fileKind(), c.current.Load().marshal(), 0o600); err != nil {
		return fmt.Errorf("store credentials: %w", err)
	}
	return nil
}

// copies tracks the files of one node.
type copies struct {
	// Disks and dirs are guarded by turn. next has the directories of SetDirs until the next save.
	Disks
	dirs map[string]*dirState
	next atomic.Pointer[[]string]
	// turn serializes save. It is not a mutex, because a wait for one stops the clock of synctest.
	turn chan struct{}
	// stored is the newest version that a directory is known to have.
	stored atomic.Pointer[state]
}

type dirState struct {
	path string
	// busy admits one writer, so that a write that hangs cannot overwrite a later one.
	busy atomic.Bool
	// failed is set if the last save failed. It is guarded by copies.turn.
	failed bool
}

// save brings every copy up to date. It succeeds if one is.
func (c *Credentials) save() error {
	cp := c.copies.Load()
	cp.turn <- struct{}{}
	defer func() { <-cp.turn }()
	s, dirs := c.current.Load(), cp.currentDirs()
	var errs []error
	for i, o := range cp.each(func(i int) (*state, error) { return nil, cp.write(dirs[i], s) }) {
		if o.err != nil {
			errs = append(errs, fmt.Errorf("store credentials in directory %s: %w", dirs[i].path, o.err))
			if !dirs[i].failed {
				cp.Logger.Warn("cannot store credentials", "dir", dirs[i].path, "err", o.err)
			}
		}
		dirs[i].failed = o.err != nil
	}
	if len(errs) == len(dirs) {
		cp.stored.Store(nil)
		return cmp.Or(errors.Join(errs...), errNoDirectory)
	}
	cp.stored.Store(s)
	return nil
}

// currentDirs applies SetDirs, and returns the state of each directory. The caller holds turn.
func (cp *copies) currentDirs() (dirs []*dirState) {
	if next := cp.next.Swap(nil); next != nil {
		cp.Dirs = *next
	}
	maps.DeleteFunc(cp.dirs, func(path string, _ *dirState) bool { return !slices.Contains(cp.Dirs, path) })
	for _, path := range cp.Dirs {
		cp.dirs[path] = cmp.Or(cp.dirs[path], &dirState{path: path})
		dirs = append(dirs, cp.dirs[path])
	}
	return dirs
}

// write replaces the copy in a directory unless it is up to date.
func (cp *copies) write(d *dirState, s *state) error {
	if !d.busy.CompareAndSwap(false, true) {
		return errDiskHangs
	}
	defer d.busy.Store(false)
	dir, want := d.path, s.marshal()
	if _, have, err := dirfile.Read(cp.FS, dir, FileName, fileKind()); err == nil && bytes.Equal(have, want) {
		return cp.FS.SyncDir(dir) // the write that left this file may have failed before its sync
	}
	return dirfile.Write(cp.FS, dir, FileName, fileKind(), want, 0o600)
}

// isStored reports whether a directory has the current version.
func (c *Credentials) isStored() bool { return c.copies.Load().stored.Load() == c.current.Load() }
