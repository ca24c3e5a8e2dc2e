package cluster

import (
	"context"
	"io"
	"time"

	"catena/chain/tablet"
	"catena/s3api/stage"
)

// content iterates over the bytes of an object, wherever they are stored.
type content interface {
	// read returns the next bytes, at least one and at most max. They are valid as long as mem,
	// which has those that were not in memory. It must not be called at the end of the object.
	read(ctx context.Context, max int64, mem *buffer) ([]byte, error)
	// span returns how many bytes to read next, at most max. A read of that many returns them all. It does no I/O.
	span(max int64) int64
}

// storedContent returns the stored bytes of a blob, starting at an offset.
func (c *Cluster) storedContent(b *tablet.PartResult, off int64) content {
	if b.Part.Layout.Kind == tablet.LayoutInline {
		return inlineAt(b.Bytes, off)
	}
	return &extentContent{chunks: c.chunks, extents: b.Extents, skip: off, isCiphertext: b.Part.Layout.Ciphertext != nil}
}

// inlineContent reads bytes that are stored in the row.
type inlineContent struct{ left []byte }

func inlineAt(b []byte, off int64) *inlineContent {
	return &inlineContent{b[min(off, int64(len(b))):]}
}

func (p *inlineContent) span(max int64) int64 { return max }

func (p *inlineContent) read(_ context.Context, max int64, _ *buffer) ([]byte, error) {
	if len(p.left) == 0 {
		return nil, io.ErrUnexpectedEOF
	}
	n := min(max, int64(len(p.left)))
	b := p.left[:n:n]
	p.left = p.left[n:]
	return b, nil
}

// extentContent reads extents in order, after skipping skip bytes.
type extentContent struct {
	chunks  Chunks
	extents []tablet.Extent
	skip    int64
	// isCiphertext widens pieces to whole blocks, which stores read without a copy. Packages do not end with blocks, so a shorter
	// piece would only cause another read.
	isCiphertext bool
}

// skipExtents removes the extents before the next byte. It returns false if none is left.
func (p *extentContent) skipExtents() bool {
	for len(p.extents) > 0 && p.skip >= int64(p.extents[0].Length) {
		p.skip -= int64(p.extents[0].Length)
		p.extents = p.extents[1:]
	}
	return len(p.extents) > 0
}

func (p *extentContent) span(max int64) int64 {
	if !p.skipExtents() {
		return max // the read fails
	}
	_, to := p.nextPiece(&p.extents[0], max)
	return min(to-p.skip, max)
}

func (p *extentContent) read(ctx context.Context, max int64, mem *buffer) ([]byte, error) {
	if !p.skipExtents() {
		return nil, io.ErrUnexpectedEOF
	}
	e := p.extents[0]
	from, to := p.nextPiece(&e, max)
	own := mem.take(int(to - from))
	began := time.Now()
	b, err := p.chunks.Read(ctx, e, own, uint32(from))
	stage.Record(ctx, stage.DataRead, began)
	if err != nil || &b[0] != &own[0] {
		mem.abandon()
	}
	if err != nil {
		return nil, err
	}
	b = b[p.skip-from : min(to, p.skip+max)-from]
	p.skip += int64(len(b))
	return b, nil
}

// nextPiece returns the range of an extent to read for up to limit bytes. It lies in one chunk or shard.
func (p *extentContent) nextPiece(e *tablet.Extent, limit int64) (from, to int64) {
	at, left := int64(e.Offset)+p.skip, int64(e.Length)-p.skip
	if shard := int64(e.ShardSize); shard > 0 {
		at %= shard
		left = min(left, shard-at)
	}
	if p.isCiphertext {
		return max(p.skip-at%smallPiece, 0), p.skip + min(roundUp(at+limit, smallPiece)-at, left)
	}
	n := min(limit, left)
	if rest := (at + n) % smallPiece; rest < n && n < left {
		n -= rest // otherwise the store would read that block twice
	}
	return p.skip, p.skip + n
}

func roundUp(n, unit int64) int64 { return (n + unit - 1) / unit * unit }

// partContent walks the blobs of an object. Part rows that were not returned with the
// object are fetched in batches. So a short read costs little, even if the object has 10,000 parts.
type partContent struct {
	r   *request
	ref bucketRef
	row *tablet.ObjectResult
	pos int64 // of the next byte in the object
	// batch has the last fetched parts that may contain pos. The first one is at start.
	batch []tablet.PartResult
	start int64
	// streams has those of the current part, once open has needed them.
	streams []tablet.PartSize
	// hasFailed is set by a reader once part has failed. It then plans nothing more.
	hasFailed bool
}

// partsOf returns the content of an object, starting at an offset. An object that has a single blob appears as the part 0.
func partsOf(r *request, ref bucketRef, row *tablet.ObjectResult, off int64) *partContent {
	p := &partContent{r: r, ref: ref, row: row, pos: off, batch: row.Resolved}
	if o := &row.Object; o.Layout.Kind != tablet.LayoutUpload {
		p.batch = []tablet.PartResult{{Part: tablet.Part{Size: o.Size, Layout: o.Layout}, Bytes: row.Bytes, Extents: row.Extents}}
	}
	return p
}

// open returns the content of the current part from pos on. part must have returned it. The result does not depend on p.
func (p *partContent) open() content {
	part, skip := &p.batch[0], p.pos-p.start
	if part.Part.Layout.Ciphertext == nil {
		return p.r.c.storedContent(part, skip)
	}
	if p.streams == nil {
		p.streams = streamsOf(&part.Part, p.row.Parts)
	}
	return &decryptedContent{r: p.r, blob: part, streams: p.streams, pos: skip}
}

// extent returns the extent that has the byte at pos, or about there in ciphertext, and the offset of that byte in it. The extent is
// zero in an inline part, and in one that has not been fetched.
func (p *partContent) extent() (tablet.Extent, int64) {
	var stored extentContent
	if p.skipParts() {
		stored.extents, stored.skip = p.batch[0].Extents, p.pos-p.start
	}
	if !stored.skipExtents() {
		return tablet.Extent{}, 0
	}
	return stored.extents[0], stored.skip
}

// advance moves pos, at most to the end of the current part.
func (p *partContent) advance(n int64) {
	if p.pos += n; p.pos == p.start+p.batch[0].Part.Size {
		p.streams = nil
	}
}

// part returns the part that has the byte at pos, and the offset of that byte in the part.
func (p *partContent) part(ctx context.Context) (*tablet.PartResult, int64, error) {
	if !p.skipParts() {
		res, _, err := p.r.queryIn(ctx, p.ref, tablet.Query{Key: p.r.key, Ask: tablet.AskParts{Upload: p.row.Object.Layout.Upload, Offset: p.pos}})
		if err != nil {
			return nil, 0, err
		}
		p.batch, p.start = res.Parts, res.Start
		if !p.skipParts() {
			return nil, 0, errRowGone
		}
	}
	// The part may have been encrypted since the object's row was read. Its ciphertext must never pass for plaintext.
	if !p.row.Object.AgreesWith(&p.batch[0].Part.Layout, p.start) {
		return nil, 0, errRowGone
	}
	return &p.batch[0], p.pos - p.start, nil
}

// skipParts removes the parts before pos. It returns false if none is left.
func (p *partContent) skipParts() bool {
	for len(p.batch) > 0 && p.pos >= p.start+p.batch[0].Part.Size {
		p.start += p.batch[0].Part.Size
		p.batch = p.batch[1:]
	}
	return len(p.batch) > 0
}
