package segment

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"
	"sync"

	"catena/chain"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// Config configures a Dir. All fields are required.
type Config struct {
	// FS contains Path, the directory of the segments. It must exist.
	FS   vfs.FS
	Path string
	// Store and Size are the store's id and the size of its segments.
	Store chain.StoreID
	Size  int64
	// MaxOpen limits the number of open files.
	MaxOpen int
	// Floor returns a replay position that the rows have durably reached. Each header
	// records it.
	Floor func() uint64
	// Failure prevents writes after the store failed.
	Failure *storeerr.Failure
	// ReadOnly makes Open change nothing, and continue after damage: see Flaws. It is optional.
	ReadOnly bool
}

// Dir manages the segment files of a store.
type Dir struct {
	cfg   Config
	fs    vfs.FS
	flaws Flaws

	// mu is never held during I/O, because the disk may hang, and others call Count.
	mu sync.RWMutex
	// bySlot holds all segments. Invariant: a segment's kind and incarnation change only after
	// the new header is durable, and only while nobody reads the segment.
	bySlot map[uint32]*File
	// avoided holds the slots that new files must not use, besides all slots up to lastAvoided.
	avoided     map[uint32]bool
	lastAvoided uint32
	// incarnation is the highest incarnation ever seen. Each use of a segment gets a higher
	// one.
	incarnation uint64
}

// Open opens all segment files and reads their headers.
func Open(cfg Config) (*Dir, error) {
	files := vfs.NewPool(cfg.FS, cfg.MaxOpen, func(err error) { cfg.Failure.Fail("open and close segments", err) })
	d := &Dir{cfg: cfg, fs: files, bySlot: map[uint32]*File{}, avoided: map[uint32]bool{}}
	if err := d.load(); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// writeHeader starts a new use of the segment. When it returns, the header is durable and the
// segment may be written.
func (d *Dir) writeHeader(g *File, kind Kind) error {
	g.headerMu.Lock()
	defer g.headerMu.Unlock()
	var follows uint64
	if kind == Record {
		if log := d.ByKind(Record); len(log) > 0 {
			follows = log[len(log)-1].Inc
		}
	}
	d.mu.Lock()
	d.incarnation++
	h := Header{Kind: kind, Size: d.cfg.Size, Store: d.cfg.Store, Slot: g.Slot, Incarnation: d.incarnation, Floor: d.cfg.Floor(), Follows: follows}
	d.mu.Unlock()
	if err := d.putHeader(g.File, h.Encode()); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	g.Kind, g.Inc, g.floor, g.follows, g.taken = kind, h.Incarnation, h.Floor, follows, false
	g.begins = false
	return nil
}

// Take returns a segment for a new use. It reuses a free file if more than keep are free, or creates one. If the
// disk is full, the error is storeerr.Full.
func (d *Dir) Take(kind Kind, keep int) (*File, error) {
	g := d.takeFree(keep)
	if g == nil {
		var err error
		if g, err = d.create(kind == Record && d.isAlmostEmpty(0)); err != nil {
			return nil, err
		}
	}
	if err := d.writeHeader(g, kind); err != nil {
		return nil, err
	}
	return g, nil
}

// HasSpace reports whether free segments and free disk space add up to n segments and extra bytes. It also returns true
// if the disk space is unknown.
func (d *Dir) HasSpace(n int, extra int64) bool {
	count, _ := d.Count()
	u, err := d.fs.Usage(d.cfg.Path)
	return err != nil || u.Total == 0 || int64(count[Free])*d.cfg.Size+int64(u.Available) >= int64(n)*d.cfg.Size+extra
}

// DiskHolds returns the size of the disk in segments, or 0 if it is unknown.
func (d *Dir) DiskHolds() int64 {
	u, err := d.fs.Usage(d.cfg.Path)
	if err != nil {
		return 0
	}
	return int64(u.Total) / d.cfg.Size
}

// AddFree creates a free segment, as a reserve. If the disk is full, the error is storeerr.Full.
func (d *Dir) AddFree() error {
	g, err := d.create(false /* thin */)
	if err != nil {
		return err
	}
	return d.writeHeader(g, Free)
}

// takeFree reserves and returns a free segment if more than keep are free, or nil. It chooses the lowest slot, so
// that the same operations always use the same files.
func (d *Dir) takeFree(keep int) *File {
	d.mu.Lock()
	defer d.mu.Unlock()
	var best *File
	n := 0
	for _, g := range d.bySlot {
		if g.Kind != Free || g.taken || g.removing || g.Length() != d.cfg.Size {
			continue
		}
		n++
		if best == nil || g.Slot < best.Slot {
			best = g
		}
	}
	if n <= keep {
		return nil
	}
	best.taken = true
	return best
}

// Avoid keeps new files from using the name of a missing one, so that an operator can put it back.
func (d *Dir) Avoid(slot uint32) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.avoided[slot] = true
}

// create creates and preallocates a segment file.
func (d *Dir) create(thin bool) (*File, error) {
	d.mu.Lock()
	slot := d.lastAvoided + 1
	for d.bySlot[slot] != nil || d.avoided[slot] {
		slot++
	}
	g := &File{Slot: slot}
	g.length.Store(d.cfg.Size)
	g.thin.Store(thin)
	d.bySlot[slot] = g
	d.mu.Unlock()
	err := d.createFile(g)
	if err == nil {
		return g, nil
	}
	if vfs.IsNoSpace(err) {
		err = &storeerr.Error{Kind: storeerr.Full, Op: "create segment", Err: err}
		if rerr := d.fs.RemoveAll(d.path(slot)); rerr != nil {
			err = rerr
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.bySlot, slot) // only now, because another create may then use the name
	return nil, err
}

func (d *Dir) createFile(g *File) error {
	name := d.path(g.Slot)
	f, err := d.fs.Create(name)
	if errors.Is(err, fs.ErrExist) {
		if err = d.fs.Remove(name); err == nil {
			f, err = d.fs.Create(name)
		}
	}
	if err != nil {
		return err
	}
	if err := d.allocate(f, d.Writable(g)); err != nil {
		return errors.Join(err, f.Close())
	}
	if err := f.Sync(); err != nil {
		return errors.Join(err, f.Close())
	}
	if err := d.fs.SyncDir(d.cfg.Path); err != nil {
		return errors.Join(err, f.Close())
	}
	d.mu.Lock()
	g.File = f
	d.mu.Unlock()
	return nil
}

// Free ends the use of a segment, durably. It keeps the file for reuse unless keep others are
// free already, the file was truncated, or the disk is too full to fill its holes.
func (d *Dir) Free(g *File, keep int) error {
	stays, err := d.refill(g, keep)
	if err != nil {
		return err
	}
	d.mu.Lock()
	g.removing = !stays
	d.mu.Unlock()
	if err := d.writeHeader(g, Free); err != nil || stays {
		return err
	}
	return d.remove(g)
}

// remove removes the file of a segment that is free and reserved for removal.
func (d *Dir) remove(g *File) error {
	g.headerMu.Lock()
	defer g.headerMu.Unlock()
	err := errors.Join(g.File.Close(), d.fs.Remove(d.path(g.Slot)))
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.bySlot, g.Slot) // only now, because create may then use the name again
	return err
}

// RemoveFree removes a free segment file, so that other files have space. It reports whether there was one.
func (d *Dir) RemoveFree() (removed bool, err error) {
	g := d.takeFree(0)
	if g == nil {
		return false, nil
	}
	return true, d.remove(g)
}

// refill decides whether to keep a free segment file, and fills its holes. The log may use it
// next and must not run out of disk space while it writes there.
func (d *Dir) refill(g *File, keep int) (bool, error) {
	d.mu.RLock()
	n := 0
	for _, o := range d.bySlot {
		if o.Kind == Free && !o.taken && !o.removing {
			n++
		}
	}
	d.mu.RUnlock()
	if n >= keep || g.Length() != d.cfg.Size {
		return false, nil
	}
	return d.fill(g)
}

// Get returns a segment, or nil if it has been freed or reused since incarnation inc.
func (d *Dir) Get(slot uint32, inc uint64) *File {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if g := d.bySlot[slot]; g != nil && g.Inc == inc {
		return g
	}
	return nil
}

// ByKind returns the segments of a kind, ordered by incarnation.
func (d *Dir) ByKind(kind Kind) []*File {
	d.mu.RLock()
	defer d.mu.RUnlock()
	var out []*File
	for _, g := range d.bySlot {
		if g.Kind == kind {
			out = append(out, g)
		}
	}
	slices.SortFunc(out, func(a, b *File) int { return cmp.Compare(a.Inc, b.Inc) })
	return out
}

// Close closes all files.
func (d *Dir) Close() error {
	var files []vfs.File
	d.mu.RLock()
	for _, g := range d.bySlot {
		if g.File != nil {
			files = append(files, g.File)
		}
	}
	d.mu.RUnlock()
	var errs []error
	for _, f := range files {
		errs = append(errs, f.Close())
	}
	return errors.Join(errs...)
}

// Count returns the number of segments of each kind and the total length of all files.
func (d *Dir) Count() (n map[Kind]int, bytes int64) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	n = map[Kind]int{}
	for _, g := range d.bySlot {
		n[g.Kind]++
		bytes += g.Length()
	}
	return n, bytes
}

// Newest returns the incarnation of the newest segment. It changes when a segment is taken or freed.
func (d *Dir) Newest() uint64 {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.incarnation
}

// Allocated returns the disk space of the segments in use, without their holes. It excludes
// free segments, which Store.Free counts as free space. It opens no files.
func (d *Dir) Allocated() (bytes int64) {
	var slots []uint32
	d.mu.RLock()
	for slot, g := range d.bySlot {
		if g.Kind != Free {
			slots = append(slots, slot)
		}
	}
	d.mu.RUnlock()
	for _, slot := range slots { // without the lock, because the disk may hang
		if info, err := d.fs.Stat(d.path(slot)); err == nil {
			bytes += info.Allocated
		}
	}
	return bytes
}

// AllocatedBytes returns the disk space of a segment. It is less than its length if it has holes.
func (d *Dir) AllocatedBytes(f *File) (int64, error) {
	info, err := d.fs.Stat(d.path(f.Slot))
	return info.Allocated, err
}

// SegmentSize returns the size of the segments.
func (d *Dir) SegmentSize() int64 { return d.cfg.Size }

// Floor returns the highest replay floor in any header.
func (d *Dir) Floor() (f uint64) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for _, g := range d.bySlot {
		f = max(f, g.floor)
	}
	return f
}
