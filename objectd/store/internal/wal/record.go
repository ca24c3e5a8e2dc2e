package wal

import (
	"encoding/binary"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
)

// recordHeader is the length of the header that precedes the fields of a record.
const recordHeader = 16

// MaxRecord returns the maximum size of a record, including its header, in segments of this size.
func MaxRecord(segmentSize int64) int64 {
	return segmentSize - segment.HeaderBytes - markReserve - format.Block
}

// Place is the location of a record's payload, or of a part of it. The checksum is seeded with the
// use number and the offset.
type Place struct {
	FileNum uint32
	// Head is the length of the record before Off. It is 0 for a part, and is not stored.
	Head   uint32
	UseNum uint64
	Off    int64
	N      uint32
	CRC    uint32
}

// CRCDiff returns 0 if b is what was written to the place. Otherwise it returns the difference between their
// checksums. A CRC is linear, so the difference does not depend on the seed, and is the same wherever b is
// stored.
func (p Place) CRCDiff(b []byte) uint32 {
	return format.Sum(format.Seed(p.UseNum, uint64(p.Off)), b) ^ p.CRC
}

// Encoder encodes a record.
type Encoder interface {
	// Size returns an upper bound of the record's size, including its header, once Item.Prepare has completed it.
	Size() int64
	// AppendFields appends the fields to b. The payload will follow them. b[0] is at offset off
	// of a segment with the number useNum. AppendFields may be called again with another
	// position, if the record does not fit in the segment.
	AppendFields(b []byte, useNum uint64, off int64) []byte
	// AppendPayload appends the payload to b.
	AppendPayload(b []byte) []byte
	// Placed sets the record's number and the location of its payload.
	Placed(no uint64, payload Place)
}

// Record is a record that was read from the log. Fields and Payload are valid until the next one
// is read.
type Record struct {
	No      uint64
	Fields  []byte
	Payload []byte
	// At is the location of the payload.
	At Place
	// Damaged is set if the payload does not match its checksum. The fields are correct.
	Damaged bool
}

// AppendRecord encodes a record with number no, for the segment with the number useNum. off is
// the offset of b[0] in the segment.
func AppendRecord(b []byte, r Encoder, no, useNum uint64, off int64) (record []byte, payload Place) {
	start := len(b)
	b = append(b, make([]byte, recordHeader)...)
	b = r.AppendFields(b, useNum, off)
	fields := len(b) - start - recordHeader
	at := off + int64(len(b))
	b = r.AppendPayload(b)
	pay := b[start+recordHeader+fields:]
	payload = Place{Head: uint32(recordHeader + fields), UseNum: useNum, Off: at, N: uint32(len(pay)), CRC: format.Sum(format.Seed(useNum, uint64(at)), pay)}
	h := b[start:]
	binary.LittleEndian.PutUint32(h, uint32(fields))
	binary.LittleEndian.PutUint32(h[4:], payload.N)
	binary.LittleEndian.PutUint32(h[8:], payload.CRC)
	binary.LittleEndian.PutUint32(h[12:], format.Sum(format.Sum(format.Seed(useNum, no), h[:12]), h[recordHeader:recordHeader+fields]))
	return b, payload
}

// ReadRecord reads the record at the start of b. off is the offset of b in the segment. n is the
// length of the record, or 0 if there is no valid record with this number.
func ReadRecord(b []byte, no, useNum uint64, off int64) (r Record, n int) {
	if len(b) < recordHeader {
		return r, 0
	}
	fields, pay := int64(binary.LittleEndian.Uint32(b)), int64(binary.LittleEndian.Uint32(b[4:]))
	total := recordHeader + fields + pay
	if total > int64(len(b)) {
		return r, 0
	}
	r = Record{No: no, Fields: b[recordHeader : recordHeader+fields], Payload: b[recordHeader+fields : total]}
	if binary.LittleEndian.Uint32(b[12:]) != format.Sum(format.Sum(format.Seed(useNum, no), b[:12]), r.Fields) {
		return r, 0
	}
	r.At = Place{Head: uint32(recordHeader + fields), UseNum: useNum, Off: off + recordHeader + fields, N: uint32(pay), CRC: binary.LittleEndian.Uint32(b[8:])}
	r.Damaged = r.At.CRCDiff(r.Payload) != 0
	return r, int(total)
}
