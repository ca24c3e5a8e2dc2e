package store

import (
	"cmp"
	"encoding/binary"

	"catena/chain"
)

// Spot is where bytes begin on a disk: the incarnation of their segment, and their offset in it. A bookmark stores its fields.
type Spot struct {
	Segment uint64
	Offset  int64
}

func (p Spot) compare(o Spot) int {
	return cmp.Or(cmp.Compare(p.Segment, o.Segment), cmp.Compare(p.Offset, o.Offset))
}

// LocatePayload returns where the payload of a row is, and a reference with which PayloadAt needs no row. The reference is nil if there
// is no such row, and valid only in a ReadOnly. The Spot is zero for a payload in Pebble.
func (r *Reader) LocatePayload(key []byte) (at Spot, ref []byte, err error) {
	h, v, ok, err := r.getRow(key)
	if !ok {
		return at, nil, err
	}
	if h.tag == tagPlace {
		p, _ := parsePlace(v, h.inc) // PayloadAt returns the error
		at = Spot{p.Inc, p.Off}
	}
	return at, append(binary.BigEndian.AppendUint64([]byte{byte(h.tag)}, h.inc), v...), nil
}

// PayloadAt is like Payload, for a reference from LocatePayload.
func (r *Reader) PayloadAt(key, ref []byte) ([]byte, error) {
	b, _, err := r.s.payload(r.key, key, rowHead{tag: rowTag(ref[0]), inc: binary.BigEndian.Uint64(ref[1:])}, ref[9:])
	return b, err
}

// LocateChunk returns where a copy of a chain's chunk is. It ignores those in quarantine.
func (r *ReadOnly) LocateChunk(on chain.ChainID, id chain.ChunkID) (at Spot, ok bool) {
	for _, k := range r.data[on] {
		if c, err := r.s.sealedChunk("locate", k, id); err == nil {
			return Spot{c.extent.Inc, c.extent.Off + int64(c.offset)}, true
		}
	}
	return at, false
}
