package chain

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
)

// ID128 is a random 128-bit identifier. The zero value means none.
type ID128 [16]byte

// IsZero reports whether the id is unset.
func (id ID128) IsZero() bool { return id == ID128{} }

// String returns the id as 32 lower-case hex characters.
func (id ID128) String() string { return hex.EncodeToString(id[:]) }

// MarshalText implements encoding.TextMarshaler, so that ids are readable in JSON and YAML.
func (id ID128) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText parses 32 hex characters.
func (id *ID128) UnmarshalText(b []byte) error {
	if len(b) != 32 {
		return fmt.Errorf("chain: id of %d characters, want 32", len(b))
	}
	_, err := hex.Decode(id[:], b)
	return err
}

// ParseID128 parses 32 hex characters.
func ParseID128(s string) (ID128, error) {
	var id ID128
	err := id.UnmarshalText([]byte(s))
	return id, err
}

type (
	// ClusterID identifies a cluster. It never changes.
	ClusterID = ID128
	// StoreID identifies a store (one disk). A replacement disk gets a new StoreID.
	StoreID = ID128
	// BucketID identifies a bucket and is never reused. Zero is the system's bucket.
	BucketID = ID128
	// BlobID identifies the data written by one PUT, one uploaded part or one copy.
	BlobID = ID128
	// OpID identifies a command across retries.
	OpID = ID128
)

// timeMark is the first two bytes of a blob id that has a time. Few of the random ids of releases up to 0.4 begin with it.
const timeMark = 0xffff

// NewBlobID returns the id of a blob that begins at a time, in seconds since 1970. Its last ten bytes are those of random.
//
// The order of the ids is then about that of the chunks on their disks. A store finds that a new id is unused, and the rows of chunks
// that expire together, in a few blocks of its index. Only speed depends on the time, so clocks may be wrong.
func NewBlobID(seconds int64, random ID128) BlobID {
	binary.BigEndian.PutUint16(random[:], timeMark)
	binary.BigEndian.PutUint32(random[2:], uint32(max(seconds, 0)))
	return random
}

// HasTime reports whether an id has the form that NewBlobID returns.
func HasTime(id BlobID) bool { return binary.BigEndian.Uint16(id[:]) == timeMark }

// ChainID identifies a chain. Zero means none.
type ChainID uint64

// TabletID identifies a tablet. Zero means none.
type TabletID uint64

// ReplicaID identifies one replica of a chain by the store that holds it and the incarnation of its
// rows there. A replica that is emptied and refilled becomes a new incarnation, so that information
// about the old one is not applied to it.
type ReplicaID struct {
	Store       StoreID `json:"store"`
	Incarnation uint64  `json:"incarnation"`
}

// IsZero reports whether the id is unset.
func (r ReplicaID) IsZero() bool { return r == ReplicaID{} }

// String returns the first eight characters of the store's id and the incarnation.
func (r ReplicaID) String() string {
	return fmt.Sprintf("%s/%d", r.Store.String()[:8], r.Incarnation)
}

// ChunkID identifies a chunk, one numbered piece of a blob. It is never reused, even if the put or
// clone that should have created the chunk got no reply.
type ChunkID struct {
	Blob    BlobID `json:"blob"`
	Ordinal uint32 `json:"ordinal"`
}

// String returns blob:ordinal.
func (c ChunkID) String() string { return fmt.Sprintf("%s:%d", c.Blob, c.Ordinal) }

// Compare orders chunk ids by blob, then by ordinal.
func (c ChunkID) Compare(o ChunkID) int {
	for i := range c.Blob {
		if c.Blob[i] != o.Blob[i] {
			return int(c.Blob[i]) - int(o.Blob[i])
		}
	}
	switch {
	case c.Ordinal < o.Ordinal:
		return -1
	case c.Ordinal > o.Ordinal:
		return 1
	}
	return 0
}

// MaxChunk is the maximum size of a chunk, in bytes.
const MaxChunk = 8 << 20

// LargeChunk is the minimum size of a chunk that stores write with direct I/O. Contiguous frames then avoid a copy. Smaller
// chunks would save little processor time, and their first read would cost a seek.
const LargeChunk = 512 << 10

// MaxFrame is the maximum number of a chunk's bytes sent in one message.
const MaxFrame = 256 << 10
