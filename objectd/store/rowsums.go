package store

import (
	"github.com/cespare/xxhash/v2"

	"catena/objectd/store/internal/format"
)

// RowSum describes a row for a comparison with other replicas. Its JSON is part of the protocol of fsck.
type RowSum struct {
	Key []byte `json:"Key"`
	// Sum covers the value or the payload. For a damaged payload, it is that of the intact one.
	Sum uint64 `json:"Sum"`
	// Rev changes whenever an entry writes the row. It differs between replicas, because it is 0 in rows from a snapshot.
	Rev uint64 `json:"Rev"`
	// Size is the size of the row in Pebble, and Payload that of its payload in a segment.
	Size, Payload int `json:"-"`
}

// ScanSums is like Scan, for the checksums of rows. It reads no segment.
func (r *Reader) ScanSums(from, to []byte, fn func(RowSum) bool) error {
	var zeros []byte
	return r.scan(from, to, func(key []byte, h rowHead, v []byte) (bool, error) {
		row := RowSum{Key: key, Rev: h.rev, Size: len(key) + len(v)}
		switch h.tag {
		case tagPayload:
			row.Sum = payloadSum(len(v), format.Sum(0, v))
		case tagPlace:
			p, err := parsePlace(v, h.useNum)
			if err != nil {
				return false, err
			}
			if row.Payload = int(p.N); len(zeros) < row.Payload {
				zeros = make([]byte, p.N)
			}
			// The recorded checksum is seeded with the location. A CRC is linear, so the seed has the same effect on zeros.
			row.Sum = payloadSum(row.Payload, p.CRCDiff(zeros[:p.N])^format.Sum(0, zeros[:p.N]))
		default:
			row.Sum = xxhash.Sum64(v)
		}
		return fn(row), nil
	})
}

func payloadSum(size int, crc uint32) uint64 { return uint64(size)<<32 | uint64(crc) }
