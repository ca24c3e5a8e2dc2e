package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"catena/cmd/internal/admin/redundancy"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// This file tracks the masters' long-running work by polling the status.

const (
	// SilentLimit is how long a wait lasts without a status from a leader. It covers elections and a restart of the server.
	SilentLimit = 2 * time.Minute
	// Work counts as blocked after stuckLimit without progress, or after idleLimit if there is nothing to copy.
	idleLimit  = time.Minute
	stuckLimit = 5 * time.Minute
	// explainAfter is how long nothing may be copied before the progress line shows what the work waits for.
	explainAfter = 10 * time.Second
)

// MarkingUnknown is what a wait lacks while adminapi.Coding.IsMarkingUnknown is set.
const MarkingUnknown = "the server cannot tell yet whether files are being converted"

// Goal evaluates a status. An error means that the goal is no longer reachable.
type Goal func(adminapi.Status) (Outcome, error)

// Outcome is the state of the work towards a goal.
type Outcome struct {
	// Pending describes the remaining work. It is empty once the goal is reached.
	Pending string
	// Result holds the lines to print once the goal is reached.
	Result string
}

var (
	errPaused      = errors.New("the moves are stopped, so the work cannot finish; `catena plan resume` continues them")
	errInterrupted = errors.New("stopped waiting, but the cluster continues the work: `catena plan wait` follows it again, and `catena plan stop` stops it")
)

// Await shows the progress until a goal is reached, prints the result, and returns the last status.
func (f *AdminFlags) Await(ctx context.Context, out *Output, g Goal) (adminapi.Status, error) {
	if _, err := f.Client(); err != nil {
		return adminapi.Status{}, err
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	w := Waiter{Goal: g, Progress: NewProgress(f.Env), Status: func(ctx context.Context) (st adminapi.Status, err error) {
		err = f.Call(ctx, func(ctx context.Context, cl adminapi.Client) (err error) {
			st, err = adminapi.OpStatus.Call(ctx, cl, nil)
			return err
		})
		return st, err
	}}
	if err := w.Run(ctx); err != nil {
		return w.last, err
	}
	return w.last, out.Text(w.Outcome.Result)
}

// Waiter polls the status until a goal is reached.
type Waiter struct {
	Goal     Goal
	Status   func(context.Context) (adminapi.Status, error)
	Progress *Progress

	// last is the latest status from a leader, and heardAt is when it arrived. outcome is the goal's result for it.
	last    adminapi.Status
	Outcome Outcome
	heardAt time.Time
	// advancedAt is when the work last made progress.
	advancedAt time.Time
	// copiedAt is when WorkLeft last changed.
	copiedAt time.Time
	// mostWork is the largest WorkLeft so far. It is the total of the progress bar.
	mostWork int64
	// damage is the last note about damaged files.
	damage string
}

// Run returns nil once the goal is reached. If the deadline of ctx passes first, the error describes the remaining work.
func (w *Waiter) Run(ctx context.Context) error {
	defer w.Progress.Clear()
	w.heardAt, w.advancedAt, w.copiedAt = time.Now(), time.Now(), time.Now()
	for {
		st, err := w.Status(ctx)
		if err == nil && (st.Leader == "" || !status.KnowsChains(st)) {
			err = adminapi.ErrUnavailable
		}
		done := false
		switch {
		case ctx.Err() != nil:
			return w.endedEarly(ctx)
		case err != nil:
			err = w.noteSilence(err)
		default:
			done, err = w.noteStatus(st)
		}
		if done || err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return w.endedEarly(ctx)
		case <-time.After(adminapi.PollEvery):
		}
	}
}

func (w *Waiter) endedEarly(ctx context.Context) error {
	switch {
	case !errors.Is(ctx.Err(), context.DeadlineExceeded):
		return errInterrupted
	case w.Outcome.Pending == "":
		return errors.New("the time to wait is over, and the server has not responded")
	}
	return fmt.Errorf("the time to wait is over, and %s; the work continues", w.Outcome.Pending)
}

// noteSilence returns an error if the wait should end because of a failed request.
func (w *Waiter) noteSilence(err error) error {
	// A server that has never responded is most likely at another address, or has other keys.
	if w.last.Leader == "" && !errors.Is(err, adminapi.ErrUnavailable) || errors.Is(err, adminapi.ErrRemoved) {
		return err
	}
	if time.Since(w.heardAt) >= SilentLimit {
		return SilenceError(err, "catena plan wait")
	}
	w.advancedAt = time.Now()
	w.Progress.Show("retrying: " + err.Error())
	return nil
}

// SilenceError ends a wait after SilentLimit. command resumes the wait.
func SilenceError(err error, command string) error {
	return fmt.Errorf("no status for %.0f minutes: %w\nThe work may continue; run `%s` again, if necessary on another node", SilentLimit.Minutes(), err, command)
}

// noteStatus shows the progress in a status, and reports whether the goal is reached.
func (w *Waiter) noteStatus(st adminapi.Status) (done bool, err error) {
	out, err := w.Goal(st)
	if out.Pending != w.Outcome.Pending || WorkLeft(st) < WorkLeft(w.last) || awaitedStore(st) != nil {
		w.advancedAt = time.Now()
	}
	if WorkLeft(st) != WorkLeft(w.last) {
		w.copiedAt = time.Now()
	}
	w.last, w.Outcome, w.heardAt = st, out, time.Now()
	if err != nil || out.Pending == "" {
		return err == nil, err
	}
	if err := w.checkBlocked(); err != nil {
		return false, err
	}
	w.show()
	return false, nil
}

// checkBlocked returns an error if the work cannot finish without the operator.
func (w *Waiter) checkBlocked() error {
	st, limit := w.last, idleLimit
	isLeaving := func(s adminapi.Store) bool { return s.Intent == adminapi.ActionRemove && !s.Removed }
	if st.Paused && st.Below == 0 && (status.MovesLeft(st) > 0 || slices.ContainsFunc(st.Stores, isLeaving)) {
		return errPaused
	}
	isDeleting := slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return s.Deleting })
	if status.MovesLeft(st) > 0 || isDeleting || slices.ContainsFunc(st.Trouble, func(c adminapi.Chain) bool { return len(c.Syncing) > 0 }) {
		limit = stuckLimit
	}
	if time.Since(w.advancedAt) < limit {
		return nil
	}
	if st.Layout != nil && st.Layout.Present.Obstacle != nil {
		o := st.Layout.Present.Obstacle
		return fmt.Errorf("the work is blocked: %s. %s %s", w.Outcome.Pending, o.Cause, o.Remedy)
	}
	if c := st.Coding; c != nil && (c.Leaving != nil || c.MarkingBuckets > 0) { // a conversion waits hours for old chunks and uploads
		return nil
	}
	text := fmt.Sprintf("the work is blocked: %s, and nothing has changed for %s", w.Outcome.Pending, phrase.CountOf(int(limit.Minutes()), "minute"))
	if damage := status.DamageWait(st); damage != "" {
		text += "\n  " + damage
	}
	for _, note := range waitReasons(st) {
		text += "\n  " + note
	}
	return errors.New(text + "\nThe masters keep trying. `catena plan` and `catena status --verbose` say what they lack")
}

// waitReasons returns the masters' notes, and what the first chain with a problem waits for.
func waitReasons(st adminapi.Status) []string {
	reasons := slices.Concat(status.MoveWaits(st), st.PlanNotes)
	if len(st.Trouble) > 0 {
		reasons = append(reasons, fmt.Sprintf("chain %d: %s", st.Trouble[0].ID, st.Trouble[0].Next))
	}
	return reasons
}

// awaitedStore returns an absent store whose copies the masters will replace at a known time, or nil.
func awaitedStore(st adminapi.Status) *adminapi.Store {
	if i := slices.IndexFunc(st.Stores, func(s adminapi.Store) bool { return !s.WaitedUntil.IsZero() && s.Intent == "" }); i >= 0 {
		return &st.Stores[i]
	}
	return nil
}

func (w *Waiter) show() {
	st, text := w.last, w.Outcome.Pending
	if damage := status.DamageWait(st); damage != "" && damage != w.damage {
		w.damage = damage
		w.Progress.Note(damage)
	}
	if s := awaitedStore(st); s != nil {
		text += fmt.Sprintf("; the masters wait for disk %s until %s", status.DiskArgument(st, *s), s.WaitedUntil.Format(time.RFC3339))
	}
	left := WorkLeft(st)
	if time.Since(w.copiedAt) >= explainAfter || redundancy.Basis(status.CopiesIn(st).Basis) == redundancy.Stalled {
		w.Progress.Show(strings.Join(append([]string{"waiting: " + text}, waitReasons(st)...), "; "))
		return
	}
	if left == 0 {
		w.Progress.Show(text)
		return
	}
	eta := "stalled"
	if st.CopySeconds > 0 {
		eta = "about " + phrase.AboutTime(st.CopySeconds)
	}
	eta = cmp.Or(status.WhyNoEstimate(st), eta)
	amount := phrase.FormatSize(st.Copies.BytesLeft)
	if st.Copies.BytesLeft == 0 {
		amount = phrase.CountOf(st.Copies.Repairs+st.Copies.Moves, "move")
	}
	w.mostWork = max(w.mostWork, left)
	w.Progress.ShowBar(1-float64(left)/float64(w.mostWork), fmt.Sprintf("%s left, %s; %s", amount, eta, text))
}

// WorkLeft returns the bytes left in the copies that are not stopped. It adds a fixed amount for each copy, so
// that empty chains also advance the bar.
func WorkLeft(st adminapi.Status) int64 {
	const perCopy = 1 << 20
	c := status.CopiesIn(st)
	return c.BytesLeft + perCopy*int64(c.Repairs+c.Moves)
}
