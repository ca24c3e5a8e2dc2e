package segment

import (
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
	return bytes-unused < d.thinBytes()/2 && d.HasSpace(thinHeadroom, 0)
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
	if _, err := d.fill(g); err != nil {
		return d.cfg.Failure.Fail("allocate segment", err)
	}
	return nil
}

// fill allocates all blocks of a segment. It reports whether the disk had space for them.
func (d *Dir) fill(g *File) (bool, error) {
	err := g.Preallocate(d.cfg.Size)
	if vfs.IsNoSpace(err) {
		return false, nil
	}
	if err == nil {
		g.thin.Store(0)
		d.setAllocated(g, d.cfg.Size)
	}
	return err == nil, err
}
