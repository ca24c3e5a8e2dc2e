package segment

import (
	"bytes"
	"errors"
	"sort"

	"catena/objectd/store/internal/format"
	"catena/objectd/vfs"
)

// StopReuse removes the free files, and makes Free remove the files of all present segments too. So every later use begins
// in a file without their content. It returns the use number of the newest present segment. ok is false while a
// free file is being taken: the caller must then try again. No segment may be freed during the call.
func (d *Dir) StopReuse() (until uint64, ok bool, err error) {
	for g := d.takeAnyFree(); g != nil; g = d.takeAnyFree() {
		if err := d.remove(g); err != nil {
			return 0, false, err
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.byKind[Free]) > 0 {
		return 0, false, nil
	}
	d.noReuseUpTo = d.lastUseNum
	return d.lastUseNum, true, nil
}

// takeAnyFree is like takeFree, but also returns a truncated file, which a crash can leave.
func (d *Dir) takeAnyFree() *File {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, g := range d.byKind[Free] {
		if g.isStable() {
			g.taken = true
			return g
		}
	}
	return nil
}

// Use identifies one use of a segment.
type Use struct {
	FileNum uint32
	UseNum  uint64
}

// UsesUpTo returns the present uses of a kind that have at most this use number.
func (d *Dir) UsesUpTo(kind Kind, useNum uint64) []Use {
	d.mu.RLock()
	defer d.mu.RUnlock()
	uses := make([]Use, d.countUpTo(kind, useNum))
	for i, g := range d.byKind[kind][:len(uses)] {
		uses[i] = Use{g.FileNum, g.UseNum}
	}
	return uses
}

// CountUpTo returns the length of the result of UsesUpTo.
func (d *Dir) CountUpTo(kind Kind, useNum uint64) int {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.countUpTo(kind, useNum)
}

func (d *Dir) countUpTo(kind Kind, useNum uint64) int {
	files := d.byKind[kind]
	return sort.Search(len(files), func(i int) bool { return files[i].UseNum > useNum })
}

// Range is a part of a segment file.
type Range struct{ From, To int64 }

// zeroPiece is the size of the reads and writes of File.overwrite.
const zeroPiece = 256 << 10

// Zero makes ranges of the file read as zeros, durably. Nobody may write to the file meanwhile. A failed write fails the store.
func (f *File) Zero(ranges []Range) error {
	if len(ranges) == 0 {
		return nil
	}
	for _, r := range ranges {
		if err := f.zero(r.From, min(r.To, f.Length())); err != nil {
			return err
		}
	}
	// Even without a write: the zeros may be from a process that ended before its sync.
	if err := f.Sync(); err != nil {
		return f.dir.cfg.Failure.Fail("sync erased space", err)
	}
	return nil
}

// zero punches a hole for the whole blocks of a range, and overwrites the rest.
func (f *File) zero(from, to int64) error {
	firstBlock := format.Align(from)
	if firstBlock >= to {
		return f.overwrite(from, to)
	}
	err := f.PunchHole(firstBlock, to-firstBlock)
	switch {
	case errors.Is(err, vfs.ErrUnsupported):
		return f.overwrite(from, to)
	case vfs.IsNoSpace(err):
		return err
	case err != nil:
		return f.dir.cfg.Failure.Fail("punch hole", err)
	}
	return f.overwrite(from, firstBlock)
}

// overwrite writes zeros to those pieces of a range that have other bytes. The first block may also hold the end of a live
// chunk. A crash keeps the old or the new block, and the chunk is the same in both.
func (f *File) overwrite(from, to int64) error {
	for off := from; off < to; off += zeroPiece {
		b, err := f.ReadBlocks(off, min(zeroPiece, to-off))
		if err != nil {
			return err
		}
		if bytes.Count(b, []byte{0}) == len(b) {
			continue
		}
		clear(b)
		if _, err := f.WriteAt(b, off); err != nil {
			return f.dir.cfg.Failure.Fail("erase dead space", err)
		}
	}
	return nil
}
