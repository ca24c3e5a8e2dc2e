package adminapi

import (
	"context"
	"net/http"
	"time"

	"catena/s3api/route"
)

// OpUsage counts the objects and bytes of buckets.
var OpUsage = declare[UsageRequest, UsageResponse](Route{Path: "/v1/buckets/usage", Parallel: 4, Replay: ReplayAllowed, NeedsChains: true})

// OpRewind begins, advances or previews a restore or a clone of a bucket.
var OpRewind = declare[RewindRequest, Rewind](Route{Path: "/v1/buckets/rewind", Parallel: 4, Replay: ReplayJobs, NeedsChains: true})

// MaxUsageBuckets is the maximum number of buckets in a UsageRequest and in its response.
const MaxUsageBuckets = 100

// Buckets is the part of Cluster that concerns the contents of buckets.
type Buckets interface {
	// Usage returns when ctx ends at the latest. Buckets that it has not counted by then are pending.
	Usage(context.Context, UsageRequest) (UsageResponse, error)
	// Rewind begins, advances or previews a restore or a clone.
	Rewind(context.Context, RewindRequest) (Rewind, error)
	// AbortUploads aborts a page of idle multipart uploads.
	AbortUploads(context.Context, AbortUploadsRequest) (AbortedUploads, error)
	// Fsck begins or follows a consistency check. It returns within a few seconds.
	Fsck(context.Context, FsckRequest) (Fsck, error)
	// Object returns the copies of an object.
	Object(context.Context, ObjectRequest) (Object, error)
}

// UsageRequest is the body of POST /v1/buckets/usage.
type UsageRequest struct {
	// Buckets has the names. If it is empty, the request is for a page of all buckets, which starts after After.
	Buckets []string `json:"buckets"`
	After   string   `json:"after"`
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
			return fail(http.StatusBadRequest, "bad_request", "invalid bucket name %.70q: want 3 to 63 lower-case letters, digits, dots and hyphens", name)
		}
	}
	return nil
}

func (a *API) usage(ctx context.Context, _ string, body []byte) (any, error) {
	var in UsageRequest
	if err := decodeStrict(body, &in); err != nil {
		return nil, err
	}
	if len(in.Buckets) > MaxUsageBuckets || len(in.Buckets) > 0 && in.After != "" {
		return nil, fail(http.StatusBadRequest, "bad_request", "want either after, or up to %d buckets", MaxUsageBuckets)
	}
	names := in.Buckets
	if in.After != "" {
		names = []string{in.After}
	}
	if err := CheckBucketNames(names...); err != nil {
		return nil, err
	}
	return a.cfg.Cluster.Usage(ctx, in)
}

// maxKey is the length of S3's longest key.
const maxKey = 1024

// Validate returns an error if the request is malformed. The cluster checks At.
func (r RewindRequest) Validate() error {
	bad := func(why string) error { return fail(http.StatusBadRequest, "bad_request", "%s", why) }
	switch {
	case r.Into == r.Bucket && r.Into != "":
		return bad("a clone needs another name than its source")
	case len(r.Prefix) > maxKey || len(r.After) > maxKey:
		return bad("a key or a prefix has at most 1024 bytes")
	case r.Restart && r.Into != "":
		return bad("only a restore can be restarted")
	case r.DryRun && r.Job != "", !r.DryRun && r.After != "":
		return bad("a dry run continues with after, and any other request with job")
	case r.Into != "":
		return CheckBucketNames(r.Bucket, r.Into)
	}
	return CheckBucketNames(r.Bucket)
}

func (a *API) rewind(ctx context.Context, access string, body []byte) (any, error) {
	var in RewindRequest
	if err := decodeStrict(body, &in); err != nil {
		return nil, err
	}
	if err := in.Validate(); err != nil {
		return nil, err
	}
	out, err := a.cfg.Cluster.Rewind(ctx, in)
	if err != nil || in.DryRun {
		return out, err
	}
	log := a.cfg.Log.With("bucket", in.Bucket, "into", in.Into, "at", out.At, "job", out.Job, "access_key", access)
	if in.Job == "" {
		log.Warn("rewinding bucket", "prefix", in.Prefix, "resumed", out.Resumed)
	} else if out.Done {
		log.Info("bucket rewound", "restored", out.Restored, "deleted", out.Deleted, "skipped", out.Skipped, "failed", out.Failed)
	}
	return out, nil
}

// Temporary returns an error that matches ErrUnavailable, but has the text of its cause. That need not be the masters.
func Temporary(cause error) error { return temporary{cause} }

type temporary struct{ error }

// Is implements the interface of errors.Is.
func (temporary) Is(target error) bool { return target == ErrUnavailable }
