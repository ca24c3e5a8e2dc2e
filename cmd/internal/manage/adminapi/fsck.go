package adminapi

import "catena/chain"

// OpFsck begins or follows a consistency check.
var OpFsck = declare[FsckRequest, Fsck](Route{Path: "/v1/fsck", Parallel: 4, Replay: ReplayJobs})

// FsckRequest is the body of POST /v1/fsck.
type FsckRequest struct {
	// Job is the check to follow. If it is empty, the request begins one.
	Job string `json:"job"`
	// Quick makes a new check skip the bytes of objects.
	Quick bool `json:"quick"`
	// FullSpeed keeps a new check from yielding to clients.
	FullSpeed bool `json:"full_speed,omitempty"`
}

// Fsck is the state of a check, like fsck.Report.
type Fsck struct {
	Job          string           `json:"job"`
	Done         bool             `json:"done"`
	Phase        string           `json:"phase,omitempty"`
	Usage        Usage            `json:"usage"`
	Rows         int64            `json:"rows"`
	Chunks       int64            `json:"chunks"`
	ChunkBytes   int64            `json:"chunk_bytes"`
	Unreferenced int64            `json:"unreferenced_chunks"`
	Counts       map[string]int64 `json:"counts"`
	Findings     []FsckFinding    `json:"findings"`
	Unchecked    []string         `json:"unchecked"`
}

// FsckFinding is an inconsistency, like fsck.Finding.
type FsckFinding struct {
	Kind   string          `json:"kind"`
	Chain  chain.ChainID   `json:"chain,omitempty"`
	Stores []chain.StoreID `json:"stores"`
	// Bucket is the name, or the id if the node does not know the name.
	Bucket string `json:"bucket,omitempty"`
	Key    string `json:"key,omitempty"`
	Detail string `json:"detail"`
}
