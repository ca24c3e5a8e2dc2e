package adminapi

import (
	"errors"
	"fmt"
	"slices"

	"catena/chain/tablet"
)

// OpConvert marks the next versions of a bucket for another storage class.
var OpConvert = declare[ConvertRequest, Conversion](Route{Path: "/v1/buckets/convert", Parallel: 4, Replay: ReplayJobs})

// The storage classes of S3.
const (
	ClassReplicated = tablet.ClassReplicated
	ClassCoded      = tablet.ClassCoded
)

// The targets of a conversion that mean the same in every cluster.
const (
	ToShards = "coded"
	ToCopies = tablet.ClassCopies
)

// ConvertRequest is the body of POST /v1/buckets/convert. A request spends about two seconds marking versions, which are then converted in the
// background. Repeat it with `after` and `after_version` from the response, until a response has neither. A request that has failed can be
// repeated too.
type ConvertRequest struct {
	Bucket       string `json:"bucket"`                  // its name
	Prefix       string `json:"prefix,omitempty"`        // only keys with this prefix
	To           string `json:"to"`                      // `coded` for the bucket's code, `replicated`, or the class `STANDARD` or `STANDARD_IA`
	After        string `json:"after,omitempty"`         // continue after this key
	AfterVersion string `json:"after_version,omitempty"` // continue after this version of the key `after`, instead of after the whole key
}

// Validate returns an error if the request is malformed.
func (r ConvertRequest) Validate() error {
	switch {
	case !slices.Contains([]string{ToShards, ToCopies, ClassReplicated, ClassCoded}, r.To):
		return fmt.Errorf("unknown storage class %.20q: want %s or %s, or else %s or %s", r.To, ClassReplicated, ClassCoded, ToShards, ToCopies)
	case len(r.Prefix) > maxKey || len(r.After) > maxKey:
		return errors.New("a key or a prefix has at most 1024 bytes")
	case r.After == "" && r.AfterVersion != "":
		return errors.New("after_version requires after")
	}
	return CheckBucketNames(r.Bucket)
}

// Class returns the storage class that a valid request asks for.
func (r ConvertRequest) Class() string {
	if r.To == ToShards {
		return ClassCoded
	}
	return r.To
}

// Conversion is the response to a ConvertRequest. It counts only the versions that this request has visited.
type Conversion struct {
	Marked        Tally    `json:"marked"`                   // the versions that this request has marked for conversion
	Unchanged     Tally    `json:"unchanged"`                // those that had the class and code already, or were waiting for them
	Small         Tally    `json:"small"`                    // those below `min_size_bytes` of the cluster, which are replicated in any class
	Replicates    bool     `json:"replicates,omitempty"`     // true if the versions get copies, not shards
	OpposingRules []string `json:"opposing_rules,omitempty"` // the IDs of lifecycle rules that may code the versions again
	After         string   `json:"after,omitempty"`          // the last key that was visited; omitted if no version is left
	AfterVersion  string   `json:"after_version,omitempty"`  // the last version of that key that was visited
}
