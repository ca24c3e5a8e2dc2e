package workload

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
)

// Version is a possible state of a key: a body, or no object for the zero value.
type Version struct {
	// Seed determines the bytes of the body. It is 0 if there is no object.
	Seed uint64
	Size int64
}

// Absent reports whether there is no object.
func (v Version) Absent() bool { return v.Seed == 0 }

// String returns a short description for error messages.
func (v Version) String() string {
	if v.Absent() {
		return "absent"
	}
	return fmt.Sprintf("%x+%d", v.Seed, v.Size)
}

// Bytes returns the body. It is incompressible and differs for every seed from the first bytes on,
// so that a mix of two versions is detected.
func (v Version) Bytes() []byte {
	b := make([]byte, v.Size)
	src := rand.NewChaCha8(seed32(v.Seed))
	_, _ = src.Read(b) // never fails
	if len(b) >= 8 {
		binary.LittleEndian.PutUint64(b, v.Seed)
	}
	return b
}

func seed32(s uint64) (out [32]byte) {
	for i := 0; i < len(out); i += 8 {
		binary.LittleEndian.PutUint64(out[i:], s*0x9e3779b97f4a7c15+uint64(i))
	}
	return out
}

// findVersion returns the candidate with the given body.
func findVersion(got []byte, candidates []Version) (Version, error) {
	for _, c := range candidates {
		if !c.Absent() && int64(len(got)) == c.Size && bytes.Equal(got, c.Bytes()) {
			return c, nil
		}
	}
	return Version{}, fmt.Errorf("%d bytes do not match any of %v", len(got), candidates)
}
