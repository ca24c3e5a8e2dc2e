package migration

import (
	"context"
	"slices"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/migrate"
)

// count returns what the buckets really have here. It omits those that Catena cannot count now, whose last report must do.
func (d *destination) count(ctx context.Context, buckets []string) map[string]*adminapi.ProgressCount {
	counts := map[string]*adminapi.ProgressCount{}
	for names := range slices.Chunk(buckets, adminapi.MaxUsageBuckets) {
		var page adminapi.UsageResponse
		err := d.flags.Call(ctx, func(ctx context.Context, c adminapi.Client) (err error) {
			page, err = adminapi.OpUsage.Call(ctx, c, adminapi.UsageRequest{Buckets: names})
			return err
		})
		if err != nil {
			break
		}
		for _, b := range page.Buckets {
			if u := b.Usage; u != nil {
				counts[b.Name] = &adminapi.ProgressCount{Objects: u.Objects + u.Versions + u.Markers, Bytes: u.Bytes + u.VersionBytes}
			}
		}
	}
	return counts
}

// countHere sets Catena's own count in each item. slot returns the bucket of an item, and its field for the count.
func countHere[T any](ctx context.Context, d *destination, items []T, slot func(*T) (string, **adminapi.ProgressCount)) {
	names, fields := make([]string, len(items)), make([]**adminapi.ProgressCount, len(items))
	for i := range items {
		names[i], fields[i] = slot(&items[i])
	}
	counts := d.count(ctx, names)
	for i, name := range names {
		*fields[i] = counts[name]
	}
}

func ofRecord(r *migrate.Record) (string, **adminapi.ProgressCount)       { return r.Bucket, &r.Here }
func ofReport(r *migrate.BucketReport) (string, **adminapi.ProgressCount) { return r.Name, &r.Here }
