package adminapi

import (
	"errors"
	"fmt"
	"time"

	"catena/s3api/route"
)

// OpUsage counts the objects and bytes of buckets.
var OpUsage = declare[UsageRequest, UsageResponse](Route{Path: "/v1/buckets/usage", Parallel: 4, Replay: ReplayAllowed, NeedsChains: true})

// OpRewind begins, advances or previews a restore or a clone of a bucket.
var OpRewind = declare[RewindRequest, Rewind](Route{Path: "/v1/buckets/rewind", Parallel: 4, Replay: ReplayJobs, NeedsChains: true})

// MaxUsageBuckets is the maximum number of buckets in a UsageRequest and in its response.
const MaxUsageBuckets = 100

// UsageRequest is the body of POST /v1/buckets/usage.
type UsageRequest struct {
	// Buckets has the names. If it is empty, the request is for a page of all buckets, which starts after After.
	Buckets []string `json:"buckets"`
	After   string   `json:"after"`
}

// Validate returns an error if the request is malformed.
func (r UsageRequest) Validate() error {
	switch {
	case len(r.Buckets) > MaxUsageBuckets || len(r.Buckets) > 0 && r.After != "":
		return fmt.Errorf("want either after, or up to %d buckets", MaxUsageBuckets)
	case r.After != "":
		return CheckBucketNames(r.After)
	}
	return CheckBucketNames(r.Buckets...)
}

// UsageResponse is the response to a UsageRequest.
type UsageResponse struct {
	Buckets []BucketUsage `json:"buckets"`
	// Next is the After of the next page; empty on the last one.
	Next string `json:"next,omitempty"`
}

// BucketUsage has either the exact Usage of a bucket, or the Error that prevents it.
type BucketUsage struct {
	Name  string `json:"name"`
	Usage *Usage `json:"usage"`
	// Uploads is nil if the unfinished multipart uploads could not be counted. UploadsError is then the reason, unless Usage is nil too.
	Uploads      *UploadTally `json:"uploads,omitempty"`
	UploadsError string       `json:"uploads_error,omitempty"`
	// Account is the name of the owner, or its id if the gateway knows no such account.
	Account string `json:"account,omitempty"`
	// Pending is set if the time of the request ran out. Another request continues the count.
	Pending bool   `json:"pending,omitempty"`
	Error   string `json:"error,omitempty"`
}

// Usage is what a bucket contains, like objects.Usage.
type Usage struct {
	Objects      int64 `json:"objects"`
	Bytes        int64 `json:"bytes"`
	Versions     int64 `json:"noncurrent_versions"`
	VersionBytes int64 `json:"noncurrent_bytes"`
	Markers      int64 `json:"delete_markers"`
}

// RewindRequest is the body of POST /v1/buckets/rewind.
type RewindRequest struct {
	Bucket string `json:"bucket"`
	// Into is the bucket that a clone creates; empty for a restore.
	Into string `json:"into"`
	// At is a time in the format of RFC 3339, or a duration ago.
	At     string `json:"at"`
	Prefix string `json:"prefix"`
	// Restart abandons an unfinished restore.
	Restart bool `json:"restart"`
	// Job is the job to advance. If it is empty, the request begins one or finds the unfinished one.
	Job string `json:"job"`
	// DryRun counts what a new job would do with some keys after After.
	DryRun bool   `json:"dry_run"`
	After  string `json:"after"`
}

// Rewind is the progress of a restore or a clone, like rewind.Job.
type Rewind struct {
	Job       string      `json:"job"`
	Resumed   bool        `json:"resumed"`
	At        time.Time   `json:"at"`
	Started   time.Time   `json:"started"`
	After     string      `json:"after"`
	Done      bool        `json:"done"`
	Restored  int64       `json:"restored"`
	Bytes     int64       `json:"restored_bytes"`
	Deleted   int64       `json:"deleted"`
	Unchanged int64       `json:"unchanged"`
	Skipped   int64       `json:"skipped"`
	Failed    int64       `json:"failed"`
	Failures  []FailedKey `json:"failures"`
}

// FailedKey is a key that a restore or a clone could not write.
type FailedKey struct {
	Key    string `json:"key"`
	Reason string `json:"reason"`
}

// CheckBucketNames returns an error for the first name that no bucket can have.
func CheckBucketNames(names ...string) error {
	for _, name := range names {
		if route.ValidBucketName(name) != nil {
			return fmt.Errorf("invalid bucket name %.70q: want 3 to 63 lower-case letters, digits, dots and hyphens", name)
		}
	}
	return nil
}

// maxKey is the length of S3's longest key.
const maxKey = 1024

// Validate returns an error if the request is malformed. The cluster checks At.
func (r RewindRequest) Validate() error {
	switch {
	case r.Into == r.Bucket && r.Into != "":
		return errors.New("a clone needs another name than its source")
	case len(r.Prefix) > maxKey || len(r.After) > maxKey:
		return errors.New("a key or a prefix has at most 1024 bytes")
	case r.Restart && r.Into != "":
		return errors.New("only a restore can be restarted")
	case r.DryRun && r.Job != "", !r.DryRun && r.After != "":
		return errors.New("a dry run continues with after, and any other request with job")
	case r.Into != "":
		return CheckBucketNames(r.Bucket, r.Into)
	}
	return CheckBucketNames(r.Bucket)
}
