package segment

import (
	"encoding/binary"

	"catena/chain"
	"catena/chain/codec"
	"catena/objectd/store/internal/format"
	"catena/objectd/vfs"
)

const (
	// filesPerPage is the number of files in a page. Their largest entries fit in a block.
	filesPerPage = 64
	pageMagic    = "CATENACT"
)

func pageOf(fileNum uint32) uint32 { return fileNum / filesPerPage }

// entry is what the catalog has about a segment of full length: see File. Its kind is 0 if the file is not listed.
type entry struct {
	kind                          Kind
	begins                        bool
	allocated                     uint32
	useNum, floor, follows, first uint64
}

// page is one block of the catalog.
type page [filesPerPage]entry

// listed returns a bit for each file with an entry.
func (p *page) listed() (bits uint64) {
	for i := range p {
		if p[i].kind != 0 {
			bits |= 1 << i
		}
	}
	return bits
}

func pageSum(store chain.StoreID, no uint32, fields []byte) uint32 {
	return format.Sum(format.Sum(format.Seed(0, uint64(no)), store[:]), fields)
}

func (p *page) encode(store chain.StoreID, no uint32) []byte {
	b := make([]byte, format.Block)
	all, one := codec.Encoder{B: b[16:16]}, codec.Encoder{}
	all.Uint(1, format.Version)
	for i, e := range p {
		if e.kind == 0 {
			continue
		}
		one.B = one.B[:0]
		one.Uint(1, uint64(i))
		one.Uint(2, uint64(e.kind))
		one.Uint(3, e.useNum)
		one.Uint(4, e.floor)
		one.Uint(5, e.follows)
		one.Bool(6, e.begins)
		one.Uint(7, e.first)
		one.Uint(8, uint64(e.allocated))
		all.Bytes(4, one.B)
	}
	copy(b, pageMagic)
	binary.LittleEndian.PutUint32(b[8:], uint32(len(all.B)))
	binary.LittleEndian.PutUint32(b[12:], pageSum(store, no, all.B))
	return b
}

// decodePage returns an empty page if the block is not valid. The headers of its segments are then read instead.
func decodePage(b []byte, store chain.StoreID, no uint32) page {
	if len(b) < format.Block || string(b[:8]) != pageMagic {
		return page{}
	}
	n := binary.LittleEndian.Uint32(b[8:])
	if n > format.Block-16 || binary.LittleEndian.Uint32(b[12:]) != pageSum(store, no, b[16:16+n]) {
		return page{}
	}
	return decodePageFields(b[16 : 16+n])
}

func decodePageFields(b []byte) (p page) {
	var version, incompatible uint64
	err := format.Fields(b, func(f codec.Field) error {
		switch f.Num {
		case 1:
			version = f.Value
		case 3:
			incompatible = f.Value
		case 4:
			return p.decodeEntry(f.Data)
		}
		return nil
	})
	if err != nil || version != format.Version || incompatible != 0 {
		return page{}
	}
	return p
}

func (p *page) decodeEntry(b []byte) error {
	var v [9]uint64 // by field number
	err := format.Fields(b, func(f codec.Field) error {
		if int(f.Num) < len(v) {
			v[f.Num] = f.Value
		}
		return nil
	})
	if err != nil || v[1] >= filesPerPage || v[2] < uint64(Free) || v[2] > uint64(Chunk) {
		return format.ErrFields
	}
	p[v[1]] = entry{kind: Kind(v[2]), useNum: v[3], floor: v[4], follows: v[5], begins: v[6] != 0, first: v[7], allocated: uint32(v[8])}
	return nil
}

// readPages is the number of pages that a pageReader reads at once.
const readPages = 256

// pageReader looks up entries by ascending file number. A nil reader has none.
type pageReader struct {
	f     vfs.File
	store chain.StoreID
	pages uint32
	// buf holds the pages from first on, and current is the one with the number no. buf is nil before the first look-up.
	buf       []byte
	first, no uint32
	current   page
}

func (r *pageReader) get(fileNum uint32) entry {
	if r == nil || pageOf(fileNum) >= r.pages {
		return entry{}
	}
	if no := pageOf(fileNum); r.buf == nil || no != r.no {
		r.no, r.current = no, decodePage(r.block(no), r.store, no)
	}
	return r.current[fileNum%filesPerPage]
}

func (r *pageReader) block(no uint32) []byte {
	if r.buf == nil || no >= r.first+readPages {
		r.first, r.buf = no, append(r.buf[:0], make([]byte, min(readPages, r.pages-no)*format.Block)...)
		_, _ = r.f.ReadAt(r.buf, int64(no)*format.Block) // a page that was not read is not valid
	}
	return r.buf[(no-r.first)*format.Block:]
}

func (r *pageReader) close() {
	if r != nil {
		_ = r.f.Close() // it was only read
	}
}
