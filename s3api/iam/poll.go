package iam

import (
	"context"
	"time"

	"catena/s3api/s3err"
)

// An old snapshot has two possible causes. If the system tablet is unreachable, requests use the snapshot
// for the grace period. If the gateway was paused, they must wait for a refresh. Only a recent poll
// that failed proves the first case.
const (
	refreshInterval = 2 * time.Second
	// pollTimeout is the time after which the system tablet counts as unreachable. It exceeds resendAfter.
	pollTimeout = 1500 * time.Millisecond
	// usableFor is how long the outcome of a poll counts, from its start. It exceeds refreshInterval plus
	// pollTimeout, so requests do not wait while Run is on schedule, even in an outage.
	usableFor = 4 * time.Second
)

// Run loads the records and then refreshes them until ctx ends.
func (d *Directory) Run(ctx context.Context) {
	defer d.stop()
	ticker := time.NewTicker(refreshInterval)
	defer ticker.Stop()
	for failures := 0; ctx.Err() == nil; {
		// A single failure is normal while a chain is reconfigured.
		if err := d.poll(ctx); err == nil {
			if failures >= 2 {
				d.cfg.Logger.Info("refresh of identities resumed")
			}
			failures = 0
		} else if failures++; failures == 2 {
			d.cfg.Logger.Warn("cannot refresh identities", "grace", d.cfg.Grace, "err", err)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

// poll waits up to pollTimeout for a refresh, and records a failure.
func (d *Directory) poll(ctx context.Context) error {
	began := d.cfg.Now()
	limited, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	err := d.awaitRefresh(limited)
	// A poll that ends late was paused, so its timeout proves nothing about the tablet.
	if err != nil && ctx.Err() == nil && d.cfg.Now().Sub(began) <= refreshInterval {
		d.failedPoll.Store(&began)
	}
	return err
}

// awaitRefresh returns the error of a refresh that begins after the call. The refresh continues if ctx
// ends, because a full load can take longer than any caller waits.
func (d *Directory) awaitRefresh(ctx context.Context) error {
	before := d.refreshes.Load()
	refresh := func() (any, error) {
		earlier := d.refreshes.Load()
		_, err := d.refresh(d.lifetime)
		return earlier, err
	}
	for {
		select {
		case result := <-d.polls.DoChan("", refresh):
			if result.Val.(uint64) >= before {
				return result.Err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// needsPoll reports whether st is stale although no recent poll has failed.
func (d *Directory) needsPoll(st *state, now time.Time) bool {
	if now.Sub(st.began) < usableFor {
		return false
	}
	failed := d.failedPoll.Load()
	return failed == nil || now.Sub(*failed) >= usableFor
}

// Current returns the snapshot on which to decide a request. It waits only if a poll is overdue. It
// fails before the first load and after the grace period.
func (d *Directory) Current(ctx context.Context) (*Snapshot, error) {
	if d.needsPoll(d.state.Load(), d.cfg.Now()) {
		_ = d.poll(ctx) // after a failure the grace period applies
	}
	return d.cached()
}

// cached is like Current, but fails instead of waiting.
func (d *Directory) cached() (*Snapshot, error) {
	st, now := d.state.Load(), d.cfg.Now()
	if st.refresh == 0 || now.Sub(st.began) > d.cfg.Grace || d.needsPoll(st, now) {
		return nil, s3err.NewMessage(s3err.ServiceUnavailable, "This server cannot read users and policies at the moment. Please try again.")
	}
	return st.snapshot, nil
}
