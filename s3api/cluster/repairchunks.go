package cluster

import (
	"bufio"
	"context"
	"errors"
	"io"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/objects"
)

// ErrStillLost means that RepairFromChunks has left a blob of the version damaged, for lack of its bytes or of its key.
var ErrStillLost = errors.New("some bytes of the version are still lost")

// ChunkSource reads the stored bytes of chunks from elsewhere than their chains.
type ChunkSource interface {
	// Read is like Chunks.Read. The range lies in one shard. An error means that the source has no intact copy of it.
	Read(ctx context.Context, e tablet.Extent, p []byte, off uint32) ([]byte, error)
}

// RepairFromChunks repairs each damaged blob of a version whose chunks the source has, and writes it to new chunks.
//
// The source supplies no rows. The version's own row names the chunks, and has the digests that the bytes must match. Ciphertext
// is compared with its CRC, so no key is needed.
func (c *Cluster) RepairFromChunks(ctx context.Context, bucket, key, version string, from ChunkSource) error {
	var left error
	for d, err := range Damages(func(offset int64) (Damage, error) { return c.NextDamage(ctx, bucket, key, version, offset) }) {
		if err != nil {
			return err
		}
		if d.IsBeyondRepair && d.Size == 0 { // its key is lost
			return ErrStillLost
		}
		body := &sourceReader{ctx: ctx, from: from}
		err = c.repair(ctx, bucket, key, version, d, func(src *source, old *oldBlob) (*blob, error) {
			body.extents = old.row.Extents
			return src.r.storeFromChunks(ctx, src, old, bufio.NewReaderSize(body, chain.MaxFrame))
		})
		switch {
		case body.hasFailed, errors.Is(err, ErrOtherBytes), objects.KindOf(err) == objects.KindDamaged:
			left = ErrStillLost
		case err != nil && !errors.Is(err, ErrIntact):
			return err
		}
	}
	return left
}

// storeFromChunks stores and verifies a blob, of which body has the stored bytes. It sets old.parts.
func (r *request) storeFromChunks(ctx context.Context, src *source, old *oldBlob, body io.Reader) (_ *blob, err error) {
	o := &src.row.Object
	switch {
	case len(old.row.Extents) == 0: // its bytes are in a row
		return nil, ErrOtherBytes
	case old.row.Part.Layout.Ciphertext == nil:
		return r.storeVerified(ctx, src, old, body)
	case o.Layout.Kind != tablet.LayoutUpload:
		if old.parts, err = src.parts(ctx); err != nil {
			return nil, err
		}
	}
	r.followCode(&o.Meta)
	r.part = old.row.Part.Number
	return r.storeLike(ctx, src.ref.id, r, old.row, body)
}

// sourceReader reads extents from a ChunkSource. off is the position in the first one.
type sourceReader struct {
	ctx       context.Context
	from      ChunkSource
	extents   []tablet.Extent
	off       uint32
	hasFailed bool
}

// Read implements io.Reader.
func (s *sourceReader) Read(p []byte) (int, error) {
	for len(s.extents) > 0 && s.off == s.extents[0].Length {
		s.extents, s.off = s.extents[1:], 0
	}
	if len(s.extents) == 0 {
		return 0, io.EOF
	}
	e := s.extents[0]
	n := min(uint32(min(len(p), chain.MaxFrame)), e.Length-s.off)
	if e.ShardSize > 0 {
		n = min(n, e.ShardSize-(e.Offset+s.off)%e.ShardSize)
	}
	b, err := s.from.Read(s.ctx, e, p[:n], s.off)
	if err != nil {
		s.hasFailed = s.ctx.Err() == nil
		return 0, err
	}
	s.off += n
	return copy(p, b), nil
}
