package segment

import (
	"fmt"
	"slices"

	"catena/objectd/store/internal/format"
	"catena/objectd/vfs"
)

// Views returns up to limit segments of some kinds with use numbers from first to last, in that order. A view reads from the
// disk, not the page cache, and does not change when its segment is reused. So damage in a view counts only if IsCurrent
// reports true afterwards.
func (d *Dir) Views(first, last uint64, limit int, kinds ...Kind) []*File {
	d.mu.RLock()
	defer d.mu.RUnlock()
	var found []*File
	for _, kind := range kinds {
		files := d.byKind[kind]
		i, _ := slices.BinarySearchFunc(files, &File{UseNum: first}, compareUses)
		found = append(found, files[i:i+min(limit, len(files)-i)]...)
	}
	found = slices.DeleteFunc(found, func(g *File) bool { return g.UseNum > last })
	slices.SortFunc(found, compareUses)
	found = found[:min(len(found), limit)]
	for i, g := range found {
		found[i] = &File{File: vfs.Direct{File: g.File}, FileNum: g.FileNum, Kind: g.Kind, UseNum: g.UseNum, follows: g.follows}
		found[i].length.Store(g.length.Load())
	}
	return found
}

// IsCurrent reports whether the segment of a view still has the same use.
func (d *Dir) IsCurrent(view *File) bool {
	g, _ := d.stable(view.FileNum)
	return g != nil && g == d.Get(view.FileNum, view.UseNum)
}

// VerifyHeader returns an error if a copy of a view's header is damaged or stale. It accepts a newer header, because Dir
// writes one before it updates the segment.
func (d *Dir) VerifyHeader(view *File) error {
	b := make([]byte, HeaderBytes)
	if _, err := view.ReadAt(b, 0); err != nil {
		return fmt.Errorf("%s: read header: %w", Name(view.FileNum), err)
	}
	for off := 0; off < HeaderBytes; off += format.Block {
		h, _ := decodeHeader(b[off:], d.cfg.Store) // nil after an error
		if h == nil || h.FileNum != view.FileNum || h.UseNum < view.UseNum || h.UseNum == view.UseNum && h.Follows > view.follows {
			return fmt.Errorf("%s at %d: bad or stale header", Name(view.FileNum), off)
		}
	}
	return nil
}
