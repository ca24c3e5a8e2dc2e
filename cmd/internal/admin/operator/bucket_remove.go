package operator

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"catena/chain/tablet"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/audit"
	"catena/s3api/objects"
	"catena/s3api/policy"
	"catena/s3api/route"
	"catena/s3api/s3err"
)

func init() { bind(adminapi.OpRemoveBucket, (*Operator).RemoveBucket) }

// removeFor is the time after which a request for a removal begins no further page of versions.
const removeFor = 2 * time.Second

var errOtherBucket = &adminapi.Refusal{Reason: "the bucket was removed and created again in the meantime; the new one stays"}

// RemoveBucket handles adminapi.OpRemoveBucket.
func (o *Operator) RemoveBucket(ctx context.Context, in adminapi.RemoveBucketRequest) (adminapi.BucketRemoval, error) {
	a, err := o.accessAdmin()
	if err != nil {
		return adminapi.BucketRemoval{}, err
	}
	call := listener.CallOf(ctx)
	e := a.newEntry(call.Caller, "AdminBucket")
	out, err := AdvanceRemoval(ctx, a.srv.Backend, in, time.Now().Add(removeFor))
	if err == nil && in.Step == adminapi.RemoveEmptyBucket {
		a.Authorizer.Forget(in.Bucket)
		call.Warn("removed bucket", "bucket", in.Bucket)
	}
	reason := fmt.Sprintf("the first root manages all buckets: step %s, %d versions deleted", in.Step, out.Removed)
	e.Verdict = audit.NewVerdict("bucket:remove", route.ARN(in.Bucket, ""), policy.Decision{Effect: policy.Allow, Reason: reason})
	return out, a.finishChange(e, removalError(err))
}

// AdvanceRemoval handles a valid request. It does at least one page of versions, and begins none after end. It is safe to repeat.
func AdvanceRemoval(ctx context.Context, backend objects.Backend, in adminapi.RemoveBucketRequest, end time.Time) (adminapi.BucketRemoval, error) {
	b, err := backend.Bucket(ctx, in.Bucket)
	if objects.KindOf(err) == objects.KindNoSuchBucket && in.ID != "" { // the response to the last step may have been lost
		return adminapi.BucketRemoval{ID: in.ID}, nil
	} else if err != nil {
		return adminapi.BucketRemoval{}, err
	}
	out := adminapi.BucketRemoval{ID: hex.EncodeToString(b.ID[:])}
	ctx = objects.WithGuard(ctx, sameBucket{objects.GuardOf(ctx), b.ID})
	switch {
	case in.ID != "" && in.ID != out.ID:
		return out, errOtherBucket
	case b.IsMigrating:
		return out, &adminapi.Refusal{Reason: "the bucket is an unfinished migration or a replica, and so read-only: see `catena migrate abandon` or `catena replicate site`"}
	case in.Step == adminapi.RemoveEmptyBucket:
		return out, backend.DeleteBucket(ctx, b.Name)
	case in.Step == adminapi.CheckRemoval && !b.Lock.Enabled:
		return out, nil
	}
	for out.Next = in.After; ; {
		page, err := backend.ListVersions(ctx, objects.ListVersions{
			Bucket: b.Name, AfterKey: out.Next.Key, AfterVersion: out.Next.Version, Max: tablet.MaxDeleteKeys, WithMeta: in.Step == adminapi.CheckRemoval,
		})
		if err != nil {
			return out, err
		}
		removed, err := removePage(ctx, backend, in, page.Versions)
		out.Removed += removed
		out.Next = adminapi.VersionPosition{Key: page.NextKey, Version: page.NextVersion}
		if err != nil || page.NextKey == "" || time.Now().After(end) {
			return out, err
		}
	}
}

// removePage applies a step to some versions, and returns how many it has deleted.
func removePage(ctx context.Context, backend objects.Backend, in adminapi.RemoveBucketRequest, versions []objects.ListedVersion) (removed int64, err error) {
	if in.Step == adminapi.CheckRemoval {
		return 0, checkUnlocked(versions)
	}
	var deletes []objects.Delete
	for _, v := range versions {
		if in.Step == adminapi.RemoveAllVersions || !v.IsLatest {
			deletes = append(deletes, objects.Delete{Key: v.Key, Version: v.VersionID})
		}
	}
	if len(deletes) == 0 {
		return 0, nil
	}
	results, err := backend.DeleteMany(ctx, in.Bucket, deletes)
	for _, r := range results {
		if r.Err != nil {
			err = r.Err
		} else if r.Existed {
			removed++
		}
	}
	return removed, err
}

// checkUnlocked lets a removal stop before it has deleted anything. The tablets enforce the locks, whatever it finds.
func checkUnlocked(versions []objects.ListedVersion) error {
	ended := time.Now().Add(-tablet.ClockTolerance * time.Millisecond) // a retention outlasts its date by that much
	for _, v := range versions {
		switch {
		case v.IsMarker:
		case v.Meta == nil:
			return &adminapi.Refusal{Reason: "a node of an earlier release cannot list the locks: upgrade all nodes first"}
		case v.Meta.Lock.Hold == objects.HoldOn:
			return &adminapi.Refusal{Reason: fmt.Sprintf("version %s of %q has a legal hold", v.VersionID, v.Key)}
		case v.Meta.Lock.Retention.Until.After(ended):
			until := v.Meta.Lock.Retention.Until.UTC().Format(time.RFC3339)
			return &adminapi.Refusal{Reason: fmt.Sprintf("version %s of %q is locked until %s", v.VersionID, v.Key, until)}
		}
	}
	return nil
}

// sameBucket keeps a request away from a bucket that gets the name while the request runs.
type sameBucket struct {
	objects.Guard
	id objects.BucketID
}

func (g sameBucket) CheckWrite(_ context.Context, _ string, id objects.BucketID) error {
	if id != g.id {
		return errOtherBucket
	}
	return nil
}

// removalError turns the errors that an operator can resolve into refusals.
func removalError(err error) error {
	switch objects.KindOf(err) {
	case objects.KindNoSuchBucket:
		return &adminapi.Refusal{Reason: "there is no such bucket: see `catena bucket list`"}
	case objects.KindBucketNotEmpty:
		return &adminapi.Refusal{Reason: "the bucket is not empty: stop the clients that write to it"}
	case objects.KindLocked:
		return &adminapi.Refusal{Reason: "a version is locked"}
	}
	if e, ok := errors.AsType[*s3err.Error](err); ok && objects.KindOf(err) == objects.KindBucketState {
		return &adminapi.Refusal{Reason: e.Message}
	}
	return err
}
