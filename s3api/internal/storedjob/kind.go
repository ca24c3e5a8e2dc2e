package storedjob

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"

	"catena/s3api/objects"
)

// Store has the settings of buckets.
type Store interface {
	Setting(ctx context.Context, bucket, name string) (objects.Setting, error)
	PutSetting(ctx context.Context, r objects.PutSetting) error
}

// Kind is a kind of job. A bucket has at most one job of each.
type Kind struct {
	// Setting is the name of the setting that holds the job.
	Setting string
	// NeedsFeature is the feature level below which Save fails, or 0.
	NeedsFeature uint32
}

// Load decodes the job of a bucket into job, and returns its revision. If there is none, it leaves job unchanged.
func (k Kind) Load(ctx context.Context, s Store, bucket string, job any) (rev uint64, err error) {
	setting, err := s.Setting(ctx, bucket, k.Setting)
	if err != nil || len(setting.Value) == 0 {
		return setting.Rev, err
	}
	if err := json.Unmarshal(setting.Value, job); err != nil {
		return setting.Rev, fmt.Errorf("decode setting %s of bucket %s: %w", k.Setting, bucket, err)
	}
	return setting.Rev, nil
}

// Save stores a job in place of the one that was loaded with rev.
func (k Kind) Save(ctx context.Context, s Store, bucket string, rev uint64, job any) error {
	value, err := json.Marshal(job)
	if err != nil {
		return err
	}
	return s.PutSetting(ctx, objects.PutSetting{Bucket: bucket, Name: k.Setting, Value: value, Compare: true, IfRev: rev, NeedsFeature: k.NeedsFeature})
}

// Finish removes the job that was loaded with rev.
func (k Kind) Finish(ctx context.Context, s Store, bucket string, rev uint64) error {
	return s.PutSetting(ctx, objects.PutSetting{Bucket: bucket, Name: k.Setting, Compare: true, IfRev: rev})
}

// Cancel removes the job of a bucket, whatever its revision. A gateway that works on it stops when it next saves.
func (k Kind) Cancel(ctx context.Context, s Store, bucket string) error {
	return s.PutSetting(ctx, objects.PutSetting{Bucket: bucket, Name: k.Setting})
}

// IsLost reports whether an error means that the job was cancelled, replaced or taken over, or that its bucket is gone.
func IsLost(err error) bool {
	kind := objects.KindOf(err)
	return kind == objects.KindConflict || kind == objects.KindNoSuchBucket
}

// RunEach calls turn for each bucket in revs, in the order of their names. A job that fails must not delay the others, so
// RunEach only logs its error, with the message failure.
func RunEach(ctx context.Context, revs map[string]uint64, log *slog.Logger, failure string, turn func(bucket string) error) {
	for _, bucket := range slices.Sorted(maps.Keys(revs)) {
		err := turn(bucket)
		if err != nil && ctx.Err() == nil && !IsLost(err) {
			log.WarnContext(ctx, failure, "bucket", bucket, "err", err)
		}
	}
}
