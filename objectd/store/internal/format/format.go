package format

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"catena/chain/codec"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// Version is the version of all structures. A reader refuses files with an unknown version or an
// unknown incompatible flag. It ignores unknown compatible flags and unknown fields.
const Version = 1

// Block is the unit in which files are written. A power cut may keep or lose each unsynced block.
const Block = vfs.BlockSize

// Align rounds n up to a multiple of the block size.
func Align(n int64) int64 { return (n + Block - 1) &^ (Block - 1) }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Seed returns the initial value of a checksum. It depends on the use of the segment and on
// an offset or record number. So data of an earlier use, or data that was written to the
// wrong offset, does not match its checksum.
func Seed(useNum, at uint64) uint32 {
	var b [16]byte
	binary.LittleEndian.PutUint64(b[:], useNum)
	binary.LittleEndian.PutUint64(b[8:], at)
	return crc32.Update(0, castagnoli, b[:])
}

// Sum returns the checksum of b, starting from a seed or from the checksum of the preceding bytes.
func Sum(seed uint32, b []byte) uint32 { return crc32.Update(seed, castagnoli, b) }

// ErrFields means that the fields of a structure are damaged although its checksum is valid.
var ErrFields = &storeerr.Error{Kind: storeerr.Damaged, Op: "decode fields"}

// Fields calls fn for every field in b.
func Fields(b []byte, fn func(codec.Field) error) error {
	err := codec.Fields("record", b, fn)
	if bad, ok := errors.AsType[*codec.Error](err); ok {
		return &storeerr.Error{Kind: storeerr.Damaged, Op: "decode fields", Err: bad}
	}
	return err
}

// SumBlock is the size of the blocks of a chunk that have a checksum.
const SumBlock = 64 << 10
