package adminapi

import (
	"errors"
	"time"
)

// OpAbortUploads aborts a page of idle multipart uploads.
var OpAbortUploads = declare[AbortUploadsRequest, AbortedUploads](Route{
	Path: "/v1/buckets/abort-uploads", Parallel: 4, Replay: ReplayJobs, NeedsChains: true,
})

// maxIdleSeconds is a century, which a time.Duration can hold.
const maxIdleSeconds = int64(100 * 365 * 24 * time.Hour / time.Second)

// UploadTally counts unfinished multipart uploads, and one copy of their parts.
type UploadTally struct {
	Count int64 `json:"count"`
	Bytes int64 `json:"bytes"`
}

// Add adds u to t.
func (t *UploadTally) Add(u UploadTally) { t.Count, t.Bytes = t.Count+u.Count, t.Bytes+u.Bytes }

// Uploads describes the unfinished multipart uploads of all buckets.
type Uploads struct {
	Total UploadTally `json:"total"`
	// IdleSeconds is the longest time for which one has had no activity.
	IdleSeconds int64 `json:"longest_idle_seconds"`
	// Partial is why the count has ended early, or empty. There may then be more.
	Partial string `json:"partial,omitempty"`
	// ExpirySeconds is the time without activity after which the cluster aborts an upload, or 0 for never.
	ExpirySeconds int64 `json:"expiry_seconds"`
}

// AbortUploadsRequest is the body of POST /v1/buckets/abort-uploads.
type AbortUploadsRequest struct {
	// Bucket is empty for all buckets.
	Bucket string `json:"bucket"`
	// IdleSeconds is the least time since the start and the last part of an upload. It is required, because 0 aborts all.
	IdleSeconds *int64 `json:"idle_seconds"`
	DryRun      bool   `json:"dry_run"`
	// After is the Next of the previous response.
	After []byte `json:"after"`
}

// AbortedUploads is the response to an AbortUploadsRequest.
type AbortedUploads struct {
	// Aborted has the uploads that were aborted, or would be in a dry run.
	Aborted []AbortedUpload `json:"aborted"`
	// These count the uploads that stay: they were active too recently, may be receiving a part, or belong to a migration.
	Recent    UploadTally `json:"kept_recent"`
	Receiving UploadTally `json:"kept_receiving"`
	Migrating UploadTally `json:"kept_migrating"`
	// Next is empty on the last page.
	Next []byte `json:"next,omitempty"`
}

// AbortedUpload is an upload in AbortedUploads.
type AbortedUpload struct {
	// Bucket is empty if the bucket was created or deleted during the request.
	Bucket      string `json:"bucket"`
	Key         string `json:"key"`
	Bytes       int64  `json:"bytes"`
	IdleSeconds int64  `json:"idle_seconds"`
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
