package adminapi

import (
	"time"

	"catena/cmd/internal/manage/anonymous"
	"catena/cmd/internal/manage/bucketspec"
)

// OpApplyBucket creates a bucket, and changes the settings that differ.
var OpApplyBucket = declare[ApplyBucketRequest, bucketspec.Result](Route{Path: "/v1/buckets/apply", Parallel: 4, Replay: ReplayIAM})

// OpListBuckets returns a page of the buckets of all accounts.
var OpListBuckets = declare[ListBucketsRequest, BucketList](Route{Path: "/v1/buckets/list", Parallel: 4, Replay: ReplayAllowed})

// ApplyBucketRequest is the body of POST /v1/buckets/apply.
type ApplyBucketRequest struct {
	bucketspec.Spec
	// Account is the owner's name or id. The default is the first account.
	Account string `json:"account,omitempty"`
	// Exists, unless it is nil, says whether the bucket must exist or must be new.
	Exists *bool `json:"exists,omitempty"`
	DryRun bool  `json:"dry_run,omitempty"`
}

// ListBucketsRequest is the body of POST /v1/buckets/list.
type ListBucketsRequest struct {
	After string `json:"after"`
}

// BucketList is the response to a ListBucketsRequest.
type BucketList struct {
	Buckets []ListedBucket `json:"buckets"`
	// Next is the After of the next page; empty on the last one.
	Next string `json:"next,omitempty"`
}

// ListedBucket describes a bucket.
type ListedBucket struct {
	Name      string          `json:"name"`
	Account   string          `json:"account"`
	Created   time.Time       `json:"created"`
	Versioned bool            `json:"versioned"`
	Public    anonymous.Level `json:"public"`
	// Encryption is empty in the answer of an earlier release.
	Encryption bucketspec.Encryption `json:"encryption"`
}
