package store

import (
	"cmp"
	"io"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/space"
	"catena/objectd/vfs"
)

// bulkPieces is the number of reads that a bulkVerifier keeps. They cover the part of the log that a pass verifies ahead of its payloads.
const bulkPieces = 4

// bulkVerifier verifies chunks and payloads in the order of the disk, with one large direct read for many of them. It holds no pin
// and looks up no row. So it can only confirm that they are intact: one that fails may have been removed or moved, or lie near an
// unreadable sector, and needs a read of its own. It is not safe for concurrent use.
type bulkVerifier struct {
	segs *segment.Dir
	// view is the segment of the previous chunk or payload, or nil.
	view   *segment.File
	pieces [bulkPieces]piece
	// sums has the checksums of the blocks of one extent, which all its clones share.
	extent space.Extent
	sums   map[uint32]uint32
	buf    []byte
	// chunkBytes is the size of the blocks in sums, over all extents.
	chunkBytes int64
}

// piece is the result of reading verifyPiece bytes of a segment, at an offset that is a multiple of that.
type piece struct {
	useNum uint64
	off    int64
	bytes  []byte
	err    error
}

// verify reports whether the disk has the bytes that a row describes.
func (bv *bulkVerifier) verify(l *Located) bool {
	if bv.view == nil || bv.view.UseNum != l.Segment {
		views := bv.segs.Views(l.Segment, l.Segment, 1, segment.Record, segment.Chunk)
		if len(views) == 0 {
			return false
		}
		bv.view = bv.through(views[0])
	}
	if l.chunk == nil {
		return l.place.FileNum == bv.view.FileNum && bv.read(l.Offset, l.Size) && l.place.CRCDiff(bv.buf) == 0
	}
	return l.chunk.extent.FileNum == bv.view.FileNum && bv.verifyChunk(l.chunk)
}

func (bv *bulkVerifier) verifyChunk(c *sealedChunk) bool {
	if bv.extent != c.extent {
		bv.extent, bv.sums = c.extent, map[uint32]uint32{}
	}
	r := c.blocks()
	for from := r.from; from < r.to; from += format.SumBlock {
		if _, isKnown := bv.sums[from]; !isKnown {
			size := min(format.SumBlock, r.to-from)
			bv.chunkBytes += int64(size)
			if !bv.read(c.extent.Off+int64(from), size) {
				return false
			}
			bv.sums[from] = format.Sum(0, bv.buf)
		}
		if bv.sums[from] != c.sums[from/format.SumBlock] {
			return false
		}
	}
	return true
}

// read fills buf with bytes of the view, and reports whether it could.
func (bv *bulkVerifier) read(off int64, size uint32) bool {
	if off < 0 || off > bv.view.Length()-int64(size) {
		return false
	}
	if cap(bv.buf) < int(size) {
		bv.buf = make([]byte, size)
	}
	bv.buf = bv.buf[:size]
	_, err := bv.view.ReadAt(bv.buf, off)
	return err == nil
}

// through makes a view read through the bulkVerifier, and returns it.
func (bv *bulkVerifier) through(view *segment.File) *segment.File {
	view.File = bufferedFile{view.File, bv, view.UseNum, view.Length()}
	return view
}

// bufferedFile reads whole pieces. It also keeps their errors, because a disk needs seconds for each attempt at a bad sector.
type bufferedFile struct {
	vfs.File
	bulkVerifier *bulkVerifier
	useNum       uint64
	length       int64
}

// ReadAt implements vfs.File.
func (f bufferedFile) ReadAt(b []byte, off int64) (n int, err error) {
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

func (f bufferedFile) pieceAt(off int64) *piece {
	p := &f.bulkVerifier.pieces[off/verifyPiece%bulkPieces]
	if p.useNum == f.useNum && p.off == off {
		return p
	}
	b, size := p.bytes, min(verifyPiece, f.length-off)
	if int64(cap(b)) < size {
		b = make([]byte, size)
	}
	n, err := f.File.ReadAt(b[:size], off)
	*p = piece{f.useNum, off, b[:n], err}
	return p
}
