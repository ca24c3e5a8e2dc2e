package local

import (
	"context"
	"time"

	"catena/chain/tablet"
	"catena/s3api/objects"
)

// This file reads kept versions. A standby does not free the versions that are deleted or replaced, but hides them for a time. It
// goes on doing so after its promotion, so they show what clients have done there.

// SupersededSincePromotion returns the states of a key that clients have deleted, replaced or changed since this site was promoted.
// It finds only those that are still kept, and none at a site that was never a standby.
func (b Bucket) SupersededSincePromotion(ctx context.Context, key string) ([]tablet.Object, error) {
	return b.kept(ctx, key, func(o *tablet.Object, promoted int64) bool { return o.Trace.Until >= promoted })
}

// KeptBefore returns the hidden versions of a key that were written before a time.
func (b Bucket) KeptBefore(ctx context.Context, key string, t time.Time) ([]tablet.Object, error) {
	return b.kept(ctx, key, func(o *tablet.Object, _ int64) bool { return o.Modified < t.UnixMilli() })
}

func (b Bucket) kept(ctx context.Context, key string, isWanted func(o *tablet.Object, promoted int64) bool) (found []tablet.Object, _ error) {
	rec, err := b.Backend.BucketRecord(ctx, b.Name)
	if objects.KindOf(err) == objects.KindNoSuchBucket || err == nil && (rec.ID != b.ID || !rec.Migration.IsReplication) {
		return nil, nil
	}
	if err != nil {
		return nil, Error{err}
	}
	for it, err := range b.Backend.KeptRowsOf(ctx, b.Name, key) {
		if err != nil {
			return nil, Error{err}
		}
		if isWanted(&it.Row, rec.Migration.Finished) {
			found = append(found, it.Row)
		}
	}
	return found, nil
}
