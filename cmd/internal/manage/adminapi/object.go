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

// DamagedObject is a key of which some data has no intact copy.
type DamagedObject struct {
	// Bucket is empty if the node cannot look up the name.
	Bucket   string `json:"bucket"`
	BucketID string `json:"bucket_id"`
	Key      string `json:"key"`
	// VersionIDs lists the damaged versions. It may be incomplete.
	VersionIDs []string `json:"version_ids,omitempty"`
	// Resolved is set if no version or upload of the key needs the damaged data any more.
	Resolved bool `json:"resolved,omitempty"`
	// Unchecked is set if the node could not read the key's rows. The object may no longer exist.
	Unchecked bool `json:"unchecked,omitempty"`
}

// MaxMalformedRows limits Status.MalformedRows.
const MaxMalformedRows = 100

// MalformedRow is a row of the index that cannot be decoded.
type MalformedRow struct {
	Chain chain.ChainID `json:"chain"`
	// Bucket is empty if the node cannot look up the name. BucketID is empty for a row of the system.
	Bucket   string `json:"bucket"`
	BucketID string `json:"bucket_id"`
	Key      string `json:"key"`
	Error    string `json:"error"`
}

// ObjectRequest is the body of POST /v1/buckets/object.
type ObjectRequest struct {
	Bucket    string `json:"bucket"`
	Key       string `json:"key"`
	VersionID string `json:"version_id"`
	Verify    bool   `json:"verify"`
	// Offset is 0, or the Next of the previous page.
	Offset int64 `json:"offset"`
}

// Object is a page of the pieces of an object.
type Object struct {
	VersionID string `json:"version_id"`
	// Revision changes if the object is replaced.
	Revision uint64  `json:"revision"`
	Size     int64   `json:"size"`
	Pieces   []Piece `json:"pieces"`
	// Next is 0 on the last page.
	Next int64 `json:"next,omitempty"`
}

// Piece is the row of an object, an inline body, or a chunk.
type Piece struct {
	Kind   string        `json:"kind"`
	Chunk  string        `json:"chunk,omitempty"`
	Offset int64         `json:"offset"`
	Size   int64         `json:"size"`
	Chain  chain.ChainID `json:"chain"`
	// Code is set for a coded chunk. Chain is then its group, and Factor the number of its shards.
	Code   chain.Code  `json:"code,omitzero"`
	Factor int         `json:"factor"`
	Copies []PieceCopy `json:"copies"`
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
	// Shard is the number of the shard, if the piece is coded.
	Shard    *int      `json:"shard,omitempty"`
	Store    string    `json:"store"`
	Host     string    `json:"host"`
	State    string    `json:"state"`
	Verified time.Time `json:"verified,omitzero"`
	Error    string    `json:"error,omitempty"`
}

// Validate returns an error if the request is malformed.
func (r ObjectRequest) Validate() error {
	if r.Key == "" || len(r.Key) > maxKey || r.Offset < 0 {
		return fmt.Errorf("want a key of 1 to %d bytes, and an offset that is not negative", maxKey)
	}
	return CheckBucketNames(r.Bucket)
}
