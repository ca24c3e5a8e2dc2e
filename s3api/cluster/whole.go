package cluster

import (
	"context"
	"time"

	"catena/chain/tablet"
	"catena/s3api/stage"
)

// WholeReader is a Coder that can read a whole chunk faster than Chunks.Read reads its pieces.
type WholeReader interface {
	// PrefersWhole reports whether that is worth the memory of a large chunk. It must not block.
	PrefersWhole(e tablet.Extent) bool
	// ReadWhole reads all data shards of the chunk that e is a part of. p has their size. The result and the errors are
	// those of Chunks.Read.
	ReadWhole(ctx context.Context, e tablet.Extent, p []byte) ([]byte, error)
}

// wholeChunk is a coded chunk that is read at once. The zero value stands for none.
type wholeChunk struct {
	reader WholeReader
	extent tablet.Extent
	// size is that of the data shards. The reader wants their bytes from from to to.
	size, from, to int64
}

// maxWaste is the inverse of the share of a whole chunk that may be read in vain. So a short range never reads K shards.
const maxWaste = 8

// isWanted reports whether the reader wants nearly all of a coded chunk. Padding is no waste, although it can be
// a large share of a short chunk in a wide code.
func (w wholeChunk) isWanted() bool {
	if w.size == 0 || w.to > w.size {
		return false
	}
	wanted := w.to - w.from
	return (w.size-wanted)*maxWaste < w.size || w.extent.Code.ShardSize(int(wanted)) == w.extent.ShardSize
}

// nextWhole returns the chunk at the current position, if the next left bytes include nearly all of it. They must be in the current part.
// Ciphertext is read in pieces, because its packages cross the ends of chunks.
func (p *partContent) nextWhole(left int64) wholeChunk {
	e, skip := p.extent()
	w := wholeChunk{reader: p.r.c.whole, extent: e, size: int64(e.Code.K) * int64(e.ShardSize), from: int64(e.Offset) + skip}
	w.to = w.from + min(left, int64(e.Length)-skip)
	if w.reader == nil || p.batch[0].Part.Layout.Ciphertext != nil || !w.isWanted() {
		return wholeChunk{}
	}
	return w
}

// piece returns the piece that reads the chunk.
func (w wholeChunk) piece() *piece { return &piece{source: w, size: w.to - w.from, charged: w.size} }

func (w wholeChunk) span(int64) int64 { return w.to - w.from }

func (w wholeChunk) read(ctx context.Context, _ int64, mem *buffer) ([]byte, error) {
	own := mem.take(int(w.size))
	began := time.Now()
	b, err := w.reader.ReadWhole(ctx, w.extent, own)
	stage.Record(ctx, stage.DataRead, began)
	if err != nil || &b[0] != &own[0] {
		mem.abandon()
	}
	if err != nil {
		return nil, err
	}
	return b[w.from:w.to], nil
}
