package segment

import (
	"errors"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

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
	// ReadOnly makes Open change nothing, and continue after damage: see HeaderProblems. It is optional.
	ReadOnly bool
	// SkipUnreadable makes a header that the disk cannot read count as damaged. It is optional. A repair must not set it,
	// because it would give up the file after a passing error.
	SkipUnreadable bool
	// UseCatalog makes Open rely on the catalog, if there is one. It is optional. Without it, the caller must
	// call RemoveCatalog before any segment changes, or else before the next use of the catalog.
	UseCatalog bool
}

// Dir manages the segment files of a store.
type Dir struct {
	cfg      Config
	fs       *vfs.Pool
	problems HeaderProblems
	catalog  catalog
	// reliesOnCatalog is set if Open has left headers unread. started is set by Start.
	reliesOnCatalog bool
	started         atomic.Bool

	// mu is never held during I/O, because the disk may hang, and others call Count.
	mu sync.RWMutex
	table
	// written holds the segments for TakeWritten.
	written []*File
	// outdated holds the pages of the catalog whose segments have changed.
	outdated map[uint32]bool
	// lastUseNum is the highest use number ever seen. Each use of a segment gets a higher
	// one.
	lastUseNum uint64
	// noReuseUpTo is the result of StopReuse, or 0.
	noReuseUpTo uint64
}

// Open finds the segment files, and reads the headers that the catalog does not have.
func Open(cfg Config) (*Dir, error) {
	d := &Dir{cfg: cfg, table: table{avoided: map[uint32]bool{}}, outdated: map[uint32]bool{}}
	d.catalog.token = make(chan struct{}, 1)
	d.fs = vfs.NewPool(cfg.FS, cfg.MaxOpen, func(err error) {
		if d.started.Load() || !errors.Is(err, errMismatch) {
			cfg.Failure.Fail("open and close segments", err)
		}
	})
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
	d.mu.Lock()
	if log := d.byKind[Record]; kind == Record && len(log) > 0 {
		follows = log[len(log)-1].UseNum
	}
	d.lastUseNum++
	h := Header{Kind: kind, Size: d.cfg.Size, Store: d.cfg.Store, FileNum: g.FileNum, UseNum: d.lastUseNum, Floor: d.cfg.Floor(), Follows: follows}
	d.mu.Unlock()
	return d.replaceHeader(g, h, func() {
		d.unlink(g)
		g.Kind, g.UseNum, g.floor, g.follows = kind, h.UseNum, h.Floor, follows
		g.taken, g.begins, g.first = false, false, 0
		d.link(g)
	})
}

// replaceHeader writes a header durably, and then calls update with mu held. The caller holds g.headerMu.
func (d *Dir) replaceHeader(g *File, h Header, update func()) error {
	return d.change(g, func() error { return d.putHeader(g.File, h.Encode()) }, update)
}

// Take returns a segment for a new use. It reuses a free file if more than keep are free, or creates one. If the
// disk is full, the error is storeerr.Full.
func (d *Dir) Take(kind Kind, keep int) (*File, error) {
	g := d.takeFree(keep)
	if g == nil {
		var thin int64
		if kind == Record && d.isAlmostEmpty(0) {
			thin = d.thinBytes()
		}
		var err error
		if g, err = d.create(thin); err != nil {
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
	g, err := d.create(0 /* thin */)
	if err != nil {
		return err
	}
	return d.writeHeader(g, Free)
}

// takeFree reserves and returns the oldest free segment if more than keep are free, or nil.
func (d *Dir) takeFree(keep int) *File {
	d.mu.Lock()
	defer d.mu.Unlock()
	free := d.reusable(d.cfg.Size, keep+1)
	if len(free) <= keep {
		return nil
	}
	free[0].taken = true
	return free[0]
}

// Avoid keeps new files from using the name of a missing one, so that an operator can put it back.
func (d *Dir) Avoid(fileNum uint32) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.avoided[fileNum] = true
}

// create creates a segment file. It preallocates the first thin bytes, or all if that is 0.
func (d *Dir) create(thin int64) (*File, error) {
	d.mu.Lock()
	g := &File{dir: d, FileNum: d.takeFileNum()}
	g.length.Store(uint32(d.cfg.Size))
	g.thin.Store(uint32(thin))
	g.allocated = uint32(d.Writable(g))
	d.link(g)
	d.mu.Unlock()
	err := d.createFile(g)
	if err == nil {
		return g, nil
	}
	if vfs.IsNoSpace(err) {
		err = &storeerr.Error{Kind: storeerr.Full, Op: "create segment", Err: err}
		if rerr := d.fs.RemoveAll(d.path(g.FileNum)); rerr != nil {
			err = rerr
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.vacate(g) // only now, because another create may then use the name
	return nil, err
}

func (d *Dir) createFile(g *File) error {
	if err := d.revoke(g.FileNum); err != nil { // the entry of an earlier file
		return err
	}
	name := d.path(g.FileNum)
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
	// The first write to a block makes its sync commit the file system's journal. The next sync does that anyway, so those of the
	// header's copies need not.
	if _, err := f.WriteAt(make([]byte, HeaderBytes), 0); err != nil {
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

// Free ends the use of a segment. It keeps the file for reuse unless keep others are
// free already, StopReuse forbids it, the file was truncated, or the disk is too full to fill its holes.
func (d *Dir) Free(g *File, keep int) error {
	stays, err := d.refill(g, keep)
	if err != nil {
		return err
	}
	d.mu.Lock()
	g.removing = !stays
	// If a crash brings back the file of a chunk segment, it has no chunks and is freed again. So its removal needs no sync.
	needsHeader := stays || g.Kind != Chunk
	if !needsHeader {
		d.lastUseNum++ // for Newest
	}
	d.mu.Unlock()
	if !needsHeader {
		return d.remove(g)
	}
	if err := d.writeHeader(g, Free); err != nil || stays {
		return err
	}
	return d.remove(g)
}

// remove removes the file of a segment that is free and reserved for removal.
func (d *Dir) remove(g *File) error {
	g.headerMu.Lock()
	defer g.headerMu.Unlock()
	if err := g.confirm(); err != nil { // the file may be another one, with live data
		return err
	}
	err := errors.Join(g.File.Close(), d.fs.Remove(d.path(g.FileNum)))
	d.mu.Lock()
	defer d.mu.Unlock()
	d.vacate(g) // only now, because create may then use the name again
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
	n := len(d.reusable(d.cfg.Size, keep))
	mayReuse := g.UseNum > d.noReuseUpTo
	d.mu.RUnlock()
	if n >= keep || !mayReuse || g.Length() != d.cfg.Size {
		return false, nil
	}
	return d.fill(g)
}

// Get returns a segment, or nil if it has been freed or reused since the use useNum.
func (d *Dir) Get(fileNum uint32, useNum uint64) *File {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if g := d.byFileNum[fileNum]; g != nil && g.UseNum == useNum {
		return g
	}
	return nil
}

// ByKind returns the segments of a kind, ordered by use number.
func (d *Dir) ByKind(kind Kind) []*File {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return slices.Clone(d.byKind[kind])
}

// Close closes all files.
func (d *Dir) Close() error {
	var files []vfs.File
	d.mu.RLock()
	for _, g := range d.byFileNum {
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
func (d *Dir) Count() (n [Chunk + 1]int, bytes int64) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for kind, files := range d.byKind {
		n[kind] = len(files)
	}
	return n, d.bytes
}

// Oldest returns the first n segments of ByKind, or fewer.
func (d *Dir) Oldest(kind Kind, n int) []*File {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return slices.Clone(d.byKind[kind][:min(n, len(d.byKind[kind]))])
}

// Newest returns the use number of the newest segment. It changes when a segment is taken or freed.
func (d *Dir) Newest() uint64 {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.lastUseNum
}

// Allocated returns the sum of File.Allocated over the segments of some kinds. It does no I/O.
func (d *Dir) Allocated(kinds ...Kind) (bytes int64) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for _, kind := range kinds {
		bytes += d.allocated[kind]
	}
	return bytes
}

// AllocatedBytes measures the disk space of a segment. It is less than its length if it has holes.
func (d *Dir) AllocatedBytes(g *File) (int64, error) {
	info, err := d.stat(g)
	return info.Allocated, err
}

// stat describes the file of a segment, and updates its disk space.
func (d *Dir) stat(g *File) (vfs.Info, error) {
	info, err := d.fs.Stat(d.path(g.FileNum))
	if err == nil {
		d.setAllocated(g, info.Allocated)
	}
	return info, err
}

func (d *Dir) setAllocated(g *File, bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if n := uint32(bytes); n != g.allocated && d.byFileNum[g.FileNum] == g {
		d.allocated[g.Kind] += int64(n) - int64(g.allocated)
		g.allocated = n
		d.outdated[pageOf(g.FileNum)] = true
	}
}

// SegmentSize returns the size of the segments.
func (d *Dir) SegmentSize() int64 { return d.cfg.Size }

// Floor returns the highest replay floor in any header.
func (d *Dir) Floor() (f uint64) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for _, g := range d.byFileNum {
		f = max(f, g.floor)
	}
	return f
}
