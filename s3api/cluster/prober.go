package cluster

import (
	"context"

	"catena/chain"
	"catena/chain/tablet"
)

// prober reads stored bytes only to learn whether they can still be read. A row does not show that.
type prober struct {
	chunks  Chunks
	buffers *buffers
}

// isLost reports whether n stored bytes of an extent, from off on, were given up or were removed since.
func (p *prober) isLost(ctx context.Context, e tablet.Extent, off, n int64) (bool, error) {
	for end := min(off+n, int64(e.Length)); off < end; {
		_, err := p.chunks.Read(ctx, e, make([]byte, 1), uint32(off))
		if chain.IsRefusal(err, chain.RefusedGone) || chain.IsRefusal(err, chain.RefusedDamaged) {
			return true, nil
		}
		if err != nil || e.Code.IsZero() {
			return false, err
		}
		off += int64(e.ShardSize) - (int64(e.Offset)+off)%int64(e.ShardSize)
	}
	return false, nil
}

// isUnreadable reads all bytes of the extents, and reports whether some have no intact copy.
func (p *prober) isUnreadable(ctx context.Context, size int64, extents ...tablet.Extent) (bool, error) {
	content, mem := extentContent{chunks: p.chunks, extents: extents}, buffer{from: p.buffers}
	defer mem.release()
	for size > 0 {
		b, err := content.read(ctx, smallPiece, &mem) // small, because this memory is not charged
		if chain.IsRefusal(err, chain.RefusedDamaged) || chain.IsRefusal(err, chain.RefusedGone) {
			return true, nil
		}
		if err != nil {
			return false, err
		}
		size -= int64(len(b))
	}
	return false, nil
}
