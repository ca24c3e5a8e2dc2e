package operator

import (
	"context"
	"errors"
	"fmt"

	"catena/chain"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/objectd/expiry"
	"catena/s3api/cluster"
	"catena/s3api/iam"
	"catena/s3api/objects"
	"catena/s3api/rewind"
	bucketusage "catena/s3api/usage"
)

func init() {
	bind(adminapi.OpUsage, (*Operator).Usage)
	bind(adminapi.OpRewind, (*Operator).Rewind)
}

const noGateway = "this node lacks the role s3api: give the admin address of a server or a gateway with --admin"

// bucketGateway returns the server if it can answer requests about buckets.
func (o *Operator) bucketGateway() (*Server, error) {
	srv := o.server.Load()
	switch {
	case srv != nil && !srv.has(chain.RoleGateway):
		return nil, &adminapi.Refusal{Reason: noGateway}
	case o.rewinds.Load() == nil || srv == nil || srv.Map() == nil:
		return nil, adminapi.ErrUnavailable
	case !srv.VersionsAllowed():
		return nil, &adminapi.Refusal{Reason: "the cluster's feature level does not support versions or bucket sizes: run `catena upgrade` once all nodes run this release"}
	}
	return srv, nil
}

// Usage handles adminapi.OpUsage.
func (o *Operator) Usage(ctx context.Context, in adminapi.UsageRequest) (adminapi.UsageResponse, error) {
	srv, err := o.bucketGateway()
	if err != nil {
		return adminapi.UsageResponse{}, err
	}
	return MeasureBuckets(ctx, srv.Backend, srv.Client, in, srv.Access.Load().AccountName)
}

// AccountName returns the name of the account with a canonical id, or its id if the gateway does not know it. parts may be nil.
func (parts *Access) AccountName(canonical string) string {
	if parts != nil {
		if account, ok := parts.Directory.Account(canonical); ok {
			return account.Name
		}
	}
	return iam.AccountID(canonical)
}

func MeasureBuckets(ctx context.Context, s *cluster.Cluster, index expiry.Index, in adminapi.UsageRequest, accountName func(string) string) (out adminapi.UsageResponse, err error) {
	names := in.Buckets
	if len(names) == 0 {
		if names, out.Next, err = bucketusage.Names(ctx, s, in.After, adminapi.MaxUsageBuckets); err != nil {
			return out, bucketError(err)
		}
	}
	out.Buckets = make([]adminapi.BucketUsage, len(names))
	for i, name := range names {
		out.Buckets[i] = adminapi.BucketUsage{Name: name, Pending: true, Error: "not counted yet; the next request continues the count"}
	}
	bucketusage.Measure(ctx, s, names, func(i int, u objects.Usage, err error) {
		b := adminapi.BucketUsage{Name: names[i]}
		switch {
		case err == nil:
			b.Usage = new(adminapi.Usage(u))
			if bucket, err := s.Bucket(ctx, b.Name); err == nil {
				b.Account = accountName(bucket.Owner)
			}
			b.Uploads, err = countUploads(ctx, index, b.Name)
			b.UploadsError = phrase.FirstLine(err)
		case objects.KindOf(err) == objects.KindNoSuchBucket:
			b.Error = "no such bucket"
		case ctx.Err() != nil:
			return
		default:
			b.Error = fmt.Sprintf("%v; see `catena status`", err)
		}
		out.Buckets[i] = b
	})
	return out, nil
}

// Rewind handles adminapi.OpRewind.
func (o *Operator) Rewind(ctx context.Context, in adminapi.RewindRequest) (adminapi.Rewind, error) {
	if _, err := o.bucketGateway(); err != nil {
		return adminapi.Rewind{}, err
	}
	out, err := RewindBucket(ctx, o.rewinds.Load(), in)
	if err != nil || in.DryRun {
		return out, err
	}
	call := listener.CallOf(ctx)
	log := call.Log.With("bucket", in.Bucket, "into", in.Into, "at", out.At, "job", out.Job, "access_key", call.AccessKey)
	if in.Job == "" {
		log.Warn("rewinding bucket", "prefix", in.Prefix, "resumed", out.Resumed)
	} else if out.Done {
		log.Info("bucket rewound", "restored", out.Restored, "deleted", out.Deleted, "skipped", out.Skipped, "failed", out.Failed)
	}
	return out, nil
}

func RewindBucket(ctx context.Context, r *rewind.Runner, in adminapi.RewindRequest) (out adminapi.Rewind, err error) {
	q := rewind.Request{Bucket: in.Bucket, Into: in.Into, When: in.At, Prefix: in.Prefix, Restart: in.Restart}
	var j rewind.Job
	var resumed bool
	switch {
	case in.DryRun:
		j, err = r.Preview(ctx, q, []byte(in.After))
	case in.Job == "":
		j, resumed, err = r.Begin(ctx, q)
	default:
		j, err = r.Advance(ctx, q, in.Job)
	}
	out = adminapi.Rewind{
		Job: j.ID, Resumed: resumed, At: j.At, Started: j.Started, After: string(j.After), Done: j.Done, Restored: j.Restored, Bytes: j.Bytes,
		Deleted: j.Deleted, Unchanged: j.Unchanged, Skipped: j.Skipped, Failed: j.Failed, Failures: []adminapi.FailedKey{},
	}
	for _, f := range j.Failures {
		out.Failures = append(out.Failures, adminapi.FailedKey(f))
	}
	return out, bucketError(err)
}

// bucketError converts errors of the backend and of package rewind to those of package adminapi.
func bucketError(err error) error {
	var refusal *rewind.Refusal
	if errors.As(err, &refusal) {
		out := &adminapi.Refusal{Reason: refusal.Reason}
		if refusal.NeedsRestart {
			out.Cause = adminapi.CauseUnfinishedRestore
		}
		return out
	}
	switch objects.KindOf(err) {
	case objects.KindUnavailable, objects.KindUnknown, objects.KindSlowDown, objects.KindConflict:
		return adminapi.Temporary(err)
	case objects.KindFull:
		return &adminapi.Refusal{Reason: "a disk is full: make room as `catena status` says"}
	case objects.KindNoSuchBucket, objects.KindNoCode:
		return &adminapi.Refusal{Reason: err.Error()}
	}
	return err
}
