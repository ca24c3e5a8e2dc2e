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
func (x *copier) planClone(ctx context.Context, off, n int64, parts []tablet.PartSize) (plan *clonePlan, err error) {
	most := x.maxPieces(n)
	switch m := &x.src.row.Object.Meta; {
	case n <= int64(x.dst.c.cfg.Inline):
	case m.Envelope == nil && x.dst.keys == nil:
		plan = &clonePlan{}
		plan.frags, err = x.src.fragments(ctx, off, n, most)
	case m.IsEncrypted() && x.dst.keys.hasSameKey(x.src.r.keys):
		plan, err = x.planEncrypted(ctx, off, n, most)
	}
	if err != nil || plan == nil || len(plan.frags) > most ||
		slices.ContainsFunc(plan.frags, func(f fragment) bool { return f.isPartial }) || !x.mayClone(plan, n, parts) {
		return nil, err
	}
	return plan, nil
}

// planEncrypted returns nil unless the range consists of whole blobs. It also does so for a part with several streams, because its row
// has only one key.
func (x *copier) planEncrypted(ctx context.Context, off, n int64, most int) (*clonePlan, error) {
	plan := &clonePlan{ciphertext: &tablet.Ciphertext{}, partKeys: map[uint32][]byte{}}
	var streams []tablet.PartSize
	var crcs []checksum.Part
	for walk := partsOf(x.src.r, x.src.ref, x.src.row, off); n > 0; {
		b, skip, err := walk.part(ctx)
		if err != nil || skip > 0 || b.Part.Size > n || len(plan.frags) > most {
			return nil, err
		}
		c := b.Part.Layout.Ciphertext
		plan.frags = append(plan.frags, blobFragments(b)...)
		plan.ciphertext.Size += c.Size
		streams = append(streams, streamsOf(&b.Part, x.src.row.Parts)...)
		crcs = append(crcs, checksum.Part{Sum: binary.BigEndian.AppendUint32(nil, c.CRC), Length: c.Size})
		walk.advance(b.Part.Size)
		n -= b.Part.Size
	}
	if len(streams) > 1 && x.dst.part != 0 {
		return nil, nil
	}
	crc, err := checksum.OfParts(checksum.CRC32C, checksum.FullObject, crcs)
	if err != nil {
		return nil, x.dst.fail(objects.KindInternal, "", err)
	}
	plan.ciphertext.CRC = binary.BigEndian.Uint32(crc.Sum)
	for _, stream := range streams {
		switch key, err := x.src.r.dataKey(stream); {
		case err != nil:
			return nil, err
		case len(streams) == 1:
			plan.ciphertext.Key = x.dst.keys.key.SealDataKey(key, x.dst.part, stream.Size)
		default:
			plan.partKeys[stream.Number] = x.dst.keys.key.SealDataKey(key, stream.Number, stream.Size)
		}
	}
	return plan, nil
}
