package adminapi

import (
	"errors"
	"slices"
)

// OpRemoveBucket does a part of the removal of a bucket.
var OpRemoveBucket = declare[RemoveBucketRequest, BucketRemoval](Route{Path: "/v1/buckets/remove", Parallel: 4, Replay: ReplayJobs})

// The steps of a RemoveBucketRequest, in their order. Old versions go first, so that an interruption makes none of them current.
const (
	CheckRemoval      = "check"
	RemoveOldVersions = "old-versions"
	RemoveAllVersions = "all-versions"
	RemoveEmptyBucket = "bucket"
)

// RemoveBucketRequest is the body of POST /v1/buckets/remove. No step bypasses a lock. The node writes this request to its audit log.
type RemoveBucketRequest struct {
	Bucket string `json:"bucket"` // of any account
	// Step is `check`, which changes nothing and is refused if a version is locked; `old-versions` or `all-versions`, which delete
	// those for good; or `bucket`, which removes the empty bucket.
	Step  string          `json:"step"`
	ID    string          `json:"id"`    // the `id` from `check`; required for the other steps, so that they spare a new bucket of that name
	After VersionPosition `json:"after"` // the `next` of the previous response to this step
}

// VersionPosition is a place in the listing of a bucket's versions.
type VersionPosition struct {
	Key     string `json:"key"`     // empty for the start
	Version string `json:"version"` // the id of a version of that key
}

// BucketRemoval is the response to a RemoveBucketRequest.
type BucketRemoval struct {
	ID      string          `json:"id"`            // identifies the bucket, and is never reused
	Removed int64           `json:"removed"`       // the versions and delete markers that this request has deleted
	Next    VersionPosition `json:"next,omitzero"` // omitted when the step is complete
}

// Validate returns an error if the request is malformed.
func (r RemoveBucketRequest) Validate() error {
	switch {
	case !slices.Contains([]string{CheckRemoval, RemoveOldVersions, RemoveAllVersions, RemoveEmptyBucket}, r.Step):
		return errors.New("want the step check, old-versions, all-versions or bucket")
	case r.ID == "" && r.Step != CheckRemoval:
		return errors.New("want the id that the step check returns")
	case len(r.After.Key) > maxKey:
		return errors.New("after is not the next of a response")
	}
	return CheckBucketNames(r.Bucket)
}
