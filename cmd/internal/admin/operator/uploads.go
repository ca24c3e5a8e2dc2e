package operator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/objectd/expiry"
)

// This file measures and aborts unfinished multipart uploads.

func init() { bind(adminapi.OpAbortUploads, (*Operator).AbortUploads) }

const (
	// uploadsTimeout is how long a status counts uploads. It then reports what it has found.
	uploadsTimeout = 500 * time.Millisecond
	// A response to an AbortUploadsRequest ends after abortFor, or with maxAborted uploads.
	abortFor   = 2 * time.Second
	maxAborted = 250
)

// addUploads adds the unfinished uploads to a status, if this node can read them. It sends a query for each tablet, not each bucket.
func (o *Operator) addUploads(ctx context.Context, st *adminapi.Status) {
	srv, err := o.bucketGateway()
	if err != nil || st.Leader == "" || st.Unwritable > 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, uploadsTimeout)
	defer cancel()
	uploads := expiry.NewUploads(srv.Client)
	rule, err := uploads.Rule(ctx)
	out := &adminapi.Uploads{ExpirySeconds: rule.IdleMs / 1000}
	if err == nil {
		err = uploads.Walk(ctx, expiry.Span{}, func(u tablet.UnfinishedUpload) bool {
			out.Total.Add(tallyOf(u))
			out.IdleSeconds = max(out.IdleSeconds, u.IdleMs/1000)
			return true
		})
	}
	out.Partial = phrase.FirstLine(err)
	if err != nil && ctx.Err() != nil {
		out.Partial = "the time for the count ran out"
	}
	st.Uploads = out
}

func tallyOf(u tablet.UnfinishedUpload) adminapi.UploadTally {
	return adminapi.UploadTally{Count: 1, Bytes: u.Bytes}
}

// countUploads returns the unfinished uploads of a bucket.
func countUploads(ctx context.Context, index expiry.Index, bucket string) (*adminapi.UploadTally, error) {
	span, err := bucketSpan(ctx, index, bucket)
	if err != nil {
		return nil, err
	}
	var sum adminapi.UploadTally
	err = expiry.NewUploads(index).Walk(ctx, span, func(u tablet.UnfinishedUpload) bool {
		sum.Add(tallyOf(u))
		return true
	})
	if err != nil {
		return nil, err
	}
	return &sum, nil
}

// bucketSpan selects the uploads of a bucket, or those of all buckets if the name is empty.
func bucketSpan(ctx context.Context, index expiry.Index, bucket string) (expiry.Span, error) {
	if bucket == "" {
		return expiry.Span{}, nil
	}
	q := tablet.Query{Key: tablet.BucketRecordPrefix + bucket, Ask: tablet.AskRecord{}}
	res, err := index.Query(ctx, q.Owner(), q)
	if err != nil {
		return expiry.Span{}, adminapi.Temporary(err)
	}
	if res.Record == nil {
		return expiry.Span{}, &adminapi.Refusal{Reason: "no such bucket: " + bucket}
	}
	return expiry.Span{Start: chain.OwnerKey(res.Record.ID, ""), OneBucket: true}, nil
}

// bucketNames returns the names of all buckets by their ids.
func bucketNames(ctx context.Context, index expiry.Index) (map[chain.BucketID]string, error) {
	names, ask := map[chain.BucketID]string{}, tablet.AskRecords{Max: tablet.MaxPage}
	for {
		q := tablet.Query{Key: tablet.BucketRecordPrefix + ask.After, Ask: ask}
		res, err := index.Query(ctx, q.Owner(), q)
		if err != nil {
			return nil, adminapi.Temporary(err)
		}
		if res.Records == nil {
			return nil, fmt.Errorf("tablet returned %s for the buckets", res.Status)
		}
		for _, r := range res.Records.Records {
			names[r.Record.ID] = r.Name
		}
		if !res.Records.More {
			return names, nil
		}
		ask.After = res.Records.Next
	}
}

// AbortUploads handles adminapi.OpAbortUploads.
func (o *Operator) AbortUploads(ctx context.Context, in adminapi.AbortUploadsRequest) (adminapi.AbortedUploads, error) {
	srv, err := o.bucketGateway()
	if err != nil {
		return adminapi.AbortedUploads{}, err
	}
	out, err := AbortIdleUploads(ctx, srv.Client, in)
	if len(out.Aborted) > 0 && !in.DryRun {
		listener.CallOf(ctx).Warn("aborted multipart uploads", "uploads", len(out.Aborted), "bucket", in.Bucket, "idle_seconds", *in.IdleSeconds)
	}
	return out, err
}

// AbortIdleUploads handles a page of a valid request. An error after some progress only ends the page, so that the caller
// learns what was aborted. The next request then meets it again.
func AbortIdleUploads(ctx context.Context, index expiry.Index, in adminapi.AbortUploadsRequest) (adminapi.AbortedUploads, error) {
	out := adminapi.AbortedUploads{Aborted: []adminapi.AbortedUpload{}}
	span, err := abortSpan(ctx, index, in)
	if err != nil {
		return out, err
	}
	names, err := bucketNames(ctx, index)
	if err != nil {
		return out, err
	}
	uploads, end := expiry.NewUploads(index), time.Now().Add(abortFor)
	var abortErr error
	isPageFull := false
	err = uploads.Walk(ctx, span, func(u tablet.UnfinishedUpload) bool {
		outcome := expiry.Classify(u, span.Idle)
		if !in.DryRun {
			outcome, abortErr = uploads.Abort(ctx, u, span.Idle)
		}
		if abortErr != nil {
			return false
		}
		addOutcome(&out, names[u.Bucket], u, outcome)
		out.Next = slices.Concat(u.ID[:], chain.OwnerKey(u.Bucket, u.Key))
		isPageFull = len(out.Aborted) == maxAborted || time.Now().After(end)
		return !isPageFull
	})
	err = errors.Join(err, abortErr)
	switch {
	case err == nil && !isPageFull:
		out.Next = nil
	case out.Next != nil:
	case errors.Is(err, expiry.ErrOlderRelease):
		return out, &adminapi.Refusal{Reason: err.Error() + ": upgrade all nodes first"}
	default:
		return out, adminapi.Temporary(err)
	}
	return out, nil
}

// abortSpan returns the uploads that are left for a request. After has the id and the owner key of the last one that was handled.
func abortSpan(ctx context.Context, index expiry.Index, in adminapi.AbortUploadsRequest) (expiry.Span, error) {
	span, err := bucketSpan(ctx, index, in.Bucket)
	span.Idle = time.Duration(*in.IdleSeconds) * time.Second
	if err != nil || len(in.After) == 0 {
		return span, err
	}
	owner := in.After[copy(span.After[:], in.After):]
	keyLength := len(owner) - len(chain.BucketID{})
	if keyLength < 1 || keyLength > tablet.MaxKey || !bytes.HasPrefix(owner, span.Start) {
		return span, &adminapi.Refusal{Reason: "after is not the next of a response for this bucket"}
	}
	span.Start = owner
	return span, nil
}

func addOutcome(out *adminapi.AbortedUploads, bucket string, u tablet.UnfinishedUpload, outcome expiry.Outcome) {
	switch outcome {
	case expiry.Idle:
		out.Aborted = append(out.Aborted, adminapi.AbortedUpload{Bucket: bucket, Key: u.Key, Bytes: u.Bytes, IdleSeconds: u.IdleMs / 1000})
	case expiry.Recent:
		out.Recent.Add(tallyOf(u))
	case expiry.Receiving:
		out.Receiving.Add(tallyOf(u))
	case expiry.Migrating:
		out.Migrating.Add(tallyOf(u))
	}
}
