package migrate

import (
	"context"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/manage/adminapi"
)

// OpenWithoutSource opens a bucket as it is. A new run first fences off a command that still copies, and aborts its uploads.
// The record keeps the date and the leftovers of the last complete pass.
func OpenWithoutSource(ctx context.Context, c *imports.Client, r Record, retryFor time.Duration) error {
	var run *imports.Run
	err := retry.Do(ctx, retryFor, isBusy, func() (err error) {
		run, err = c.Begin(ctx, r.Bucket, r.Source, time.Time{})
		return err
	})
	if err != nil {
		return err
	}
	doc := r.Progress
	doc.Phase, doc.Updated, doc.WithoutSource = adminapi.PhaseStopped, time.Now(), true
	doc.Error, doc.Checked = "", 0
	// Finish stores its document after it has opened the bucket, so a crash in between would lose the mark.
	if err := retry.Do(ctx, retryFor, isBusy, func() error { return run.SaveProgress(ctx, doc) }); err != nil {
		return err
	}
	doc.Phase = adminapi.PhaseFinished
	return retry.Do(ctx, retryFor, isBusy, func() error { return run.Finish(ctx, doc) })
}
