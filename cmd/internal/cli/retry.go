package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// This file implements --wait for `catena status` and `catena token create`. Unlike a waiter, it also waits for a
// server that is not running yet.

// hopelessAfter is how long a wait must be hopeless before it ends early. The forecast lags behind a delete or a new disk.
const hopelessAfter = 15 * time.Second

// finalError ends Retry before its limit.
type finalError string

func (e finalError) Error() string { return string(e) }

// Retry is like call, but repeats the request until it succeeds or the limit has passed. The server may still be
// starting. With a limit of 0, it makes one attempt.
func (f *AdminFlags) Retry(ctx context.Context, limit time.Duration, request func(context.Context, adminapi.Client) error) error {
	end, progress := time.Now().Add(limit), NewProgress(f.Env)
	defer progress.Clear()
	for {
		err := f.Call(ctx, request)
		if _, isUsage := errors.AsType[*usageError](err); err == nil || isUsage || limit <= 0 || ctx.Err() != nil {
			return err
		}
		if final, ok := errors.AsType[finalError](err); ok {
			return final
		}
		if u, ok := errors.AsType[status.UnhealthyError](err); ok {
			err = u // the request has succeeded
		}
		if time.Now().After(end) {
			return fmt.Errorf("gave up after %s: %w", limit, err)
		}
		progress.Show("waiting: " + phrase.FirstLine(err))
		time.Sleep(adminapi.PollEvery)
	}
}

// AwaitHealth waits until CheckAwaited passes twice in a row with the same map. A single response may predate the masters'
// detection of a restart. With a limit of 0, it returns nil immediately.
func (f *AdminFlags) AwaitHealth(ctx context.Context, limit time.Duration, ignoreDamage bool) error {
	if limit <= 0 {
		return nil
	}
	var healthyAt uint64 // the map version of the previous response, if that was healthy
	hopefulAt := time.Now()
	return f.Retry(ctx, limit, func(ctx context.Context, cl adminapi.Client) error {
		previous := healthyAt
		healthyAt = 0
		st, err := adminapi.OpStatus.Call(ctx, cl, nil)
		if err == nil {
			err = status.CheckAwaited(st, ignoreDamage)
		}
		if !status.IsHopeless(st) {
			hopefulAt = time.Now()
		} else if time.Since(hopefulAt) >= hopelessAfter {
			return finalError(fmt.Sprint("waiting does not help: ", err))
		}
		if err != nil {
			return err
		}
		if st.Coding != nil && st.Coding.IsMarkingUnknown {
			return status.UnhealthyError(MarkingUnknown)
		}
		if healthyAt = st.MapVersion; healthyAt != previous {
			return status.UnhealthyError("the cluster is still changing")
		}
		return nil
	})
}
