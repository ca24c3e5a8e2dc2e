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
var OpBucketCoding = declare[BucketCodingRequest, BucketCoding](Route{Path: "/v1/buckets/coding", NeedsChains: true})

// Coding describes erasure coding in a cluster that has enabled it.
type Coding struct {
	// Code applies to buckets without their own. Codes has all that are enabled.
	Code  chain.Code   `json:"code"`
	Codes []chain.Code `json:"codes"`
	// IsDefault is set if objects are coded unless their request or their bucket names another class.
	IsDefault bool `json:"default"`
	// TabletFactor replaces Status.Factor for tablets.
	TabletFactor int `json:"tablet_factor"`
	// Groups counts all groups. Degraded counts those with an incomplete position, and Unreadable those of them with fewer than K.
	Groups     int `json:"groups"`
	Degraded   int `json:"groups_degraded"`
	Unreadable int `json:"groups_unreadable"`
	// Rebuilding counts the positions that are decoding their shards.
	Rebuilding int `json:"positions_rebuilding"`
	// Margin is how many more stores may be lost before some group is unreadable. It is negative if one is.
	Margin int `json:"stores_to_spare"`
	// Margins has the Margin of each code.
	Margins map[string]int `json:"stores_to_spare_by_code,omitempty"`
	// ChunksBelow counts the chunks that lack a shard, and BytesBelow is their length with padding. Both are exact if
	// Uncounted is 0. Otherwise that many groups may have more.
	ChunksBelow int64 `json:"chunks_lacking_shards"`
	BytesBelow  int64 `json:"bytes_lacking_shards"`
	Uncounted   int   `json:"groups_not_counted"`
	// Unwritable has the codes without a complete group. Their new objects are stored in copies, and converted later.
	Unwritable []chain.Code `json:"codes_without_complete_group,omitempty"`
	// Warnings explain where the cluster survives less than its codes promise.
	Warnings []string `json:"warnings,omitempty"`
	// Objects is nil if the node has no gateway, or could not count them in time.
	Objects *CodedObjects `json:"objects,omitempty"`
}

// CodedObjects counts the current and noncurrent versions that are coded, or should be.
type CodedObjects struct {
	Coded Tally `json:"coded"`
	// ToCode and ToReplicate wait for conversion.
	ToCode      Tally `json:"to_code"`
	ToReplicate Tally `json:"to_replicate"`
	// Small stay replicated, because they are below chain.MinCoded.
	Small Tally `json:"small"`
	// Replicated has all other versions. It is counted only for a single bucket.
	Replicated Tally `json:"replicated,omitzero"`
}

// Tally is a number of versions with their total size.
type Tally struct {
	Objects int64 `json:"objects"`
	Bytes   int64 `json:"bytes"`
}

// Add adds u to t.
func (t *Tally) Add(u Tally) { t.Objects, t.Bytes = t.Objects+u.Objects, t.Bytes+u.Bytes }

// CodingRequest is the body of POST /v1/coding.
type CodingRequest struct {
	// Code defaults to the cluster's code, or to 4+2 if it has none.
	Code chain.Code `json:"code,omitzero"`
	// IsDefault is nil to keep the default class.
	IsDefault *bool `json:"default,omitempty"`
	// AcceptHostRisk is required if one of several hosts would hold more than M positions of a group.
	AcceptHostRisk bool `json:"accept_host_risk"`
	// AcceptWeakerCode is required if Code has fewer parity shards than the cluster's code.
	AcceptWeakerCode bool `json:"accept_weaker_code"`
	// DryRun requests the effects without the change.
	DryRun bool `json:"dry_run"`
}

// CodingChange is the response to a CodingRequest.
type CodingChange struct {
	Code         chain.Code `json:"code"`
	IsDefault    bool       `json:"default"`
	NewGroups    int        `json:"new_groups"`
	TabletFactor int        `json:"tablet_factor"`
	// Voters is the number of voters with which the masters survive as many losses as the strongest code.
	Voters int `json:"voters_needed"`
	// Effects describes what will happen.
	Effects []string `json:"effects"`
	// Changed is false for a dry run, and if the cluster already has these settings.
	Changed bool `json:"changed"`
}

// BucketDefaults names the default classes of a bucket, in the order of their numbers in its record.
var BucketDefaults = []string{"cluster", "coded", "replicated"}

// BucketCodingRequest is the body of POST /v1/buckets/coding. Settings that it omits stay as they are.
type BucketCodingRequest struct {
	Bucket string `json:"bucket"`
	// Code becomes the bucket's own, and is enabled if necessary. UseClusterCode removes the bucket's own code instead.
	Code           chain.Code `json:"code,omitzero"`
	UseClusterCode bool       `json:"use_cluster_code,omitempty"`
	// Default is one of BucketDefaults.
	Default string `json:"default,omitempty"`
	// AcceptHostRisk and DryRun are as in CodingRequest.
	AcceptHostRisk bool `json:"accept_host_risk"`
	DryRun         bool `json:"dry_run"`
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
	Bucket string `json:"bucket"`
	// Code is zero if the bucket uses the cluster's.
	Code    chain.Code `json:"code,omitzero"`
	Default string     `json:"default"`
	// Effects and Changed are as in CodingChange, and Objects as in Coding.
	Effects []string      `json:"effects"`
	Changed bool          `json:"changed"`
	Objects *CodedObjects `json:"objects,omitempty"`
}
