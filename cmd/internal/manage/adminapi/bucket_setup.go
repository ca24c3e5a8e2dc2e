package adminapi

import (
	"context"
	"net/http"
	"time"

	"catena/cmd/internal/manage/anonymous"
	"catena/cmd/internal/manage/bucketspec"
)

// OpApplyBucket creates a bucket, and changes the settings that differ.
var OpApplyBucket = declare[ApplyBucketRequest, bucketspec.Result](Route{Path: "/v1/buckets/apply", Parallel: 4, Replay: ReplayIAM})

// OpListBuckets returns a page of the buckets of all accounts.
var OpListBuckets = declare[ListBucketsRequest, BucketList](Route{Path: "/v1/buckets/list", Parallel: 4, Replay: ReplayAllowed})

// BucketSetup is the part of Cluster that concerns the settings of buckets.
type BucketSetup interface {
	// ApplyBucket creates a bucket, and changes the settings that differ from a spec.
	ApplyBucket(context.Context, Caller, ApplyBucketRequest) (bucketspec.Result, error)
	// ListBuckets returns a page of the buckets of all accounts.
	ListBuckets(context.Context, ListBucketsRequest) (BucketList, error)
}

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

func (a *API) applyBucket(ctx context.Context, _ string, body []byte) (any, error) {
	var in ApplyBucketRequest
	if err := decodeStrict(body, &in); err != nil {
		return nil, err
	}
	if err := in.Validate(); err != nil {
		return nil, fail(http.StatusBadRequest, "bad_request", "%v", err)
	}
	return a.cfg.Cluster.ApplyBucket(ctx, callerOf(ctx), in)
}

func (a *API) listBuckets(ctx context.Context, _ string, body []byte) (any, error) {
	var in ListBucketsRequest
	if err := decodeStrict(body, &in); err != nil {
		return nil, err
	}
	return a.cfg.Cluster.ListBuckets(ctx, in)
}
