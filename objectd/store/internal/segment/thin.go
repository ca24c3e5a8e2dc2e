package segment

import (
	"errors"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// An empty store should take little space. So its record segment is thin: the file has its full length, but only its
// beginning is allocated. Nothing is written to the rest before that is allocated too, because the disk may be full by then.

const (
	// thinDivisor divides the segment size. The result is what a thin segment allocates, but at least minThin.
	thinDivisor = 16
	minThin     = 64 << 10
	// thinHeadroom is the free space that a thin segment needs, in segments. With less, the store claims its space at once.
	thinHeadroom = 8
)

func (d *Dir) thinBytes() int64 { return min(max(d.cfg.Size/thinDivisor, minThin), d.cfg.Size) }

// isAlmostEmpty reports whether the store may have a thin segment. unused is the part of its files that is still unwritten.
func (d *Dir) isAlmostEmpty(unused int64) bool {
	_, bytes := d.Count()
	return bytes-unused < d.thinBytes()/2 && !d.IsLowOnSpace()
}

// IsLowOnSpace reports whether the disk has room for only a few more segments.
func (d *Dir) IsLowOnSpace() bool { return !d.HasSpace(thinHeadroom, 0) }

// metadataDivisor divides the segment size. The result is more than a file system adds to a thin segment for its own records.
const metadataDivisor = 1024

// AllocatedPrefix returns the offset up to which a record segment from before Open can be written without new blocks.
func (d *Dir) AllocatedPrefix(g *File) (int64, error) {
	if g.Length() != d.cfg.Size {
		return 0, nil
	}
	allocated, err := d.AllocatedBytes(g)
	if err != nil || allocated >= d.cfg.Size {
		return d.cfg.Size, err
	}
	return max(allocated-d.cfg.Size/metadataDivisor, 0) / format.Block * format.Block, nil
}

// SetWritable sets the result of Writable.
func (d *Dir) SetWritable(g *File, limit int64) { g.thin.Store(uint32(limit % d.cfg.Size)) }

// Shrink frees about n bytes at the end of what a record segment has allocated, which must be unused. The segment is then
// thin. Shrink reports whether the file system could do that.
func (d *Dir) Shrink(g *File, n int64) (bool, error) {
	g.headerMu.Lock()
	defer g.headerMu.Unlock()
	limit := d.Writable(g) - format.Align(n)
	err := g.PunchHole(limit, d.cfg.Size-limit)
	if errors.Is(err, vfs.ErrUnsupported) {
		return false, nil
	}
	d.SetWritable(g, limit) // a call that failed may have freed some blocks
	if vfs.IsNoSpace(err) {
		return false, nil
	}
	return err == nil, err
}

// IsThin reports whether only the beginning of the file is allocated.
func (f *File) IsThin() bool { return f.thin.Load() > 0 }

// TakeThin creates a thin record segment on a disk that has no room for a whole one. It leaves half of the free space to
// other files. If the rest is too little, the error is storeerr.Full.
func (d *Dir) TakeThin() (*File, error) {
	u, err := d.fs.Usage(d.cfg.Path)
	thin := min(d.thinBytes(), format.Align(int64(u.Available/2)))
	if err != nil || thin < minThin {
		return nil, &storeerr.Error{Kind: storeerr.Full, Op: "create segment", Err: vfs.ErrNoSpace}
	}
	g, err := d.create(thin)
	if err != nil {
		return nil, err
	}
	err = d.writeHeader(g, Record)
	if err != nil {
		return nil, err
	}
	return g, nil
}

// allocate gives a new file its length, and allocates its first n bytes.
func (d *Dir) allocate(f vfs.File, n int64) error {
	if err := f.Preallocate(n); err != nil || n == d.cfg.Size {
		return err
	}
	return f.Truncate(d.cfg.Size)
}

// Writable returns the offset up to which a record segment may be written.
func (d *Dir) Writable(g *File) int64 {
	thin := g.thin.Load()
	if thin > 0 {
		return int64(thin)
	}
	return d.cfg.Size
}

// Grow allocates the rest of a thin segment that is needed up to end, unless the store is still almost empty or the disk
// is full.
func (d *Dir) Grow(g *File, end int64) error {
	// An allocation that fails may keep the last blocks of the disk.
	if !g.IsThin() || d.isAlmostEmpty(d.cfg.Size-end) || !d.HasSpace(1, 0) {
		return nil
	}
	// An allocation restores the length of a truncated file, and the checks of the files would then miss the loss.
	// The open file tells its size even while the directory is inaccessible.
	size, err := g.Size()
	if err != nil {
		return d.cfg.Failure.Fail("allocate segment", err)
	}
	if size < g.Length() {
		return nil
	}
	if _, err := d.fill(g); err != nil {
		return d.cfg.Failure.Fail("allocate segment", err)
	}
	return nil
}

// fill allocates all blocks of a segment. It reports whether the disk had space for them.
func (d *Dir) fill(g *File) (bool, error) {
	g.headerMu.Lock()
	defer g.headerMu.Unlock()
	err := g.Preallocate(d.cfg.Size)
	if vfs.IsNoSpace(err) { // a full XFS refuses even if the file has all its blocks
		return g.Kind == Record && !g.IsThin() && g.Allocated() >= d.cfg.Size, nil
	}
	if err == nil {
		g.thin.Store(0)
		d.setAllocated(g, d.cfg.Size)
	}
	return err == nil, err
}
