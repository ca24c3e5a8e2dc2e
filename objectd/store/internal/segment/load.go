package segment

import (
	"errors"
	"io/fs"
	"slices"

	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// load finds the segment files, and reads the headers that the catalog does not have. If a file is all zeros, a crash
// interrupted its creation, and load removes it. Any other unreadable header is damage.
func (d *Dir) load() error {
	names, err := d.fs.List(d.cfg.Path)
	if err != nil {
		return err
	}
	entries, err := d.openCatalog()
	if err != nil {
		return err
	}
	defer entries.close()
	files := make([]*File, 0, len(names))
	for _, name := range names {
		fileNum, ok := parseName(name)
		if !ok {
			continue
		}
		g, err := d.loadOne(fileNum, entries.get(fileNum))
		switch {
		case d.cfg.ReadOnly && errors.Is(err, storeerr.Damaged), d.cfg.SkipUnreadable && IsUnreadable(err):
			d.problems.Unreadable = append(d.problems.Unreadable, fileNum)
		case err != nil:
			return err
		case g != nil:
			files = append(files, g)
		case !d.cfg.ReadOnly:
			if err := d.fs.Remove(d.path(fileNum)); err != nil {
				return err
			}
		}
	}
	slices.SortFunc(files, compareUses) // so that link only appends
	d.byFileNum = make(map[uint32]*File, len(files))
	for _, g := range files {
		d.link(g)
		d.lastUseNum = g.UseNum
	}
	if err := d.openUnlisted(files[max(len(files)-d.cfg.MaxOpen, 0):]); err != nil || !d.cfg.ReadOnly {
		return err
	}
	return d.excludeObsolete()
}

// openUnlisted opens the segments whose headers were just read. Check notices if an open file is replaced, and an operator
// can recover one that was removed.
func (d *Dir) openUnlisted(files []*File) error {
	for _, g := range files {
		if g.unconfirmed.Load() {
			continue
		}
		if _, err := g.Size(); err != nil {
			return err
		}
	}
	return nil
}

// excludeObsolete closes the record segments that precede the beginning of the log, and lists them in HeaderProblems.
func (d *Dir) excludeObsolete() (err error) {
	log := d.ByKind(Record)
	first := 0
	for i, g := range log {
		if g.begins {
			first = i
		}
	}
	for _, g := range log[:first] {
		d.problems.Obsolete = append(d.problems.Obsolete, g.FileNum)
		d.unlink(g)
		err = errors.Join(err, g.Close())
	}
	return err
}

// IsUnreadable reports whether an error shows a broken file. File systems have several codes for a damaged inode.
func IsUnreadable(err error) bool {
	_, isCall := errors.AsType[*fs.PathError](err)
	return errors.Is(err, vfs.ErrIO) || isCall && !errors.Is(err, fs.ErrPermission) && !vfs.IsNoDescriptor(err)
}

// AssumeChunks makes a file without a valid header readable as a chunk segment. It writes nothing.
func (d *Dir) AssumeChunks(fileNum uint32, useNum uint64) {
	g := &File{dir: d, FileNum: fileNum, Kind: Chunk, UseNum: useNum}
	g.File = d.fs.OpenLazily((*source)(g))
	g.length.Store(uint32(d.cfg.Size))
	d.mu.Lock()
	defer d.mu.Unlock()
	d.link(g)
}

func (d *Dir) path(fileNum uint32) string { return vfs.Join(d.cfg.Path, Name(fileNum)) }

// loadOne returns the segment with this file number, or nil if its file is blank. e is its entry in the catalog, or zero.
func (d *Dir) loadOne(fileNum uint32, e entry) (g *File, err error) {
	isListed, length := e.kind != 0, d.cfg.Size
	if isListed {
		d.reliesOnCatalog = true
	} else {
		if e, length, err = d.readEntry(fileNum); err != nil || e.kind == 0 {
			return nil, err
		}
		d.outdated[pageOf(fileNum)] = true
	}
	g = &File{dir: d, FileNum: fileNum, Kind: e.kind, UseNum: e.useNum, floor: e.floor, follows: e.follows, begins: e.begins, first: e.first, allocated: e.allocated}
	g.File = d.fs.OpenLazily((*source)(g))
	g.length.Store(uint32(length))
	g.unconfirmed.Store(isListed)
	return g, nil
}

// readEntry describes a segment from its file. The entry is zero if the file is blank.
func (d *Dir) readEntry(fileNum uint32) (e entry, length int64, err error) {
	f, err := d.fs.OpenRW(d.path(fileNum))
	if err != nil {
		return e, 0, err
	}
	h, length, blank, err := d.readHeader(f, fileNum)
	if err = errors.Join(err, f.Close()); err != nil || blank {
		return e, 0, err
	}
	info, err := d.fs.Stat(d.path(fileNum))
	return entry{kind: h.Kind, useNum: h.UseNum, floor: h.Floor, follows: h.Follows, begins: h.Begins, allocated: uint32(info.Allocated)}, length, err
}
