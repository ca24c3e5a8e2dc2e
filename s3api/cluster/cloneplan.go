package cluster

import (
	"context"
	"encoding/binary"
	"slices"

	"catena/chain/tablet"
	"catena/s3api/checksum"
	"catena/s3api/objects"
)

// clonePlan describes a copy that shares the stored bytes of its source.
type clonePlan struct {
	frags []fragment
	// ciphertext is that of an encrypted copy. If it has a stream for each part, partKeys has their sealed keys by number.
	ciphertext *tablet.Ciphertext
	partKeys   map[uint32][]byte
}

// planClone returns a plan to clone a range of the source, or nil if its bytes have to be written.
func (r *request) planClone(ctx context.Context, s *source, off, n int64, parts []tablet.PartSize) (plan *clonePlan, err error) {
	most := r.c.maxPieces(n)
	switch m := &s.row.Object.Meta; {
	case n <= int64(r.c.cfg.Inline):
	case m.Envelope == nil && r.keys == nil:
		plan = &clonePlan{}
		plan.frags, err = s.fragments(ctx, off, n, most)
	case m.IsEncrypted() && r.keys.hasSameKey(s.r.keys):
		plan, err = r.planEncrypted(ctx, s, off, n, most)
	}
	if err != nil || plan == nil || len(plan.frags) > most ||
		slices.ContainsFunc(plan.frags, func(f fragment) bool { return f.isPartial }) || !r.mayClone(plan, n, parts) {
		return nil, err
	}
	return plan, nil
}

// planEncrypted returns nil unless the range consists of whole blobs. It also does so for a part with several streams, because its row
// has only one key.
func (r *request) planEncrypted(ctx context.Context, s *source, off, n int64, most int) (*clonePlan, error) {
	plan := &clonePlan{ciphertext: &tablet.Ciphertext{}, partKeys: map[uint32][]byte{}}
	var streams []tablet.PartSize
	var crcs []checksum.Part
	for walk := partsOf(s.r, s.ref, s.row, off); n > 0; {
		b, skip, err := walk.part(ctx)
		if err != nil || skip > 0 || b.Part.Size > n || len(plan.frags) > most {
			return nil, err
		}
		c := b.Part.Layout.Ciphertext
		plan.frags = append(plan.frags, blobFragments(b)...)
		plan.ciphertext.Size += c.Size
		streams = append(streams, streamsOf(&b.Part, s.row.Parts)...)
		crcs = append(crcs, checksum.Part{Sum: binary.BigEndian.AppendUint32(nil, c.CRC), Length: c.Size})
		walk.advance(b.Part.Size)
		n -= b.Part.Size
	}
	if len(streams) > 1 && r.part != 0 {
		return nil, nil
	}
	crc, err := checksum.OfParts(checksum.CRC32C, checksum.FullObject, crcs)
	if err != nil {
		return nil, r.fail(objects.KindInternal, "", err)
	}
	plan.ciphertext.CRC = binary.BigEndian.Uint32(crc.Sum)
	for _, stream := range streams {
		switch key, err := s.r.dataKey(stream); {
		case err != nil:
			return nil, err
		case len(streams) == 1:
			plan.ciphertext.Key = r.keys.key.SealDataKey(key, r.part, stream.Size)
		default:
			plan.partKeys[stream.Number] = r.keys.key.SealDataKey(key, stream.Number, stream.Size)
		}
	}
	return plan, nil
}
