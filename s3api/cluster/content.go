package cluster

import (
	"context"
	"io"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/stage"
)

// content iterates over the bytes of an object, wherever they are stored.
type content interface {
	// read returns the next bytes, at least one and at most max. They are valid as long as mem,
	// which has those that were not in memory. It must not be called at the end of the object.
	read(ctx context.Context, max int64, mem *buffer) ([]byte, error)
}

// contentOf returns the content of an object, starting at an offset.
func contentOf(r *request, ref bucketRef, row *tablet.ObjectResult, off int64) content {
	switch row.Object.Layout.Kind {
	case tablet.LayoutInline:
		return inlineAt(row.Bytes, off)
	case tablet.LayoutExtents, tablet.LayoutManifest:
		return &extentContent{c: r.c, extents: row.Extents, skip: off}
	case tablet.LayoutUpload:
		return partsOf(r, ref, row, off)
	}
	return &extentContent{c: r.c}
}

// inlineContent reads bytes that are stored in the row.
type inlineContent struct{ left []byte }

func inlineAt(b []byte, off int64) *inlineContent {
	return &inlineContent{b[min(off, int64(len(b))):]}
}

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
	c       *Cluster
	extents []tablet.Extent
	skip    int64
}

func (p *extentContent) read(ctx context.Context, max int64, mem *buffer) ([]byte, error) {
	for len(p.extents) > 0 && p.skip >= int64(p.extents[0].Length) {
		p.skip -= int64(p.extents[0].Length)
		p.extents = p.extents[1:]
	}
	if len(p.extents) == 0 {
		return nil, io.ErrUnexpectedEOF
	}
	e := p.extents[0]
	n := pieceSize(&e, p.skip, min(max, int64(p.c.cfg.ReadPiece)))
	own := mem.take(int(n))
	began := time.Now()
	b, err := p.c.chunks.Read(ctx, e, own, uint32(p.skip))
	stage.Record(ctx, stage.DataRead, began)
	if err != nil || &b[0] != &own[0] {
		mem.abandon()
	}
	if err != nil {
		return nil, err
	}
	p.skip += n
	return b, nil
}

// pieceSize returns how many bytes to read at an offset of an extent, at most limit. They come from one chunk or shard.
func pieceSize(e *tablet.Extent, off, limit int64) int64 {
	at, left := int64(e.Offset)+off, int64(e.Length)-off
	if shard := int64(e.ShardSize); shard > 0 {
		at %= shard
		left = min(left, shard-at)
	}
	n := min(limit, left)
	if rest := (at + n) % smallPiece; rest < n && n < left {
		n -= rest // otherwise the store would read that block twice
	}
	return n
}

// partContent reads the parts of a completed upload. Part rows that were not returned with the
// object are fetched in batches. So a short read costs little, even if the object has 10,000 parts.
type partContent struct {
	r      *request
	ref    bucketRef
	upload chain.ID128
	pos    int64 // of the next byte in the object
	// batch has the last fetched parts that may contain pos. The first one is at start.
	batch []tablet.PartResult
	start int64
	cur   content // the rest of the current part; nil if there is none
}

func partsOf(r *request, ref bucketRef, row *tablet.ObjectResult, off int64) *partContent {
	return &partContent{r: r, ref: ref, upload: row.Object.Layout.Upload, pos: off, batch: row.Resolved}
}

func (p *partContent) read(ctx context.Context, max int64, mem *buffer) ([]byte, error) {
	part, skip, err := p.part(ctx)
	if err != nil {
		return nil, err
	}
	if p.cur == nil {
		p.cur = p.open(part, skip)
	}
	b, err := p.cur.read(ctx, min(max, part.Part.Size-skip), mem)
	p.advance(int64(len(b)))
	return b, err
}

func (p *partContent) open(part *tablet.PartResult, skip int64) content {
	if part.Part.Layout.Kind == tablet.LayoutInline {
		return inlineAt(part.Bytes, skip)
	}
	return &extentContent{c: p.r.c, extents: part.Extents, skip: skip}
}

// advance moves pos, at most to the end of the current part.
func (p *partContent) advance(n int64) {
	if p.pos += n; p.pos == p.start+p.batch[0].Part.Size {
		p.cur = nil
	}
}

// part returns the part that has the byte at pos, and the offset of that byte in the part.
func (p *partContent) part(ctx context.Context) (*tablet.PartResult, int64, error) {
	if !p.skipParts() {
		res, _, err := p.r.queryIn(ctx, p.ref, tablet.Query{Key: p.r.key, Ask: tablet.AskParts{Upload: p.upload, Offset: p.pos}})
		if err != nil {
			return nil, 0, err
		}
		p.batch, p.start = res.Parts, res.Start
		if !p.skipParts() {
			return nil, 0, errRowGone
		}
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
