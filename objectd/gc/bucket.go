package gc

import (
	"context"
	"time"

	"catena/chain"
	"catena/chain/tablet"
)

// BucketTime returns the highest time of this worker's tablets that have keys of a bucket. None of its release rows has
// a later one. It is safe for concurrent use.
func (w *Worker) BucketTime(ctx context.Context, bucket chain.BucketID) (latest int64, err error) {
	err = w.forEachBucketPage(ctx, bucket, tablet.AskReleases{Max: 1}, func(_ []tablet.ReleaseItem, time int64) bool {
		latest = max(latest, time)
		return true
	})
	return latest, err
}

// HasRelease reports whether a bucket has a release row up to a tablet time. It is safe for concurrent use.
func (w *Worker) HasRelease(ctx context.Context, bucket chain.BucketID, upTo int64) (found bool, err error) {
	err = w.forEachBucketPage(ctx, bucket, tablet.AskReleases{Before: upTo, Max: tablet.MaxPage}, func(items []tablet.ReleaseItem, _ int64) bool {
		for i := range items {
			found = found || items[i].Bucket == bucket
		}
		return !found
	})
	return found, err
}

// ReleasedBy returns when the release rows up to a tablet time are handled, unless reads hold them or their chains are down.
func (w *Worker) ReleasedBy(upTo int64) time.Time {
	if w.hurries() {
		return time.UnixMilli(upTo).Add(fullCheckEvery)
	}
	return time.UnixMilli(upTo).Add(w.cfg.Grace + w.cfg.Every)
}

// OrphansRemovedBy returns when the orphans up to a stamp are removed, unless their chains are down or the process restarts.
func (w *Worker) OrphansRemovedBy(stamp int64) time.Time {
	return time.UnixMilli(stamp + tablet.StampAge).Add(w.cfg.OrphansEvery)
}

func (w *Worker) forEachBucketPage(ctx context.Context, bucket chain.BucketID, ask tablet.AskReleases, page func([]tablet.ReleaseItem, int64) bool) error {
	for _, t := range w.cfg.Tablets() {
		if _, hasKeys := t.FirstKeyOf(bucket); !hasKeys {
			continue
		}
		if err := w.forEachReleasePage(ctx, t, ask, page); err != nil {
			return err
		}
	}
	return nil
}
