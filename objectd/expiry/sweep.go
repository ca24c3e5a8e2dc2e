package expiry

import (
	"context"
	"errors"
	"fmt"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/chain/transport/retry"
)

// sweepsPerIdle is the number of sweeps within the time of the rule. With a day, an upload is aborted up to an hour late.
const sweepsPerIdle = 24

// sweepState is what a worker remembers about the cluster's rule for uploads.
type sweepState struct {
	// idle is the time in the rule that was read last.
	idle time.Duration
	// done has the time of the last complete sweep of each tablet.
	done map[chain.TabletID]time.Time
}

// sweepUploads applies the cluster's rule for uploads to the tablets that are due for a sweep. It stops after half of Config.Every,
// so that lifecycle rules get their turn. The next call continues with what is left.
func (w *Worker) sweepUploads(ctx context.Context) error {
	tablets, uploads := w.cfg.Tablets(), Uploads{w.sender}
	if len(tablets) == 0 {
		return nil
	}
	rule, err := uploads.Rule(ctx)
	if err != nil && w.sweep.idle > 0 {
		return fmt.Errorf("read the rule for uploads: %w", err)
	}
	w.sweep.idle = rule.Idle()
	if w.sweep.idle == 0 { // an error delays nothing while no rule is known
		return nil
	}
	var errs []error
	done, end := map[chain.TabletID]time.Time{}, time.Now().Add(w.cfg.Every/2)
	for _, t := range tablets {
		done[t.ID] = w.sweep.done[t.ID]
		if time.Since(done[t.ID]) < w.sweep.idle/sweepsPerIdle || time.Now().After(end) {
			continue
		}
		isDone, err := w.sweepTablet(ctx, t, end)
		if err != nil {
			w.report.add(Counts{Failures: 1})
			errs = append(errs, fmt.Errorf("uploads in tablet %d: %w", t.ID, err))
		} else if isDone {
			done[t.ID] = time.Now()
		}
	}
	w.sweep.done = done
	return errors.Join(errs...)
}

// sweepTablet aborts the idle uploads of a tablet, and reports whether it has seen all before the given time.
func (w *Worker) sweepTablet(ctx context.Context, t chain.Tablet, end time.Time) (isDone bool, err error) {
	uploads, idle := Uploads{w.sender}, w.sweep.idle
	var aborted, bytes int64
	var abortErr error
	isDone = true
	err = uploads.Walk(ctx, Span{Start: t.Start, End: t.End, Idle: idle}, func(u tablet.UnfinishedUpload) bool {
		began := time.Now()
		var outcome Outcome
		outcome, abortErr = uploads.Abort(ctx, u, idle)
		if outcome != Idle {
			return abortErr == nil
		}
		aborted, bytes = aborted+1, bytes+u.Bytes
		retry.Pause(ctx, min(restFactor*time.Since(began), maxRest))
		isDone = time.Now().Before(end)
		return isDone
	})
	if aborted > 0 {
		w.report.add(Counts{Uploads: aborted})
		w.cfg.Logger.InfoContext(ctx, "aborted idle multipart uploads", "uploads", aborted, "bytes", bytes, "upload_expiry", idle.String(), "tablet", t.ID)
	}
	return isDone, errors.Join(err, abortErr)
}
