package adminapi

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"catena/chain"
)

// OpCoding previews or enables a code.
var OpCoding = declare[CodingRequest, CodingChange](Route{Path: "/v1/coding"})

// OpBucketCoding returns or changes the erasure coding of a bucket.
var OpBucketCoding = declare[BucketCodingRequest, BucketCoding](Route{Path: "/v1/buckets/coding"})

// Coding describes erasure coding in a cluster that has enabled it. See [Erasure coding](docs/erasure-coding.md). A code is text of the form
// `4+2`.
type Coding struct {
	Code  chain.Code   `json:"code"`  // the code of buckets without their own
	Codes []chain.Code `json:"codes"` // all enabled codes
	// IsDefault reports whether objects are coded unless their request or their bucket names another class.
	IsDefault bool `json:"default"`
	// MinSize is the size of the smallest new object or part that is coded.
	MinSize int64 `json:"min_size_bytes"`
	// TabletFactor is the number of members that tablets should have. For them, it replaces `factor` in all counts of Status.
	TabletFactor int `json:"tablet_factor"`
	Groups       int `json:"groups"`               // the number of coding groups
	Degraded     int `json:"groups_degraded"`      // groups with a position that is down or is being rebuilt
	Unreadable   int `json:"groups_unreadable"`    // those of them with fewer than K complete positions
	GivenUp      int `json:"given_up,omitempty"`   // those of them whose data was given up, and which have taken none since
	Rebuilding   int `json:"positions_rebuilding"` // positions that are decoding their shards. `copies` counts them as repairs
	// Margin is how many more stores may be lost before some group is unreadable; negative if one is.
	Margin  int            `json:"stores_to_spare"`
	Margins map[string]int `json:"stores_to_spare_by_code,omitempty"` // the same for each code, such as `{"4+2": 2, "2+1": 1}`
	// ChunksBelow counts coded chunks that lack a shard. Exact if `groups_not_counted` is 0, and otherwise a lower bound.
	ChunksBelow int64        `json:"chunks_lacking_shards"`
	BytesBelow  int64        `json:"bytes_lacking_shards"`                   // the length of these chunks, with up to 4 KiB of padding for each data shard
	Uncounted   int          `json:"groups_not_counted"`                     // groups that may have more such chunks
	Unwritable  []chain.Code `json:"codes_without_complete_group,omitempty"` // the codes whose new objects are stored in copies, and converted later
	// Warnings has lines about too few voters, and about failure domains with more than M positions of a group.
	Warnings []string `json:"warnings,omitempty"`
	// Objects is the objects of all buckets; omitted if the node lacks the role `s3api`, or cannot count them within a second.
	Objects *CodedObjects `json:"objects,omitempty"`
	// MarkingBuckets counts the buckets that `convert` or a change of the layout has not converted yet. A node without the role `s3api` asks one that has it.
	MarkingBuckets int      `json:"buckets_being_marked,omitempty"`
	Waits          []string `json:"conversion_waits_for,omitempty"` // the space and the uploads that conversions wait for, for people
	// IsMarkingUnknown is true if the node has failed to count them within a second.
	IsMarkingUnknown bool `json:"marking_unknown,omitempty"`
	// Leaving is omitted unless the cluster is leaving a code.
	Leaving *Leaving `json:"leaving,omitempty"`
}

// CodedObjects counts the current and noncurrent versions that are coded, or should be. Each is in at most one Tally.
type CodedObjects struct {
	Coded       Tally `json:"coded"`               // those that are stored in their code
	ToCode      Tally `json:"to_code"`             // those that wait for conversion to their code
	ToReplicate Tally `json:"to_replicate"`        // those that wait for conversion to copies
	Small       Tally `json:"small"`               // those that should be coded, but stay replicated because they were below `min_size_bytes` when they were written
	Replicated  Tally `json:"replicated,omitzero"` // all others, of any size. Counted only for a single bucket
}

// Tally is a number of versions with their total size.
type Tally struct {
	Objects int64 `json:"objects"` // the number of versions
	Bytes   int64 `json:"bytes"`   // their total size
}

// Add adds u to t.
func (t *Tally) Add(u Tally) { t.Objects, t.Bytes = t.Objects+u.Objects, t.Bytes+u.Bytes }

// CodingRequest is the body of POST /v1/coding.
type CodingRequest struct {
	Code             chain.Code `json:"code,omitzero"`            // the code to enable; by default the cluster's, or `4+2` if it has none
	IsDefault        *bool      `json:"default,omitempty"`        // whether objects are coded by default; omit it to keep that setting
	MinSize          int64      `json:"min_size_bytes,omitempty"` // the size of the smallest object or part that is coded, 128 KiB to 4 MiB; omit it to keep that setting
	AcceptHostRisk   bool       `json:"accept_host_risk"`         // required if one of several hosts would hold more than M positions of a group
	AcceptWeakerCode bool       `json:"accept_weaker_code"`       // required if the code has fewer parity shards than the cluster's current code
	DryRun           bool       `json:"dry_run"`                  // only return the effects
	// Convert makes the code the default, raises a factor that is too low, and converts the existing objects of the buckets that follow the
	// cluster's code. Without `code`, it chooses the one that suits the stores.
	Convert bool `json:"convert,omitempty"`
}

// Validate returns an error if the request is malformed.
func (r CodingRequest) Validate() error {
	if r.Convert && r.IsDefault != nil && !*r.IsDefault {
		return errors.New("convert makes the code the default, so default cannot be false")
	}
	return nil
}

// CodingChange is the response to a CodingRequest.
type CodingChange struct {
	Code         chain.Code `json:"code"`               // the code that is enabled
	IsDefault    bool       `json:"default"`            // whether objects are coded by default afterwards
	MinSize      int64      `json:"min_size_bytes"`     // the size of the smallest new object or part that is coded afterwards
	NewGroups    int        `json:"new_groups"`         // the number of groups that the masters will create
	TabletFactor int        `json:"tablet_factor"`      // the number of members that tablets will have
	Voters       int        `json:"voters_needed"`      // the number of voters with which the masters survive as many lost stores as the strongest code
	Effects      []string   `json:"effects"`            // sentences that describe the effects, for people
	Changed      bool       `json:"changed"`            // false for a dry run, and if the cluster already has these settings
	Converts     bool       `json:"converts,omitempty"` // true if the conversion of existing objects has begun
}

// BucketDefaults names the default classes of a bucket, in the order of their numbers in its record.
var BucketDefaults = []string{"cluster", "coded", "replicated"}

// BucketCodingRequest is the body of POST /v1/buckets/coding. Omitted settings stay as they are, so a request with only `bucket` reads them.
type BucketCodingRequest struct {
	Bucket         string     `json:"bucket"`                     // its name
	Code           chain.Code `json:"code,omitzero"`              // the bucket's own code. It is enabled if necessary
	UseClusterCode bool       `json:"use_cluster_code,omitempty"` // true removes the bucket's own code
	Default        string     `json:"default,omitempty"`          // the class of objects that name none: `coded`, `replicated` or `cluster`
	AcceptHostRisk bool       `json:"accept_host_risk"`           // as in CodingRequest
	DryRun         bool       `json:"dry_run"`                    // only return the effects
}

// Validate returns an error if the request is malformed.
func (r BucketCodingRequest) Validate() error {
	switch {
	case r.Bucket == "":
		return errors.New("the bucket is required")
	case r.UseClusterCode && !r.Code.IsZero():
		return errors.New("code and use_cluster_code are mutually exclusive")
	case r.Default != "" && !slices.Contains(BucketDefaults, r.Default):
		return fmt.Errorf("unknown default %.20q: want one of %s", r.Default, strings.Join(BucketDefaults, ", "))
	}
	return nil
}

// BucketCoding is the response to a BucketCodingRequest.
type BucketCoding struct {
	Bucket  string        `json:"bucket"`            // its name
	Code    chain.Code    `json:"code,omitzero"`     // its own code; omitted if it uses the cluster's
	Default string        `json:"default"`           // `coded`, `replicated` or `cluster`
	Effects []string      `json:"effects"`           // sentences that describe the effects, for people
	Changed bool          `json:"changed"`           // false for a dry run, and if the bucket already has these settings
	Objects *CodedObjects `json:"objects,omitempty"` // those of the bucket; omitted if they cannot be counted within a second
}
