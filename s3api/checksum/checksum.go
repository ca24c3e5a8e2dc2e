package checksum

import (
	"bytes"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"hash"
	"hash/crc32"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/minio/crc64nvme"
	"github.com/zeebo/xxh3"
)

// Algorithm is a checksum algorithm, or None.
type Algorithm uint8

// The algorithms. The numbers are stored in rows and must not change.
const (
	None      Algorithm = 0
	CRC32     Algorithm = 1
	CRC32C    Algorithm = 2
	CRC64NVME Algorithm = 3
	SHA1      Algorithm = 4
	SHA256    Algorithm = 5
	SHA512    Algorithm = 6
	MD5       Algorithm = 7
	XXHASH64  Algorithm = 8
	XXHASH3   Algorithm = 9
	XXHASH128 Algorithm = 10
)

// definition describes an algorithm.
type definition struct {
	name, header string
	size         int
	newHash      func() hash.Hash
}

// definitions is read-only. The xxHash functions use the seed 0, and their sums are big-endian like those of the CRCs.
var definitions = [...]definition{
	CRC32:     {"CRC32", "x-amz-checksum-crc32", 4, func() hash.Hash { return crc32.NewIEEE() }},
	CRC32C:    {"CRC32C", "x-amz-checksum-crc32c", 4, func() hash.Hash { return crc32.New(crc32.MakeTable(crc32.Castagnoli)) }},
	CRC64NVME: {"CRC64NVME", "x-amz-checksum-crc64nvme", 8, func() hash.Hash { return crc64nvme.New() }},
	SHA1:      {"SHA1", "x-amz-checksum-sha1", sha1.Size, sha1.New},
	SHA256:    {"SHA256", "x-amz-checksum-sha256", sha256.Size, sha256.New},
	SHA512:    {"SHA512", "x-amz-checksum-sha512", sha512.Size, sha512.New},
	MD5:       {"MD5", "x-amz-checksum-md5", md5.Size, md5.New},
	XXHASH64:  {"XXHASH64", "x-amz-checksum-xxhash64", 8, func() hash.Hash { return xxhash.New() }},
	XXHASH3:   {"XXHASH3", "x-amz-checksum-xxhash3", 8, func() hash.Hash { return xxh3.New() }},
	XXHASH128: {"XXHASH128", "x-amz-checksum-xxhash128", 16, func() hash.Hash { return xxh3.New128() }},
}

// definition returns the zero value for None, and for an algorithm that a later release has stored.
func (a Algorithm) definition() definition {
	if !a.Valid() {
		return definition{}
	}
	return definitions[a]
}

// All returns all algorithms in the order of their numbers.
func All() []Algorithm {
	return []Algorithm{CRC32, CRC32C, CRC64NVME, SHA1, SHA256, SHA512, MD5, XXHASH64, XXHASH3, XXHASH128}
}

// String returns the name as in x-amz-checksum-algorithm, or "" for None.
func (a Algorithm) String() string { return a.definition().name }

// Header returns the name of the header and trailer, such as "x-amz-checksum-crc32c", or "" for
// None.
func (a Algorithm) Header() string { return a.definition().header }

// Size returns the size of a checksum in bytes; 0 for None.
func (a Algorithm) Size() int { return a.definition().size }

// Valid reports whether a is a known algorithm other than None.
func (a Algorithm) Valid() bool { return a != None && int(a) < len(definitions) }

// CanCombine reports whether the checksum of the whole can be computed from those of its parts.
func (a Algorithm) CanCombine() bool { return a >= CRC32 && a <= CRC64NVME }

// ParseAlgorithm parses the name of an algorithm, ignoring case.
func ParseAlgorithm(s string) (Algorithm, bool) {
	for _, a := range All() {
		if strings.EqualFold(a.String(), s) {
			return a, true
		}
	}
	return None, false
}

// FromHeader parses a lower-case header name such as "x-amz-checksum-sha1".
func FromHeader(name string) (Algorithm, bool) {
	for _, a := range All() {
		if a.Header() == name {
			return a, true
		}
	}
	return None, false
}

// New returns a hash for the algorithm. It panics unless the algorithm is valid.
func (a Algorithm) New() hash.Hash {
	if !a.Valid() {
		panic("checksum: New of " + strconv.Itoa(int(a)))
	}
	return definitions[a].newHash()
}

// Type is what the checksum of a multipart object covers.
type Type uint8

// The types. The numbers are stored in rows and must not change.
const (
	Unset      Type = 0
	FullObject Type = 1
	Composite  Type = 2
)

// String returns FULL_OBJECT, COMPOSITE or "".
func (t Type) String() string {
	switch t {
	case FullObject:
		return "FULL_OBJECT"
	case Composite:
		return "COMPOSITE"
	}
	return ""
}

// ParseType parses FULL_OBJECT or COMPOSITE, ignoring case.
func ParseType(s string) (Type, bool) {
	switch strings.ToUpper(s) {
	case "FULL_OBJECT":
		return FullObject, true
	case "COMPOSITE":
		return Composite, true
	}
	return Unset, false
}

// Value is a checksum of an object or a part. The zero Value means none.
type Value struct {
	Algorithm Algorithm
	Type      Type
	Sum       []byte // binary, Algorithm.Size() bytes
	Parts     int    // number of parts of a COMPOSITE checksum; otherwise 0
}

// IsZero reports whether there is no checksum.
func (v Value) IsZero() bool { return v.Algorithm == None }

// SameSum reports whether v and w have the same algorithm and sum. It does not compare their types.
func (v Value) SameSum(w Value) bool {
	return v.Algorithm == w.Algorithm && bytes.Equal(v.Sum, w.Sum)
}

// Text returns the checksum as in headers: base64, with the suffix "-N" if it is COMPOSITE.
func (v Value) Text() string {
	s := v.Base64()
	if v.Type == Composite && v.Parts > 0 {
		s += "-" + strconv.Itoa(v.Parts)
	}
	return s
}

// Base64 returns the checksum without a suffix, as in GetObjectAttributes and for parts.
func (v Value) Base64() string { return base64.StdEncoding.EncodeToString(v.Sum) }

// Parse parses a base64 checksum. It refuses a wrong length and any suffix, including "-N".
func Parse(a Algorithm, text string) (Value, error) {
	sum, err := base64.StdEncoding.Strict().DecodeString(text)
	// Check the length of the text too, because the decoder skips line breaks.
	if err != nil || !a.Valid() || len(sum) != a.Size() || len(text) != base64.StdEncoding.EncodedLen(a.Size()) {
		return Value{}, fmt.Errorf("checksum: %q is not a base64 %s", text, a)
	}
	return Value{Algorithm: a, Type: FullObject, Sum: sum}, nil
}

// ParseText is like Parse, but also accepts the suffix "-N" and then returns a COMPOSITE
// checksum. Clients send that with CompleteMultipartUpload.
func ParseText(a Algorithm, text string) (Value, error) {
	sum, n, found := strings.Cut(text, "-")
	v, err := Parse(a, sum)
	if err != nil || !found {
		return v, err
	}
	parts, err := strconv.Atoi(n)
	if err != nil || parts < 1 || parts > 10000 || strconv.Itoa(parts) != n {
		return Value{}, fmt.Errorf("checksum: %q has no valid number of parts", text)
	}
	v.Type, v.Parts = Composite, parts
	return v, nil
}
