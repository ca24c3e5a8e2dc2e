package objects

import "catena/s3api/checksum"

// Algorithm is a former name.
//
// Deprecated: use checksum.Algorithm.
type Algorithm = checksum.Algorithm

// Checksum is a former name.
//
// Deprecated: use checksum.Value.
type Checksum = checksum.Value

// ChecksumType is a former name.
//
// Deprecated: use checksum.Type.
type ChecksumType = checksum.Type

// Former names of algorithms and types of checksums.
//
// Deprecated: use the same names in package checksum.
const (
	CRC32      = checksum.CRC32
	CRC32C     = checksum.CRC32C
	CRC64NVME  = checksum.CRC64NVME
	SHA1       = checksum.SHA1
	SHA256     = checksum.SHA256
	FullObject = checksum.FullObject
	Composite  = checksum.Composite
)
