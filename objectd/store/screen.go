package store

import (
	"cmp"
	"io"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/space"
	"catena/objectd/vfs"
)

// screenPieces is the number of reads that a screen keeps. They cover the part of the log that a pass verifies ahead of its payloads.
const screenPieces = 4

// screen verifies chunks and payloads in the order of the disk, with one large direct read for many of them. It holds no pin
// and looks up no row. So it can only clear them: what it does not clear may have been removed or moved, or lie near an
// unreadable sector, and needs a read of its own. It is not safe for concurrent use.
type screen struct {
	segs *segment.Dir
	// view is the segment of the previous chunk or payload, or nil.
	view   *segment.File
	pieces [screenPieces]piece
	// sums has the checksums of the blocks of one extent, which all its clones share.
	extent space.Extent
	sums   map[uint32]uint32
	buf    []byte
	// chunkBytes is the size of the blocks in sums, over all extents.
	chunkBytes int64
}

// piece is the result of reading verifyPiece bytes of a segment, at an offset that is a multiple of that.
type piece struct {
	inc   uint64
	off   int64
	bytes []byte
	err   error
}

// clears reports whether the disk has the bytes that a row describes.
func (sc *screen) clears(l *Located) bool {
	if sc.view == nil || sc.view.Inc != l.Segment {
		views := sc.segs.Views(l.Segment, l.Segment, 1, segment.Record, segment.Chunk)
		if len(views) == 0 {
			return false
		}
		sc.view = sc.through(views[0])
	}
	if l.chunk == nil {
		return l.place.Slot == sc.view.Slot && sc.read(l.Offset, l.Size) && l.place.Flaw(sc.buf) == 0
	}
	return l.chunk.extent.Slot == sc.view.Slot && sc.clearsChunk(l.chunk)
}

func (sc *screen) clearsChunk(c *sealedChunk) bool {
	if sc.extent != c.extent {
		sc.extent, sc.sums = c.extent, map[uint32]uint32{}
	}
	r := c.blocks()
	for from := r.from; from < r.to; from += format.SumBlock {
		if _, isKnown := sc.sums[from]; !isKnown {
			size := min(format.SumBlock, r.to-from)
			sc.chunkBytes += int64(size)
			if !sc.read(c.extent.Off+int64(from), size) {
				return false
			}
			sc.sums[from] = format.Sum(0, sc.buf)
		}
		if sc.sums[from] != c.sums[from/format.SumBlock] {
			return false
		}
	}
	return true
}

// read fills buf with bytes of the view, and reports whether it could.
func (sc *screen) read(off int64, size uint32) bool {
	if off < 0 || off > sc.view.Length()-int64(size) {
		return false
	}
	if cap(sc.buf) < int(size) {
		sc.buf = make([]byte, size)
	}
	sc.buf = sc.buf[:size]
	_, err := sc.view.ReadAt(sc.buf, off)
	return err == nil
}

// through makes a view read through the screen, and returns it.
func (sc *screen) through(view *segment.File) *segment.File {
	view.File = screenedFile{view.File, sc, view.Inc, view.Length()}
	return view
}

// screenedFile reads whole pieces. It also keeps their errors, because a disk needs seconds for each attempt at a bad sector.
type screenedFile struct {
	vfs.File
	screen *screen
	inc    uint64
	length int64
}

// ReadAt implements vfs.File.
func (f screenedFile) ReadAt(b []byte, off int64) (n int, err error) {
	for n < len(b) {
		at := off + int64(n)
		if at >= f.length {
			return n, io.EOF
		}
		p := f.pieceAt(at - at%verifyPiece)
		if at-p.off >= int64(len(p.bytes)) {
			return n, cmp.Or(p.err, io.EOF)
		}
		n += copy(b[n:], p.bytes[at-p.off:])
	}
	return n, nil
}

func (f screenedFile) pieceAt(off int64) *piece {
	p := &f.screen.pieces[off/verifyPiece%screenPieces]
	if p.inc == f.inc && p.off == off {
		return p
	}
	b, size := p.bytes, min(verifyPiece, f.length-off)
	if int64(cap(b)) < size {
		b = make([]byte, size)
	}
	n, err := f.File.ReadAt(b[:size], off)
	*p = piece{f.inc, off, b[:n], err}
	return p
}
