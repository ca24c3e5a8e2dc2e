package adminapi

import (
	"fmt"
	"time"

	"catena/chain"
)

// OpObject returns a page of the pieces of an object, with their copies.
var OpObject = declare[ObjectRequest, Object](Route{Path: "/v1/buckets/object", Parallel: 4, Replay: ReplayObjects})

// MaxDamagedObjects limits Status.DamagedObjects.
const MaxDamagedObjects = 100

// DamagedObject is a key of which some data has no intact copy. The data may belong to any version or upload, or to one that awaits removal.
type DamagedObject struct {
	Bucket     string   `json:"bucket"`                // the name of the bucket. Empty if the node cannot look it up, for example without the role s3api
	BucketID   string   `json:"bucket_id"`             // the id of the bucket
	Key        string   `json:"key"`                   // the key
	VersionIDs []string `json:"version_ids,omitempty"` // its damaged versions, as far as a gateway finds them within a second
	// Resolved is true if the gateway found that no version or upload needs the damaged data any more. It only awaits removal.
	Resolved  bool `json:"resolved,omitempty"`
	Unchecked bool `json:"unchecked,omitempty"` // true if the node could not read the rows of the key. The object may already be replaced or deleted
}

// MaxMalformedRows limits Status.MalformedRows.
const MaxMalformedRows = 100

// MalformedRow is a row of the index that [cannot be decoded](docs/reference/recovery.md#a-row-that-cannot-be-decoded).
type MalformedRow struct {
	Chain    chain.ChainID `json:"chain"`     // the chain of its tablet
	Bucket   string        `json:"bucket"`    // the name of the bucket. Empty if the node cannot look it up
	BucketID string        `json:"bucket_id"` // the id of the bucket. Empty for a record of a bucket or a user
	Key      string        `json:"key"`       // the key that the row belongs to
	Error    string        `json:"error"`     // what is wrong with the row
}

// ObjectRequest is the body of POST /v1/buckets/object.
type ObjectRequest struct {
	Bucket    string `json:"bucket"`     // the name of the bucket
	Key       string `json:"key"`        // the key
	VersionID string `json:"version_id"` // the version, or empty for the current one
	Verify    bool   `json:"verify"`     // read the copies from the disks now. Rows, and bodies of up to 512 bytes, are verified only by a scrub
	Offset    int64  `json:"offset"`     // 0, or `next` of the previous page
}

// Object is a page of the pieces of an object.
type Object struct {
	VersionID string  `json:"version_id"`     // the version
	Revision  uint64  `json:"revision"`       // differs between pages if the object was replaced meanwhile
	Size      int64   `json:"size"`           // the size in bytes
	Pieces    []Piece `json:"pieces"`         // the first page begins with the row
	Next      int64   `json:"next,omitempty"` // the `offset` of the next page. Omitted on the last one
}

// Piece is the row of an object, an inline body, or a chunk.
type Piece struct {
	Kind   string        `json:"kind"`            // `row`, `body` (bytes in the tablet) or `chunk`
	Chunk  string        `json:"chunk,omitempty"` // the id of a chunk
	Offset int64         `json:"offset"`          // where the piece begins in the object
	Size   int64         `json:"size"`            // its size in bytes; 0 for the row
	Chain  chain.ChainID `json:"chain"`           // the chain that stores it. For a coded chunk, its group: shard `n` is on the chain `chain` + `n`
	Code   chain.Code    `json:"code,omitzero"`   // the code of a coded chunk, such as `4+2`
	Factor int           `json:"factor"`          // the number of copies or shards that it should have
	Copies []PieceCopy   `json:"copies"`          // a PieceCopy for each serving member, of all positions if it is coded
}

// The states of a PieceCopy.
const (
	CopyPresent = "present"
	CopyDamaged = "damaged"
	CopyMissing = "missing"
	CopyUnknown = "unknown"
)

// PieceCopy is the copy of a piece on one store.
type PieceCopy struct {
	Shard *int   `json:"shard,omitempty"` // the number of the shard of a coded chunk, from 0. The parity shards are the last ones
	Store string `json:"store"`           // the id of the store
	Host  string `json:"host"`            // its host
	State string `json:"state"`           // `present` (no damage is known), `damaged`, `missing`, or `unknown` if it could not be checked
	// Verified is the time of this verification, or the start of the store's last complete scrub if the copy existed then. Otherwise omitted.
	Verified time.Time `json:"verified,omitzero"`
	Error    string    `json:"error,omitempty"` // why the state is unknown, or why a shard is missing
}

// Validate returns an error if the request is malformed.
func (r ObjectRequest) Validate() error {
	if r.Key == "" || len(r.Key) > maxKey || r.Offset < 0 {
		return fmt.Errorf("want a key of 1 to %d bytes, and an offset that is not negative", maxKey)
	}
	return CheckBucketNames(r.Bucket)
}
