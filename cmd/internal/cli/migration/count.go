package migration

import (
	"context"
	"slices"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/migrate"
	"catena/cmd/internal/migrate/progress"
)

// count returns what the buckets really have here. It omits those that Catena cannot count now, whose last report must do.
func (d *destination) count(ctx context.Context, buckets []string) map[string]*progress.Count {
	counts := map[string]*progress.Count{}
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
				counts[b.Name] = &progress.Count{Objects: u.Objects + u.Versions + u.Markers, Bytes: u.Bytes + u.VersionBytes}
			}
		}
	}
	return counts
}

// countRecords sets Here in the records.
func (d *destination) countRecords(ctx context.Context, records []migrate.Record) {
	var names []string
	for _, r := range records {
		names = append(names, r.Bucket)
	}
	counts := d.count(ctx, names)
	for i, r := range records {
		records[i].Here = counts[r.Bucket]
	}
}

// countReports sets Here in the reports.
func (d *destination) countReports(ctx context.Context, reports []migrate.BucketReport) {
	var names []string
	for _, r := range reports {
		names = append(names, r.Name)
	}
	counts := d.count(ctx, names)
	for i, r := range reports {
		reports[i].Here = counts[r.Name]
	}
}
