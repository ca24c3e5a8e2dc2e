package adminapi

import "catena/chain"

// OpFsck begins or follows a consistency check.
var OpFsck = declare[FsckRequest, Fsck](Route{Path: "/v1/fsck", Parallel: 4, Replay: ReplayJobs})

// FsckRequest begins or follows a consistency check of the cluster, on a node with the role `s3api`. The response comes when the check is
// done, or after two seconds. Send the next request to the same process within 30 seconds, or it cancels the check. A process runs up to four
// checks.
type FsckRequest struct {
	Job       string `json:"job"`                  // the check to follow; empty to begin one
	Quick     bool   `json:"quick"`                // a new check compares the recorded checksums, but does not read the bytes of objects
	FullSpeed bool   `json:"full_speed,omitempty"` // a new check does not rest while clients use the nodes
}

// Fsck is the state of a check. The cluster is consistent if `done` is true, and `counts` and `unchecked` are empty. Each row and chunk counts
// once, however many copies or shards it has.
type Fsck struct {
	Job          string           `json:"job"`                 // the id of the check. It is invalid after the response with `done`
	Done         bool             `json:"done"`                // the check has ended
	Phase        string           `json:"phase,omitempty"`     // what it is doing, in words
	Usage        Usage            `json:"usage"`               // the versions of all buckets
	Rows         int64            `json:"rows"`                // the rows that were compared
	Chunks       int64            `json:"chunks"`              // the chunks that were checked
	ChunkBytes   int64            `json:"chunk_bytes"`         // their size. Clones count in full, and a coded chunk with its padding, but without parity
	Unreferenced int64            `json:"unreferenced_chunks"` // those without a row that are too recent to be findings, such as chunks of uploads in progress
	Counts       map[string]int64 `json:"counts"`              // an object with the number of findings of each kind
	Findings     []FsckFinding    `json:"findings"`            // once it is done, up to 200 of each kind
	Unchecked    []string         `json:"unchecked"`           // a line for each chain or store that could not be checked completely, with the reason
}

// FsckFinding is an inconsistency.
type FsckFinding struct {
	Kind   string          `json:"kind"`             // one of the kinds in [Check consistency](docs/reference/recovery.md#check-consistency)
	Chain  chain.ChainID   `json:"chain,omitempty"`  // the chain of the row or chunk, or the group of a coded chunk
	Stores []chain.StoreID `json:"stores"`           // the stores on which it was seen. If replicas differ and the wrong one is unknown, all of them
	Bucket string          `json:"bucket,omitempty"` // the name of the bucket, or its id if the name is unknown
	Key    string          `json:"key,omitempty"`    // the key of the object
	Detail string          `json:"detail"`           // what is wrong, in words
}
