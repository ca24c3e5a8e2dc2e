package wal

import (
	"encoding/binary"

	"catena/chain/codec"
	"catena/objectd/store/internal/format"
)

const (
	// markReserve is the space at the end of a record segment for the end mark.
	markReserve = 2 * format.Block
	// indexEntries limits the length of the index in the end mark.
	indexEntries = 256
)

// appendMark appends the body of an end mark: a checksum, the first and last record numbers,
// and the segment's index.
func appendMark(b []byte, g *logSegment) []byte {
	g.mu.Lock()
	defer g.mu.Unlock()
	start := len(b)
	b = append(b, 0, 0, 0, 0)
	e := codec.Encoder{B: b}
	e.Uint(1, g.first)
	e.Uint(2, g.last)
	for _, x := range g.index {
		var entry codec.Encoder
		entry.Uint(1, uint64(x.off))
		entry.Uint(2, x.first)
		e.Raw(3, entry.B)
	}
	binary.LittleEndian.PutUint32(e.B[start:], format.Sum(format.Seed(g.UseNum, uint64(g.end)), e.B[start+4:]))
	return e.B
}

func markOK(b []byte, useNum uint64, off int64) bool {
	return len(b) >= 4 && binary.LittleEndian.Uint32(b) == format.Sum(format.Seed(useNum, uint64(off)), b[4:])
}
