package adminapi

import (
	"errors"
	"time"
)

// OpAbortUploads aborts a page of idle multipart uploads.
var OpAbortUploads = declare[AbortUploadsRequest, AbortedUploads](Route{
	Path: "/v1/buckets/abort-uploads", Parallel: 4, Replay: ReplayJobs,
})

// maxIdleSeconds is a century, which a time.Duration can hold.
const maxIdleSeconds = int64(100 * 365 * 24 * time.Hour / time.Second)

// UploadTally counts unfinished multipart uploads, and one copy of their parts.
type UploadTally struct {
	Count int64 `json:"count"` // unfinished multipart uploads
	Bytes int64 `json:"bytes"` // the size of their parts, counting one copy
}

// Add adds u to t.
func (t *UploadTally) Add(u UploadTally) { t.Count, t.Bytes = t.Count+u.Count, t.Bytes+u.Bytes }

// Uploads describes the unfinished multipart uploads of all buckets.
type Uploads struct {
	Total       UploadTally `json:"total"`
	IdleSeconds int64       `json:"longest_idle_seconds"` // the longest time for which one has had no new part
	// Partial is why the count has ended early. The other fields are then lower bounds. A status counts for half a second at most.
	Partial       string `json:"partial,omitempty"`
	ExpirySeconds int64  `json:"expiry_seconds"` // the cluster's `upload-expiry`; 0 for never
}

// AbortUploadsRequest is the body of POST /v1/buckets/abort-uploads.
type AbortUploadsRequest struct {
	Bucket      string `json:"bucket"`       // empty for all buckets
	IdleSeconds *int64 `json:"idle_seconds"` // required: the least time since the start and the last part of an upload
	DryRun      bool   `json:"dry_run"`      // if true, nothing changes
	After       []byte `json:"after"`        // `next` of the previous response
}

// AbortedUploads is the response to an AbortUploadsRequest.
type AbortedUploads struct {
	Aborted []AbortedUpload `json:"aborted"`     // up to 250; in a dry run, those that would be aborted
	Recent  UploadTally     `json:"kept_recent"` // those with activity within `idle_seconds`
	// Receiving counts those that may be receiving a part now. For 30 s after a start or a failover, that includes all idle ones.
	Receiving UploadTally `json:"kept_receiving"`
	Migrating UploadTally `json:"kept_migrating"` // those of an unfinished migration
	Next      []byte      `json:"next,omitempty"` // repeat the request with it
}

// AbortedUpload is an upload in AbortedUploads.
type AbortedUpload struct {
	Bucket      string `json:"bucket"` // empty if it was created or deleted during the request
	Key         string `json:"key"`
	Bytes       int64  `json:"bytes"`        // the size of its parts
	IdleSeconds int64  `json:"idle_seconds"` // the time since its last activity
}

// Validate returns an error if the request is malformed. The cluster checks After.
func (r AbortUploadsRequest) Validate() error {
	if r.IdleSeconds == nil || *r.IdleSeconds < 0 || *r.IdleSeconds > maxIdleSeconds {
		return errors.New("want idle_seconds between 0 and 100 years")
	}
	if r.Bucket == "" {
		return nil
	}
	return CheckBucketNames(r.Bucket)
}
