package tablet

import (
	"catena/chain/codec"

	"google.golang.org/protobuf/encoding/protowire"
)

// formatVersion is the first byte of every value. A value consists of the version (1 byte),
// compatible flags (varint), incompatible flags (varint) and fields. Unknown compatible flags are
// ignored. A different version or an unknown incompatible flag is an error.
const formatVersion = 1

// flagVersions is the incompatible flag of a value that depends on versions, object lock or the rows that came with them.
const flagVersions = 1 << 0

// flagCoded is the incompatible flag of a value that depends on erasure coding.
const flagCoded = 1 << 1

// flagEncrypted is the incompatible flag of a value that depends on encryption.
const flagEncrypted = 1 << 2

// flagImport is the incompatible flag of a value that depends on migrations.
const flagImport = 1 << 3

// flagCapacity is the incompatible flag of a value that needs chain.FeatureCapacity.
const flagCapacity = 1 << 4

// flagChanges is the incompatible flag of a value that needs chain.FeatureChanges.
const flagChanges = 1 << 5

// knownIncompatible are the incompatible flags that this release supports.
const knownIncompatible uint64 = flagVersions | flagCoded | flagEncrypted | flagImport | flagCapacity | flagChanges

// enc appends the fields of a value.
type enc struct {
	codec.Encoder
	// incompatible has the flags that the fields require. It is below 0x80, and so a varint of one byte.
	incompatible byte
}

// newValue starts a value with its header.
func newValue() *enc {
	return &enc{Encoder: codec.Encoder{B: append(make([]byte, 0, 256), formatVersion, 0, 0)}}
}

// require sets an incompatible flag of the value.
func (e *enc) require(flag byte) { e.incompatible |= flag }

// value completes the header of a value that newValue started, and returns the value.
func (e *enc) value() []byte {
	e.B[2] = e.incompatible
	return e.B
}

// msg appends a nested message, even if it is empty.
func (e *enc) msg(n codec.Number, fn func(*enc)) {
	start := e.Begin(n)
	fn(e)
	e.End(start)
}

// checkHeader checks a value's header and returns its fields.
func checkHeader(what string, b []byte, max int) ([]byte, error) {
	if len(b) > max {
		return nil, codec.Errorf(what, "%d bytes, want at most %d", len(b), max)
	}
	if len(b) == 0 || b[0] != formatVersion {
		return nil, codec.Errorf(what, "unknown version")
	}
	b = b[1:]
	_, n := protowire.ConsumeVarint(b)
	if n < 0 {
		return nil, codec.Errorf(what, "no flags")
	}
	b = b[n:]
	incompatible, n := protowire.ConsumeVarint(b)
	if n < 0 {
		return nil, codec.Errorf(what, "no flags")
	}
	if unknown := incompatible &^ knownIncompatible; unknown != 0 {
		return nil, codec.Errorf(what, "unknown incompatible flags %#x", unknown)
	}
	return b[n:], nil
}

// decodeValue checks a value's header and decodes its fields.
func decodeValue(what string, b []byte, max int, fn func(codec.Field) error) error {
	b, err := checkHeader(what, b, max)
	if err != nil {
		return err
	}
	return codec.Fields(what, b, fn)
}

// decodeRequiring decodes a row that must have a field. Zero values are omitted, so a row that ends before its size would
// otherwise pass for that of an empty object.
func decodeRequiring(what string, b []byte, required codec.Number, fn func(codec.Field) error) error {
	found := false
	err := decodeValue(what, b, MaxValue, func(f codec.Field) error {
		found = found || f.Num == required
		return fn(f)
	})
	if err == nil && !found {
		return codec.Errorf(what, "field %d is missing", required)
	}
	return err
}
