package store

import (
	"encoding/binary"
	"slices"

	"catena/chain"
	"catena/chain/codec"
	"catena/chain/data"
	"catena/chain/index"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/wal"
)

// encoder is a Record that the log can write. The methods are not those of Record, because that is
// part of the API.
type encoder Record

// Size implements wal.Encoder.
func (r *encoder) Size() int64 { return (*Record)(r).size() }

// Placed implements wal.Encoder.
func (r *encoder) Placed(no uint64, payload wal.Place) { r.no, r.at = no, payload }

// AppendPayload implements wal.Encoder.
func (r *encoder) AppendPayload(b []byte) []byte {
	switch c := r.content.(type) {
	case *entryRecord:
		b = append(b, c.Payload...)
	case *pageRecord:
		for i := range c.rows {
			b = append(b, c.rows[i].payload...)
		}
	}
	return b
}

// AppendFields implements wal.Encoder.
func (r *encoder) AppendFields(b []byte, useNum uint64, off int64) []byte {
	e := codec.Encoder{B: b}
	e.Uint(1, uint64(r.content.kind()))
	e.Uint(3, uint64(r.key.Chain))
	e.Uint(4, r.key.Incarnation)
	e.Uint(5, r.origin)
	r.content.encode(&e, useNum, off)
	return e.B
}

// size returns an upper bound of the record's encoded size.
func (r *Record) size() int64 { return int64(256 + r.content.size()) }

func (*createRecord) size() int     { return 0 }
func (*dropRecord) size() int       { return 0 }
func (c *stateRecord) size() int    { return len(c.state) }
func (c *entryRecord) size() int    { return len(c.Body) + len(c.Payload) }
func (*truncateRecord) size() int   { return 0 }
func (*endInstallRecord) size() int { return 0 }
func (c *removeRecord) size() int   { return 24 * len(c.ids) }
func (c *imageRecord) size() int    { return 128 + len(c.state) + len(c.share.encode()) }

func (c *pageRecord) size() (n int) {
	for i := range c.rows {
		p := &c.rows[i]
		n += 64 + len(p.key) + len(p.value) + len(p.payload)
	}
	return n
}

func (c *chunkRecord) size() int {
	return 128 + len(c.chunk.header.Key) + 4*len(c.chunk.sums) + c.replaced.size()
}

func (c *quarantineRecord) size() int     { return c.copy.size() }
func (c *dropQuarantineRecord) size() int { return 24 * len(c.ids) }

// size returns an upper bound, because the chunk may not be known yet.
func (q *quarantinedCopy) size() int {
	if q == nil {
		return 0
	}
	return 256 + data.MaxKey + 4*chain.MaxChunk/format.SumBlock + len(q.why)
}

func (c *createRecord) encode(e *codec.Encoder, _ uint64, _ int64) { e.Uint(10, uint64(c.of)) }
func (c *dropRecord) encode(e *codec.Encoder, _ uint64, _ int64)   { e.Uint(10, uint64(c.of)) }

func (c *stateRecord) encode(e *codec.Encoder, _ uint64, _ int64) {
	e.Uint(10, uint64(c.of))
	e.Bytes(11, c.state)
}

func (c *truncateRecord) encode(e *codec.Encoder, _ uint64, _ int64) {
	e.Uint(10, c.seq)
	e.Uint(11, c.rev)
}

func (c *endInstallRecord) encode(e *codec.Encoder, _ uint64, _ int64) {
	e.B = appendApplied(e.B, c.applied)
}

func (c *chunkRecord) encode(e *codec.Encoder, _ uint64, _ int64) {
	e.B = appendChunk(e.B, c.chunk)
	putQuarantine(e, c.replaced)
}

func (c *removeRecord) encode(e *codec.Encoder, _ uint64, _ int64) { putIDs(e, c.ids) }

func (c *quarantineRecord) encode(e *codec.Encoder, _ uint64, _ int64) { putQuarantine(e, c.copy) }

func (c *dropQuarantineRecord) encode(e *codec.Encoder, _ uint64, _ int64) {
	putIDs(e, c.ids)
	e.Uint(11, c.no)
}

func (c *imageRecord) encode(e *codec.Encoder, _ uint64, _ int64) {
	e.Uint(10, uint64(c.of))
	e.Bytes(11, c.state)
	e.Bytes(12, appendApplied(nil, c.applied))
	e.Bytes(13, c.share.encode())
}

func putIDs(e *codec.Encoder, ids []chain.ChunkID) {
	for _, id := range ids {
		e.Raw(10, chunkKey(id))
	}
}

func (x *entryRecord) encode(e *codec.Encoder, _ uint64, _ int64) {
	e.Uint(10, uint64(x.Epoch.Recovery))
	e.Uint(11, x.Epoch.N)
	e.Uint(12, x.Seq)
	e.Uint(13, uint64(x.PrevEpoch.Recovery))
	e.Uint(14, x.PrevEpoch.N)
	e.Uint(15, x.PrevSeq)
	e.Fixed64(16, x.Digest)
	e.Uint(17, x.Rev)
	e.Uint(18, uint64(x.Time))
	e.ID(19, chain.ID128(x.OpID))
	e.Bytes(20, x.Body)
	e.Bool(21, x.Payload != nil)
}

// encode encodes the rows of a page. The checksums of the payloads depend on their offsets, and
// these on the length of the head. So it encodes the rows twice: first to find the length, which
// does not depend on the checksums because they have a fixed length, and then with the checksums.
func (p *pageRecord) encode(e *codec.Encoder, useNum uint64, off int64) {
	head := len(e.B)
	for i := range p.rows {
		encodeRow(e, &p.rows[i])
	}
	off += int64(len(e.B))
	e.B = e.B[:head]
	for i := range p.rows {
		r := &p.rows[i]
		if r.hasPayload {
			r.crc = format.Sum(format.Seed(useNum, uint64(off)), r.payload) ^ r.crcDiff
			off += int64(len(r.payload))
		}
		encodeRow(e, r)
	}
}

func encodeRow(e *codec.Encoder, r *pageRow) {
	var row codec.Encoder
	row.Bytes(1, r.key)
	row.Bytes(2, r.value)
	if r.hasPayload {
		row.Uint(3, uint64(len(r.payload))+1)
		row.Fixed32(4, r.crc)
	}
	row.Uint(5, r.rev)
	row.Uint(6, r.origin)
	e.Raw(10, row.B)
}

func appendApplied(b []byte, a index.Applied) []byte {
	e := codec.Encoder{B: b}
	e.Uint(10, uint64(a.Epoch.Recovery))
	e.Uint(11, a.Epoch.N)
	e.Uint(12, a.Seq)
	e.Fixed64(16, a.Digest)
	e.Uint(17, a.Rev)
	e.Uint(18, uint64(a.Time))
	return e.B
}

func appendChunk(b []byte, c *sealedChunk) []byte {
	h, e := &c.header, codec.Encoder{B: b}
	e.Raw(10, chunkKey(h.ID))
	e.ID(11, chain.ID128(h.Bucket))
	e.String(12, h.Key)
	e.Uint(13, uint64(h.Stamp))
	e.Uint(14, uint64(h.Size))
	e.Uint(15, uint64(c.extent.FileNum))
	e.Uint(16, c.extent.UseNum)
	e.Uint(17, uint64(c.extent.Off))
	e.Uint(18, uint64(c.extent.N))
	sums := make([]byte, 0, 4*len(c.sums))
	for _, s := range c.sums {
		sums = binary.LittleEndian.AppendUint32(sums, s)
	}
	e.Bytes(19, sums)
	e.Uint(20, uint64(c.offset))
	e.Bool(21, c.clone)
	return e.B
}

// chunkKey encodes an id so that the keys sort by blob and ordinal.
func chunkKey(id chain.ChunkID) []byte {
	return binary.BigEndian.AppendUint32(slices.Clone(id.Blob[:]), id.Ordinal)
}

func parseChunkKey(b []byte) (id chain.ChunkID, err error) {
	if len(b) != 20 {
		return id, format.ErrFields
	}
	copy(id.Blob[:], b)
	id.Ordinal = binary.BigEndian.Uint32(b[16:])
	return id, nil
}

// appendQuarantine encodes the chunk as in its seal record, and adds fields 23 (why) and 24
// (since).
func appendQuarantine(b []byte, q *quarantinedCopy) []byte {
	e := codec.Encoder{B: appendChunk(b, q.chunk)}
	e.String(23, q.why)
	e.Uint(24, uint64(q.since))
	return e.B
}

// putQuarantine appends field 22, the chunk that a record quarantines, if there is one.
func putQuarantine(e *codec.Encoder, q *quarantinedCopy) {
	if q != nil && q.chunk != nil {
		e.Raw(22, appendQuarantine(nil, q))
	}
}
