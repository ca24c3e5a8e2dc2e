package segment

import (
	"encoding/binary"

	"catena/chain"
	"catena/chain/codec"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// RewriteHeader writes both headers of a use of a segment again, durably. It returns its kind, or 0 if the use has ended.
func (d *Dir) RewriteHeader(fileNum uint32, useNum uint64) (Kind, error) {
	g := d.Get(fileNum, useNum)
	if g == nil {
		return 0, nil
	}
	g.headerMu.Lock()
	defer g.headerMu.Unlock()
	if now, _ := d.stable(fileNum); now != g || g.UseNum != useNum {
		return 0, nil
	}
	h := Header{Kind: g.Kind, Size: d.cfg.Size, Store: d.cfg.Store, FileNum: fileNum, UseNum: useNum, Floor: g.floor, Follows: g.follows, Begins: g.begins}
	return h.Kind, d.replaceHeader(g, h, func() {})
}

// RestoreHeader durably writes a header to a file in path that has no valid one. It leaves the second copy to Open,
// which takes equal copies as proof that the first was synced.
func RestoreHeader(fs vfs.FS, path string, h Header) error {
	f, err := fs.OpenRW(vfs.Join(path, Name(h.FileNum)))
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.WriteAt(h.Encode(), 0); err != nil {
		return err
	}
	return f.SyncData()
}

// HeaderProblems lists the files whose headers Open found damaged.
type HeaderProblems struct {
	// Unreadable files have no valid header, and are not part of the Dir. Degraded ones have one valid copy.
	Unreadable, Degraded []uint32
	// Obsolete files are record segments that were already freed, oldest first. They are not part of a read-only Dir.
	Obsolete []uint32
}

// HeaderProblems returns the damage that Open found. Unless Config.ReadOnly is set, Open has repaired it.
func (d *Dir) HeaderProblems() HeaderProblems { return d.problems }

// SkipUseNums makes later uses get use numbers above useNum, which a lost file may have had.
func (d *Dir) SkipUseNums(useNum uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lastUseNum = max(d.lastUseNum, useNum)
}

// Identify returns the store and the segment size on which all valid headers in a directory agree.
func Identify(f vfs.FS, path string) (store chain.StoreID, size int64, err error) {
	names, err := f.List(path)
	if err != nil {
		return store, 0, err
	}
	for _, name := range names {
		if _, ok := parseName(name); !ok {
			continue
		}
		h, err := readAnyHeader(f, vfs.Join(path, name))
		switch {
		case err != nil:
			return store, 0, err
		case h == nil:
		case size != 0 && (h.Store != store || h.Size != size):
			return store, 0, &storeerr.Error{Kind: storeerr.Identity, Op: "identify", Detail: path + " has segments of several stores"}
		default:
			store, size = h.Store, h.Size
		}
	}
	if size == 0 {
		err = &storeerr.Error{Kind: storeerr.Identity, Op: "identify", Detail: path + " has no readable segment", Err: storeerr.Damaged}
	}
	return store, size, err
}

// readAnyHeader returns a valid header of a file of any store, or nil.
func readAnyHeader(fs vfs.FS, name string) (*Header, error) {
	f, err := fs.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := readCopies(f)
	if err != nil {
		return nil, err
	}
	if h, err := decodeHeader(b, claimedStore(b)); h != nil || err != nil {
		return h, err
	}
	return decodeHeader(b[format.Block:], claimedStore(b[format.Block:]))
}

// claimedStore returns the store that an unverified header names. The checksum depends on it.
func claimedStore(b []byte) (store chain.StoreID) {
	n := min(binary.LittleEndian.Uint32(b[8:]), format.Block-16)
	_ = format.Fields(b[16:16+n], func(f codec.Field) error { // after an error, the checksum does not match either
		if f.Num != 6 {
			return nil
		}
		return f.Fill(store[:])
	})
	return store
}
