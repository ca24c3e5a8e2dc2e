package segment

import (
	"errors"
	"fmt"
	"slices"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// Somebody may have swapped or truncated files while the store was closed, or restored an old catalog. So a listed file is
// compared with its entry before it is first read, written or removed.

var errMismatch = &storeerr.Error{Kind: storeerr.Damaged, Op: "open segment", Detail: "a file was replaced or truncated, and differs from the catalog"}

// ReliesOnCatalog reports whether Open has left any header unread.
func (d *Dir) ReliesOnCatalog() bool { return d.reliesOnCatalog }

// Start ends the recovery, and returns an error if a file has differed from the catalog. Until then, that does
// not fail the store, so that it can be opened again without the catalog.
func (d *Dir) Start() error {
	d.catalog.lock()
	defer d.catalog.unlock()
	if d.catalog.distrusted {
		return errMismatch
	}
	d.started.Store(true)
	return nil
}

// Confirm compares a file with the catalog, if there is one and that was not done yet.
func (d *Dir) Confirm(fileNum uint32) error {
	if g, _ := d.stable(fileNum); g != nil {
		return g.confirm()
	}
	return nil
}

func (f *File) confirm() (err error) {
	if f.unconfirmed.Load() {
		_, err = f.Size() // opens the file
	}
	return err
}

// source is a File as a vfs.Source.
type source File

func (s *source) Path() string { return s.dir.path(s.FileNum) }

func (s *source) Open(fs vfs.FS) (vfs.File, error) {
	f, err := fs.OpenRW(s.Path())
	if err != nil || !s.unconfirmed.Load() {
		return f, err
	}
	size, err := f.Size()
	if err == nil && (size < s.dir.cfg.Size || s.hasOtherHeader(f)) {
		err = errors.Join(fmt.Errorf("%s: %w", s.Path(), errMismatch), s.dir.DistrustCatalog())
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	s.unconfirmed.Store(false)
	return f, nil
}

// hasOtherHeader reports whether the file belongs to another store, file number or use. Damaged headers do not count: the content
// has its own checksums, and RewriteHeader can repair them.
func (s *source) hasOtherHeader(f vfs.File) bool {
	b, _ := readCopies(f) // an unreadable copy is not valid
	var newest *Header
	for block := range slices.Chunk(b, format.Block) {
		if h, _ := decodeHeader(block, claimedStore(block)); h != nil && (newest == nil || h.UseNum > newest.UseNum) {
			newest = h
		}
	}
	return newest != nil && (newest.Store != s.dir.cfg.Store || newest.FileNum != s.FileNum || newest.UseNum != s.UseNum)
}
