package wal

import (
	"encoding/binary"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/storeerr"
)

// BatchHeaderSize is the length of the header that precedes the records of a batch.
const BatchHeaderSize = 48

const batchMagic = 0x48435442 // "BTCH"

// BatchHeader is the header of a batch, the records of one write call.
type BatchHeader struct {
	Length   uint32 // length of the records, without padding
	Count    uint32
	First    uint64 // number of the first record
	SyncedTo uint64 // the last record that was durable before the batch was written
	Mark     bool   // the batch is the end mark of its segment
	// AfterMark is set if the previous segment's end mark was durable before the batch was
	// written. The writer always ensures this. It lets a reader distinguish a lost end mark
	// from the end of the log.
	AfterMark bool
}

// Put encodes the header to the start of b, for a batch at offset off of a segment.
func (h *BatchHeader) Put(b []byte, useNum uint64, off int64) {
	clear(b[:BatchHeaderSize])
	binary.LittleEndian.PutUint32(b, batchMagic)
	b[4] = format.Version
	if h.Mark {
		b[8] = 1
	}
	if h.AfterMark {
		b[9] = 1
	}
	binary.LittleEndian.PutUint32(b[12:], h.Length)
	binary.LittleEndian.PutUint32(b[16:], h.Count)
	binary.LittleEndian.PutUint64(b[20:], h.First)
	binary.LittleEndian.PutUint64(b[28:], h.SyncedTo)
	binary.LittleEndian.PutUint32(b[44:], format.Sum(format.Seed(useNum, uint64(off)), b[:44]))
}

// ReadBatchHeader decodes a batch header. ok is false unless the header belongs to this use of
// the segment and to this offset.
func ReadBatchHeader(b []byte, useNum uint64, off int64) (h BatchHeader, ok bool, err error) {
	if len(b) < BatchHeaderSize || binary.LittleEndian.Uint32(b) != batchMagic ||
		binary.LittleEndian.Uint32(b[44:]) != format.Sum(format.Seed(useNum, uint64(off)), b[:44]) {
		return h, false, nil
	}
	// Byte 4 is the version, 5 compatible and 6 incompatible flags, 8 the kind of batch, 9
	// AfterMark.
	if b[4] != format.Version || b[6] != 0 {
		return h, false, &storeerr.Error{Kind: storeerr.TooNew, Op: "read log"}
	}
	h.Mark, h.AfterMark = b[8] == 1, b[9] == 1
	h.Length = binary.LittleEndian.Uint32(b[12:])
	h.Count = binary.LittleEndian.Uint32(b[16:])
	h.First = binary.LittleEndian.Uint64(b[20:])
	h.SyncedTo = binary.LittleEndian.Uint64(b[28:])
	return h, true, nil
}
