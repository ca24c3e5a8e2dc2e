package adminapi

import (
	"fmt"

	"catena/s3api/route"
)

// OpUsage returns the numbers of objects and bytes in buckets.
var OpUsage = declare[UsageRequest, UsageResponse](Route{Path: "/v1/buckets/usage", Parallel: 4, Replay: ReplayAllowed})

// MaxUsageBuckets is the maximum number of buckets in a UsageRequest and in its response.
const MaxUsageBuckets = 100

// UsageRequest is the body of POST /v1/buckets/usage. The request is refused until `catena upgrade` has raised the feature level of an older
// cluster.
type UsageRequest struct {
	Buckets []string `json:"buckets"` // up to 100 names. If it is empty or omitted, the response has a page of all buckets
	After   string   `json:"after"`   // the `next` of the previous page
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
	Buckets []BucketUsage `json:"buckets"`        // in the order of the request, or else by name
	Next    string        `json:"next,omitempty"` // the `after` of the next page; omitted on the last one
}

// BucketUsage has either the exact usage of a bucket, or the error that prevents it.
type BucketUsage struct {
	Name         string       `json:"name"`
	Usage        *Usage       `json:"usage"`                   // null if it is unknown. It is never an estimate or a part
	Uploads      *UploadTally `json:"uploads,omitempty"`       // omitted if it is unknown
	UploadsError string       `json:"uploads_error,omitempty"` // why `uploads` is unknown although `usage` is not
	Account      string       `json:"account,omitempty"`       // the name of the owner, or its id if the gateway knows no such account
	Pending      bool         `json:"pending,omitempty"`       // true if the time of the request ran out. A first count continues where it stopped: ask again
	Error        string       `json:"error,omitempty"`         // why `usage` is null, for people
}

// Usage is what a bucket contains. Sizes are those that clients see: one copy, whether or not objects share their bytes. Unfinished uploads do
// not count.
type Usage struct {
	Objects      int64 `json:"objects"`             // the number of current objects
	Bytes        int64 `json:"bytes"`               // their size
	Versions     int64 `json:"noncurrent_versions"` // the number of older versions, without delete markers
	VersionBytes int64 `json:"noncurrent_bytes"`    // their size
	Markers      int64 `json:"delete_markers"`      // the number of delete markers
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
