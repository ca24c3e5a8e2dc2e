package segment

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"slices"

	"catena/chain"
	"catena/chain/codec"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// The limits of the size of a segment.
const (
	MinSize = 256 << 10
	MaxSize = 1 << 30
)

// HeaderBytes is the length of a segment's header: two copies, since a torn write may damage one.
const HeaderBytes = 2 * format.Block

const magic = "CATENASG"

// Kind is the kind of a segment. The values are part of the format.
type Kind uint8

// The kinds of segments.
const (
	Free   Kind = 1
	Record Kind = 2
	Chunk  Kind = 3
)

// Header is the header of a segment. It describes the current use.
type Header struct {
	Kind    Kind
	Size    int64
	Store   chain.StoreID
	FileNum uint32
	UseNum  uint64
	// Floor is the replay position that the rows had durably reached when the header was
	// written. Rows with a lower position are out of date.
	Floor uint64
	// Follows is the use number of the previous record segment. It is 0 in the first one, and in other kinds.
	Follows uint64
	// Begins is set once all older record segments are obsolete. Follows cannot prove that, because early releases left it 0.
	Begins bool
}

// Encode returns one copy of the header, which fills a block.
func (h *Header) Encode() []byte {
	var e codec.Encoder
	e.Uint(1, format.Version)
	e.Uint(4, uint64(h.Kind))
	e.Uint(5, uint64(h.Size))
	e.Bytes(6, h.Store[:])
	e.Uint(7, uint64(h.FileNum))
	e.Uint(8, h.UseNum)
	e.Uint(9, h.Floor)
	e.Uint(10, h.Follows)
	e.Bool(11, h.Begins)
	b := make([]byte, format.Block)
	copy(b, magic)
	binary.LittleEndian.PutUint32(b[8:], uint32(len(e.B)))
	binary.LittleEndian.PutUint32(b[12:], format.Sum(format.Sum(0, h.Store[:]), e.B))
	copy(b[16:], e.B)
	return b
}

// decodeHeader decodes a copy of a header. It returns nil and no error if the block holds none.
func decodeHeader(b []byte, store chain.StoreID) (*Header, error) {
	if len(b) < format.Block || string(b[:8]) != magic {
		return nil, nil
	}
	n := binary.LittleEndian.Uint32(b[8:])
	if n > format.Block-16 || binary.LittleEndian.Uint32(b[12:]) != format.Sum(format.Sum(0, store[:]), b[16:16+n]) {
		return nil, nil
	}
	h := &Header{}
	var version, incompatible uint64
	err := format.Fields(b[16:16+n], func(f codec.Field) error {
		switch f.Num {
		case 1:
			version = f.Value
		case 3:
			incompatible = f.Value
		case 4:
			h.Kind = Kind(f.Value)
		case 5:
			h.Size = int64(f.Value)
		case 6:
			return f.Fill(h.Store[:])
		case 7:
			h.FileNum = uint32(f.Value)
		case 8:
			h.UseNum = f.Value
		case 9:
			h.Floor = f.Value
		case 10:
			h.Follows = f.Value
		case 11:
			h.Begins = f.Value != 0
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if version != format.Version || incompatible != 0 || h.Kind < Free || h.Kind > Chunk {
		return nil, &storeerr.Error{Kind: storeerr.TooNew, Op: "read segment header"}
	}
	return h, nil
}

// readHeader returns the newer of the two copies, or the first if their use numbers are equal. If they differ, the newer one may never
// have been synced, so readHeader first writes it again. blank is set, and h is nil, if the
// whole file is zeros.
func (d *Dir) readHeader(f vfs.File, fileNum uint32) (h *Header, size int64, blank bool, err error) {
	size, err = f.Size()
	if err != nil {
		return nil, 0, false, err
	}
	b, err := readCopies(f)
	if err != nil {
		return nil, 0, false, err
	}
	var newest []byte
	isDegraded := false
	for _, c := range [][]byte{b[:format.Block], b[format.Block:]} {
		copied, err := decodeHeader(c, d.cfg.Store)
		if err != nil {
			return nil, 0, false, err
		}
		isDegraded = isDegraded || copied == nil
		if copied != nil && (h == nil || copied.UseNum > h.UseNum) {
			h, newest = copied, c
		}
	}
	if h == nil {
		if blank, err = isBlank(f, size); blank || err != nil {
			return nil, size, blank, err
		}
		return nil, 0, false, &storeerr.Error{Kind: storeerr.Damaged, Op: "open", Detail: d.path(fileNum) + ": no readable header"}
	}
	if h.FileNum != fileNum || h.Store != d.cfg.Store || h.Size != d.cfg.Size {
		return nil, 0, false, &storeerr.Error{Kind: storeerr.Damaged, Op: "open", Detail: d.path(fileNum) + ": header belongs to another file"}
	}
	if isDegraded {
		d.problems.Degraded = append(d.problems.Degraded, fileNum)
	}
	if !d.cfg.ReadOnly && !bytes.Equal(b[:format.Block], b[format.Block:]) {
		if err := d.putHeader(f, newest); err != nil {
			return nil, 0, false, err
		}
	}
	return h, size, false, nil
}

// readCopies returns both copies of a header, with zeros for one that the disk cannot read. It fails if it can read neither.
func readCopies(f vfs.File) ([]byte, error) {
	b := make([]byte, HeaderBytes)
	_, err := f.ReadAt(b, 0)
	if errors.Is(err, vfs.ErrIO) {
		for off := 0; off < HeaderBytes; off += format.Block {
			block := b[off : off+format.Block]
			if n, _ := f.ReadAt(block, int64(off)); n == len(block) {
				err = nil
			} else {
				clear(block)
			}
		}
	}
	if errors.Is(err, io.EOF) {
		return b, nil
	}
	return b, err
}

// isBlank reports whether a file has only zeros.
func isBlank(f vfs.File, size int64) (bool, error) {
	buf := make([]byte, min(size, 1<<20))
	for off := int64(0); off < size; off += int64(len(buf)) {
		b := buf[:min(int64(len(buf)), size-off)]
		if _, err := f.ReadAt(b, off); err != nil {
			return false, err
		}
		if slices.ContainsFunc(b, func(c byte) bool { return c != 0 }) {
			return false, nil
		}
	}
	return true, nil
}

// putHeader writes both copies of a segment's header. It syncs the first before it writes the
// second, so that a crash damages at most one. It writes nothing if the store has failed.
func (d *Dir) putHeader(f vfs.File, b []byte) error {
	for off := int64(0); off < HeaderBytes; off += format.Block {
		if err := d.cfg.Failure.Err(); err != nil {
			return err
		}
		if _, err := f.WriteAt(b, off); err != nil {
			return err
		}
		if err := f.SyncData(); err != nil {
			return err
		}
	}
	return nil
}
