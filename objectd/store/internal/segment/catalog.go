package segment

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"catena/objectd/store/internal/format"
	"catena/objectd/vfs"
)

// The catalog has copies of headers, so that a start need not read each file. It may lack any segment, and the directory
// alone tells which files exist.
//
// Invariant: if a file exists, every entry for it that a crash can leave matches its header and its length. So an entry is
// written after the header is durable, and is durably revoked before the file changes.

// CatalogFile is the name of the catalog. It lies beside the directory of the segments.
const CatalogFile = "catalog"

// savePages limits the pages that are synced together, because changes of segments wait for that.
const savePages = 64

// catalog is the state of the file.
type catalog struct {
	// token is held during each use of the file, and guards the other fields.
	token chan struct{}
	// exists is set if the file is in use. distrusted keeps it from being created again.
	exists, distrusted bool
	// listed has a bit for each entry of the pages that this process has synced. Any other page below inherited may
	// list every file: the disk need not have what an earlier process wrote, even if it can be read.
	listed    map[uint32]uint64
	inherited uint32
}

func (c *catalog) lock()   { c.token <- struct{}{} }
func (c *catalog) unlock() { <-c.token }

func (c *catalog) mayList(fileNum uint32) bool {
	if bits, ok := c.listed[pageOf(fileNum)]; ok {
		return bits&(1<<(fileNum%filesPerPage)) != 0
	}
	return pageOf(fileNum) < c.inherited
}

func catalogPath(segments string) string { return vfs.Join(filepath.Dir(segments), CatalogFile) }

// RemoveCatalog durably removes the catalog of the segments in path. No open Dir may use it.
func RemoveCatalog(f vfs.FS, path string) error {
	if err := f.RemoveAll(catalogPath(path)); err != nil {
		return err
	}
	return f.SyncDir(filepath.Dir(path))
}

// openCatalog returns nil if there is no catalog to use.
func (d *Dir) openCatalog() (*pageReader, error) {
	if !d.cfg.UseCatalog {
		return nil, nil
	}
	f, err := d.cfg.FS.Open(catalogPath(d.cfg.Path))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	size, err := f.Size()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	c := &d.catalog
	c.exists, c.listed, c.inherited = true, map[uint32]uint64{}, uint32(format.Align(size)/format.Block)
	return &pageReader{f: f, store: d.cfg.Store, pages: c.inherited}, nil
}

// change calls write, which changes the header or the length of a segment, while the catalog does not list it. It then calls update
// with mu held. After an error, the segment stays unlisted. The caller holds g.headerMu.
func (d *Dir) change(g *File, write func() error, update func()) error {
	d.mu.Lock()
	g.changing = true
	d.mu.Unlock()
	if err := d.revoke(g.FileNum); err != nil {
		return err
	}
	if err := write(); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	update()
	g.changing, d.outdated[pageOf(g.FileNum)] = false, true
	return nil
}

// revoke durably removes the entry of a file. Its segment must be one that takePage omits.
func (d *Dir) revoke(fileNum uint32) error {
	d.catalog.lock()
	defer d.catalog.unlock()
	if !d.catalog.mayList(fileNum) {
		return d.cfg.Failure.Err() // after a failed write, the file may list anything
	}
	return d.handleCatalogError(d.writePages([]uint32{pageOf(fileNum)}))
}

// SaveCatalog creates or updates the catalog. A full disk is no error. Any error has failed the store.
func (d *Dir) SaveCatalog() error {
	if err := d.ensureCatalog(); err != nil {
		return err
	}
	d.mu.RLock()
	outdated := slices.Sorted(maps.Keys(d.outdated))
	d.mu.RUnlock()
	for pages := range slices.Chunk(outdated, savePages) {
		d.catalog.lock()
		err := d.handleCatalogError(d.writePages(pages))
		d.catalog.unlock()
		if err != nil {
			return err
		}
	}
	return nil
}

// ensureCatalog creates an empty catalog if there is none, unless it could take the last space of the disk.
func (d *Dir) ensureCatalog() error {
	c := &d.catalog
	c.lock()
	defer c.unlock()
	if c.exists || c.distrusted || d.cfg.Failure.Err() != nil || !d.HasSpace(1, 0) {
		return nil
	}
	c.exists, c.listed = true, map[uint32]uint64{}
	d.mu.Lock()
	for fileNum := range d.byFileNum {
		d.outdated[pageOf(fileNum)] = true
	}
	d.mu.Unlock()
	return d.handleCatalogError(vfs.WriteFile(d.cfg.FS, filepath.Dir(d.cfg.Path), CatalogFile, nil))
}

// writePages writes and syncs the present state of some pages. The caller holds the catalog's token.
func (d *Dir) writePages(pages []uint32) error {
	if err := d.cfg.Failure.Err(); err != nil || !d.catalog.exists {
		return err
	}
	f, err := d.fs.OpenRW(catalogPath(d.cfg.Path))
	if err != nil {
		return err
	}
	for _, no := range pages {
		p := d.takePage(no)
		d.catalog.listed[no] = p.listed()
		if _, err := f.WriteAt(p.encode(d.cfg.Store, no), int64(no)*format.Block); err != nil {
			return errors.Join(err, f.Close())
		}
	}
	if err := f.SyncData(); err != nil {
		return errors.Join(d.cfg.Failure.Fail("sync catalog", err), f.Close())
	}
	return f.Close()
}

// takePage returns the present state of a page, which then no longer counts as outdated.
func (d *Dir) takePage(no uint32) (p page) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.outdated, no)
	for i := range uint32(filesPerPage) {
		g := d.byFileNum[no*filesPerPage+i]
		if g != nil && g.isStable() && !g.changing && g.Length() == d.cfg.Size && (g.Kind != Record || g.first != 0) {
			p[i] = entry{kind: g.Kind, useNum: g.UseNum, floor: g.floor, follows: g.follows, begins: g.begins, first: g.first, allocated: g.allocated}
		}
	}
	return p
}

// handleCatalogError continues without the catalog if it was removed or the disk is full, because deletes must work then.
// Any other error fails the store. The caller holds the catalog's token.
func (d *Dir) handleCatalogError(err error) error {
	if d.cfg.Failure.Err() == nil && (vfs.IsNoSpace(err) || errors.Is(err, fs.ErrNotExist)) {
		err = d.dropCatalog()
	}
	if err != nil {
		return d.cfg.Failure.Fail("write catalog", err)
	}
	return nil
}

// dropCatalog removes the file. The caller holds the catalog's token.
func (d *Dir) dropCatalog() error {
	c := &d.catalog
	if !c.exists {
		return nil
	}
	if err := RemoveCatalog(d.cfg.FS, d.cfg.Path); err != nil {
		return err
	}
	c.exists, c.listed, c.inherited = false, nil, 0
	return nil
}

// DistrustCatalog removes the catalog, so that the next Open reads every header. Call it if files were changed from outside.
func (d *Dir) DistrustCatalog() error {
	d.catalog.lock()
	defer d.catalog.unlock()
	d.catalog.distrusted = true
	return d.dropCatalog()
}
