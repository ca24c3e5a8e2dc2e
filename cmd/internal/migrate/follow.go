package migrate

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

const (
	// Once Follow has caught up, it pauses for as long as a round takes, within these bounds. Listings keep the source's disks busy.
	followPause    = 2 * time.Second
	maxFollowPause = 5 * time.Minute
	// A round below shortRound leaves few changes to the next one.
	shortRound = 10 * time.Second
	// A thorough round may cost requests for each version. The next one follows after thoroughSpacing times its duration.
	thoroughSpacing = 4
)

// Follow copies round after round, also after failures, until another process has taken over all buckets.
// It succeeds if that process finishes them without leftovers.
func (e *Engine) Follow(ctx context.Context) (Report, error) {
	e.isFollowing = true
	err := e.operate(ctx, func() error { return e.follow(ctx) })
	e.stop(ctx)
	if err == nil && len(e.all()) == 0 {
		return e.conclude(ctx)
	}
	if err == nil {
		e.Say("another command has taken over; waiting for its result")
		err = e.awaitSuccessor(ctx)
	}
	return e.report(), err
}

func (e *Engine) follow(ctx context.Context) error {
	var nextThorough time.Time
	var lastFailure string
	var pace followPace
	for n, hasCaughtUp, wasQuiet := 0, false, false; len(e.owned()) > 0; n++ {
		start := time.Now()
		thorough := n > 0 && start.After(nextThorough)
		isQuiet, err := e.followRound(ctx, thorough)
		if thorough {
			nextThorough = time.Now().Add(thoroughSpacing * time.Since(start))
		}
		isSteady, pause := pace.record(time.Since(start), isQuiet, err != nil)
		switch {
		case ctx.Err() != nil || len(e.owned()) == 0:
			return context.Cause(ctx)
		case err != nil && err.Error() != lastFailure:
			lastFailure, hasCaughtUp = err.Error(), false
			e.Say("retrying: " + lastFailure)
		case isSteady && (!hasCaughtUp || isQuiet && !wasQuiet):
			r := e.report()
			e.Say(fmt.Sprintf("caught up: %s, %s, lag %s; stop the writers, and run `catena migrate finish`",
				r.Arrived, phrase.CountText(r.LeftoverCount, "leftover", "leftovers"), time.Since(start).Round(time.Second)))
			lastFailure, hasCaughtUp = "", true
		}
		wasQuiet = isQuiet
		if err := e.rest(ctx, pause); err != nil {
			return err
		}
	}
	return nil
}

// followPace tells from the durations of the rounds whether Follow has caught up.
type followPace struct {
	// previous is zero unless the last round has succeeded.
	previous time.Duration
}

// record reports whether further rounds would no longer shorten the pause of the writers, and returns the time until the next one.
// A round that has copied for days leaves the changes of those days.
func (p *followPace) record(took time.Duration, isQuiet, hasFailed bool) (isSteady bool, pause time.Duration) {
	pause = min(max(took, followPause), maxFollowPause)
	if hasFailed {
		p.previous = 0
		return false, pause
	}
	isSteady = isQuiet || took < shortRound || (took-p.previous).Abs() < p.previous/4
	if p.previous = took; !isSteady {
		return false, followPause
	}
	return true, pause
}

// rest waits between two rounds. It ends early if another process takes over.
func (e *Engine) rest(ctx context.Context, pause time.Duration) error {
	defer e.followIdentities(ctx)()
	for end := time.Now().Add(pause); ; {
		if err := retry.Sleep(ctx, followPause); err != nil || time.Until(end) <= 0 || !e.ownsAny(ctx) {
			return err
		}
	}
}

// ownsAny asks the server whether this process still has a bucket.
func (e *Engine) ownsAny(ctx context.Context) bool {
	for _, b := range e.owned() {
		if b.save(ctx) == nil {
			break
		}
	}
	return len(e.owned()) > 0
}

// followRound reports whether it has found no change.
func (e *Engine) followRound(ctx context.Context, thorough bool) (bool, error) {
	if !e.ownsAny(ctx) { // a superseded process must leave new buckets and identities alone
		return false, nil
	}
	if _, err := e.adopt(ctx, false); err != nil {
		return false, err
	}
	var hasChanged atomic.Bool
	err := e.round(ctx, e.owned(), func(b *bucket) error {
		p, isSettled, err := b.apply(ctx, thorough)
		if !isSettled {
			hasChanged.Store(true)
		}
		if err == nil {
			b.update(func() { b.doc.Phase = adminapi.PhaseFollowing })
			if p.isAbsent {
				err = errAbsent
			}
			if p.failures > 0 {
				err = fmt.Errorf("%s failed; see `catena migrate status`", phrase.CountText(p.failures, "object has", "objects have"))
			}
		}
		if b.save(ctx) != nil && b.owned.Err() != nil {
			return nil
		}
		return err
	})
	return !hasChanged.Load(), err
}

// awaitSuccessor waits while the process that has taken over is finishing the buckets.
func (e *Engine) awaitSuccessor(ctx context.Context) error {
	e.leftovers = nil
	for {
		if err := retry.Sleep(ctx, time.Second); err != nil {
			return err
		}
		records, err := Records(ctx, e.Target, e.Source.RetryFor)
		if err != nil {
			return err
		}
		isDone := true
		for _, b := range e.all() {
			i := slices.IndexFunc(records, func(r Record) bool { return r.Bucket == b.name })
			if i < 0 {
				return fmt.Errorf("the migration of bucket %s was abandoned", b.name)
			}
			doc := records[i].Progress
			b.update(func() { b.doc = doc })
			switch phase := doc.PhaseAt(time.Now()); {
			case phase == adminapi.PhaseCopying:
				isDone = false
			case phase != adminapi.PhaseFinished || doc.LeftoverCount > 0 || doc.Error != "" || doc.WithoutSource:
				return fmt.Errorf("another command has taken over bucket %s (%s)", b.name, doc.Summary(time.Now()))
			}
		}
		if isDone {
			return nil
		}
	}
}
