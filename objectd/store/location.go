package store

import (
	"cmp"
	"encoding/binary"
	"slices"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/vfs"
)

// Location is where bytes begin on a disk: the use number of their segment, and their offset in it. A bookmark stores its fields.
type Location struct {
	Segment uint64
	Offset  int64
}

func (p Location) compare(o Location) int {
	return cmp.Or(cmp.Compare(p.Segment, o.Segment), cmp.Compare(p.Offset, o.Offset))
}

// LocatePayload returns where the payload of a row is, and a reference with which PayloadAt needs no row. The reference is nil if there
// is no such row, and valid only in a ReadOnly. The Location is zero for a payload in Pebble.
func (r *Reader) LocatePayload(key []byte) (at Location, ref []byte, err error) {
	h, v, ok, err := r.getRow(key)
	if !ok {
		return at, nil, err
	}
	if h.tag == tagPlace {
		p, _ := parsePlace(v, h.useNum) // PayloadAt returns the error
		at = Location{p.UseNum, p.Off}
	}
	return at, append(binary.BigEndian.AppendUint64([]byte{byte(h.tag)}, h.useNum), v...), nil
}

// PayloadAt is like Payload, for a reference from LocatePayload.
func (r *Reader) PayloadAt(key, ref []byte) ([]byte, error) {
	b, _, err := r.s.segReader.payload(r.key, key, rowHead{tag: rowTag(ref[0]), useNum: binary.BigEndian.Uint64(ref[1:])}, ref[9:])
	return b, err
}

// LocateChunk returns where the copy of a chain's chunk is that ReadChunk tries first, and a reference with which ReadChunkAt needs
// no row. The reference is nil if there is no copy, or only one in quarantine.
func (r *ReadOnly) LocateChunk(on chain.ChainID, id chain.ChunkID) (at Location, ref []byte) {
	for _, k := range slices.Backward(r.data[on]) {
		if c, err := r.s.segReader.sealedChunk("locate", k, id); err == nil {
			c.header = data.Header{ID: id, Size: c.header.Size} // the object's key may be long
			return Location{c.extent.UseNum, c.extent.Off + int64(c.offset)}, appendChunk(nil, c)
		}
	}
	return at, nil
}

// ReadChunkAt is like ReadChunk, for the one copy of a reference from LocateChunk. Its errors name no replica.
func (r *ReadOnly) ReadChunkAt(ref, p []byte, off uint32) error {
	c, err := decodeChunk(ref)
	if err != nil {
		return err
	}
	if uint64(off)+uint64(len(p)) > uint64(c.header.Size) {
		return &Error{Kind: ErrInvalid, Op: "read chunk", Chunk: c.header.ID, Detail: "range is outside the chunk"}
	}
	return r.s.segReader.readChunk(Key{}, c, p, off, vfs.File.ReadAt)
}
