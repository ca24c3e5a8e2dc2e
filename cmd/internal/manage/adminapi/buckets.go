package adminapi

import (
	"fmt"

	"catena/s3api/route"
)

// OpUsage counts the objects and bytes of buckets.
var OpUsage = declare[UsageRequest, UsageResponse](Route{Path: "/v1/buckets/usage", Parallel: 4, Replay: ReplayAllowed, NeedsChains: true})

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
