package adminapi

import (
	"errors"
	"fmt"

	"catena/chain/tablet"
)

// OpConvert marks the next versions of a bucket for another storage class.
var OpConvert = declare[ConvertRequest, Conversion](Route{Path: "/v1/buckets/convert", Parallel: 4, Replay: ReplayJobs, NeedsChains: true})

// The storage classes of S3.
const (
	ClassReplicated = tablet.ClassReplicated
	ClassCoded      = tablet.ClassCoded
)

// ConvertRequest is the body of POST /v1/buckets/convert.
type ConvertRequest struct {
	Bucket string `json:"bucket"`
	Prefix string `json:"prefix,omitempty"`
	// To is ClassReplicated or ClassCoded.
	To string `json:"to"`
	// After and AfterVersion are those of the previous response, or empty at the start.
	After        string `json:"after,omitempty"`
	AfterVersion string `json:"after_version,omitempty"`
}

// Validate returns an error if the request is malformed.
func (r ConvertRequest) Validate() error {
	switch {
	case r.To != ClassReplicated && r.To != ClassCoded:
		return fmt.Errorf("unknown storage class %.20q: want %s or %s", r.To, ClassReplicated, ClassCoded)
	case len(r.Prefix) > maxKey || len(r.After) > maxKey:
		return errors.New("a key or a prefix has at most 1024 bytes")
	case r.After == "" && r.AfterVersion != "":
		return errors.New("after_version requires after")
	}
	return CheckBucketNames(r.Bucket)
}

// Conversion is the response to a ConvertRequest. It counts only the versions that this request has visited.
type Conversion struct {
	// Marked counts the versions that now wait for conversion. Unchanged counts those that already had the code, or were
	// waiting for it. Small counts those below 1 MiB, which are replicated in any class.
	Marked    Tally `json:"marked"`
	Unchanged Tally `json:"unchanged"`
	Small     Tally `json:"small"`
	// OpposingRules has the IDs of the lifecycle rules that may code the versions again.
	OpposingRules []string `json:"opposing_rules,omitempty"`
	// After and AfterVersion identify the last version that was visited. They are empty if none is left.
	After        string `json:"after,omitempty"`
	AfterVersion string `json:"after_version,omitempty"`
}
