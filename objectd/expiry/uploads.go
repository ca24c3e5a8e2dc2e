package expiry

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"catena/chain"
	"catena/chain/tablet"
)

// receivingFor is how long a part counts as in progress after the last sign of it. Gateways give one every 5 s.
const receivingFor = 30 * time.Second

// ErrOlderRelease is returned if a tablet is served by a release that cannot measure uploads.
var ErrOlderRelease = errors.New("a node with stores runs an earlier release, which cannot measure unfinished uploads")

// Uploads measures and aborts unfinished multipart uploads, for the worker and for operators. It is safe for concurrent use.
type Uploads struct{ sender }

// NewUploads returns the uploads of an index.
func NewUploads(index Index) Uploads { return Uploads{sender{index: index, random: rand.Reader}} }

// Span selects uploads in the order of bucket, key and id. The zero value selects all.
type Span struct {
	// Start is the first owner key. If After is set, the span starts after that upload of the key.
	Start []byte
	After chain.ID128
	// End, unless it is empty, is the end of the last tablet to read. OneBucket ends the span with the bucket of Start.
	End       []byte
	OneBucket bool
	// Idle is the time without activity after which the caller may abort an upload.
	Idle time.Duration
}

// Walk calls visit for each upload until it returns false. It sends a query for each tablet and page.
func (u Uploads) Walk(ctx context.Context, s Span, visit func(tablet.UnfinishedUpload) bool) error {
	ask := tablet.AskUnfinished{After: s.After, OneBucket: s.OneBucket, HoldMs: min(s.Idle, receivingFor).Milliseconds()}
	bucket, key := chain.ParseOwnerKey(s.Start)
	for {
		res, err := u.query(ctx, tablet.Query{Bucket: bucket, Key: key, Ask: ask})
		switch {
		case res.Status == tablet.RefusedInvalid: // this release accepts every AskUnfinished
			return ErrOlderRelease
		case err != nil:
			return err
		case res.Status != tablet.StatusOK:
			return fmt.Errorf("tablet %d returned %s for its uploads", res.Tablet, res.Status)
		}
		for _, upload := range res.Unfinished.Uploads {
			if !visit(upload) {
				return nil
			}
			bucket, key, ask.After = upload.Bucket, upload.Key, upload.ID
		}
		if res.Unfinished.More {
			continue
		}
		nextBucket, nextKey := chain.ParseOwnerKey(res.End)
		if len(res.End) == 0 || len(s.End) > 0 && bytes.Compare(res.End, s.End) >= 0 || s.OneBucket && nextBucket != bucket {
			return nil
		}
		bucket, key, ask.After = nextBucket, nextKey, chain.ID128{}
	}
}

// Outcome is the decision about an upload.
type Outcome int

// The outcomes.
const (
	// Idle means that the upload can be aborted, or that Abort has aborted it.
	Idle Outcome = iota
	// Recent means that it began or got a part within the time.
	Recent
	// Receiving means that a part may be in progress, or that its bucket is changing. A later attempt can tell.
	Receiving
	// Migrating means that it belongs to a migration.
	Migrating
	// Ended means that it was completed or aborted meanwhile.
	Ended
)

// Classify returns what Abort would do with an upload that does not change meanwhile.
func Classify(upload tablet.UnfinishedUpload, idle time.Duration) Outcome {
	switch {
	case upload.Migrating:
		return Migrating
	case upload.IdleMs < idle.Milliseconds():
		return Recent
	case upload.Receiving:
		return Receiving
	}
	return Idle
}

// Abort aborts an upload from Walk if it is idle. The head decides again, by its own clock and with the parts that have arrived since.
func (u Uploads) Abort(ctx context.Context, upload tablet.UnfinishedUpload, idle time.Duration) (Outcome, error) {
	if outcome := Classify(upload, idle); outcome != Idle {
		return outcome, nil
	}
	a, err := u.command(ctx, tablet.Command{
		Bucket: upload.Bucket, BucketGen: upload.BucketGen, Key: upload.Key, Action: &tablet.AbortIdle{Upload: upload.ID, IdleMs: idle.Milliseconds()},
	})
	if err != nil {
		return Receiving, err
	}
	switch a.Status {
	case tablet.StatusOK:
		return Idle, nil
	case tablet.NotDue:
		return Recent, nil
	case tablet.NoSuchUpload:
		return Ended, nil
	case tablet.RefusedBucket:
		return Receiving, nil
	}
	return Receiving, fmt.Errorf("tablet %d returned %s for an abort", a.Tablet, a.Status)
}
