package replicate

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/chain/tablet"
	"catena/chain/transport/retry"
	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/local"
	"catena/cmd/internal/replicate/remote"
)

// This file compares the listing of a bucket with that of its target, to find the differences that no change row covers.
//
// A comparison copies nothing itself. It queues each key that differs by adding a change row for it, and the copiers of all
// gateways then send those keys. It runs in steps, and saves its place in the shared progress after each, so another gateway can
// continue it.
//
// A routine comparison expects no difference. If it finds one, it becomes a resync: until it ends, the copy does not count as
// complete, and lifecycle rules expire nothing.

const (
	// A step ends after maxStepKeys keys, or after maxStepDifferences keys that need work.
	maxStepKeys, maxStepDifferences = 10_000, 2_000
	// maxBacklog is the number of pending rows above which a comparison waits, so that new writes never wait behind a whole first
	// copy.
	maxBacklog = 4_000
	// parallelChecks is the number of keys that are inspected at the target at once.
	parallelChecks = 16
	// idleRatio makes a routine comparison pause after each step, for this multiple of the time that the step took.
	idleRatio = 4
	// clockSlack is the largest difference between the clocks of a gateway and a tablet that the report allows for.
	clockSlack = 2 * time.Second
)

// errComparisonChanged means that another gateway has advanced the comparison, or that a new resync has replaced it.
var errComparisonChanged = errors.New("the comparison has been taken over")

// mergeListings lists both sides after a key, and returns the versions of each key.
func (c *copier) mergeListings(ctx context.Context, after string, s remote.Depth) iter.Seq2[plan.Pair, error] {
	prefix := c.Rules.Prefix()
	return plan.Merge(c.source.List(ctx, prefix, after), c.listCopies(ctx, after, s))
}

// listCopies lists the target without its writer records, which are no copies. See writerrecord.go.
func (c *copier) listCopies(ctx context.Context, after string, s remote.Depth) plan.Listing {
	all := c.remote.List(ctx, c.Rules.Prefix(), after, s)
	if c.Target.IsCatena {
		return all
	}
	return plan.WithoutWriterRecords(all)
}

func isEmpty(l plan.Listing) (bool, error) {
	for _, err := range l {
		return false, err
	}
	return true, nil
}

// keyDiff is the result of comparing one key.
type keyDiff struct {
	// difference describes how the sides differ, or is empty if they agree.
	difference string
	state      keyState
}

// isUnexplained reports whether the key differs although it has no change row. The target has then lost or changed it.
func (f keyDiff) isUnexplained() bool { return f.difference != "" && f.state == keyIdle }

// inspector asks the target how a key differs from the given versions, like remote.Bucket.Inspect.
type inspector func(ctx context.Context, key string, versions []plan.Version) (difference string, err error)

// compareKey compares a key as it is now. A write makes the sides differ until it is copied, and its row may be gone by the time
// that this function looks for it. So a difference counts as unexplained only if it is seen twice while the key has no row.
func (c *copier) compareKey(ctx context.Context, feed tablet.FeedID, key string, inspect inspector) (f keyDiff, err error) {
	for range 2 {
		versions, err := c.versions(ctx, key)
		if err != nil {
			return f, err
		}
		f.difference, err = inspect(ctx, key, versions)
		if err == nil && f.difference == "" {
			return f, nil
		}
		state, reason, stateErr := c.service.keyStateOf(ctx, feed, key)
		switch {
		case stateErr != nil:
			return f, local.Error{Cause: stateErr}
		case state == keyFailed:
			return keyDiff{difference: reason, state: state}, nil
		case err != nil:
			return f, err
		case state == keyPending:
			return keyDiff{difference: f.difference, state: state}, nil
		}
	}
	return f, nil
}

// affectsOnlyKey reports whether work on other keys can go on after an error, because both this cluster and the target still work.
func (c *copier) affectsOnlyKey(ctx context.Context, err error) bool {
	_, isLocal := errors.AsType[local.Error](err)
	return !isLocal && ctx.Err() == nil && c.ensureTarget(ctx, checkTargetAfter) == nil
}

// compare starts or resumes a comparison, and runs it to its end. It stops early if this gateway may no longer run it.
func (c *copier) compare(ctx context.Context, feed tablet.FeedID) error {
	s := c.service
	if c.Revision > 1 { // wait until all gateways have the new rules: one with the old rules removes rows without copying their keys
		if err := retry.Sleep(ctx, time.Until(c.started.Add(staleAfter))); err != nil {
			return err
		}
	}
	p, err := c.beginComparison(ctx, feed)
	wasResync := p.ResyncReason != ""
	for err == nil && p.Running != nil && c.isActive() && s.isCoordinator(c.BucketID) {
		c.trackEmptyTarget(&p)
		w := &comparisonStep{copier: c, feed: feed, from: p, result: *p.Running}
		began := time.Now()
		p, err = w.run(ctx)
		wasResync = wasResync || w.hasFoundLoss
		if err != nil || p.Running == nil {
			break
		}
		if len(w.toQueue) > 0 {
			err = c.awaitShortBacklog(ctx, p.QueuedAt)
		} else if !p.Running.IsUrgent && p.ResyncReason == "" {
			err = retry.Sleep(ctx, idleRatio*time.Since(began))
		}
	}
	if errors.Is(err, errComparisonChanged) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("compare both sides: %w", err)
	}
	c.trackEmptyTarget(&p)
	if wasResync && p.ResyncReason == "" { // all that the target lacks has a row now, so lifecycle rules may expire objects again
		return s.subscribe(ctx, c.source, c.ID)
	}
	return nil
}

// beginComparison records a new comparison unless one is running, and returns the progress. It first makes sure that all tablets
// write change rows for the feed, so that each write is either in the listing or has a row.
func (c *copier) beginComparison(ctx context.Context, feed tablet.FeedID) (progress, error) {
	if current, err := c.feed(ctx); err != nil || current != feed {
		return progress{}, errors.Join(err, errComparisonChanged)
	}
	wasEmpty, err := isEmpty(c.listCopies(ctx, "", remote.Depth{}))
	if err != nil {
		return progress{}, err
	}
	return c.service.changeProgress(ctx, c.ID, func(p *progress) error {
		if p.Subscriber != feed.Subscriber || p.Revision != c.Revision {
			return errComparisonChanged
		}
		if p.Running == nil {
			started := adminapi.Comparison{Started: time.Now().UTC()}
			p.Running = &comparison{Comparison: started, Request: p.Requests, IsDeep: p.WantsDeep, IsUrgent: p.isRequested(), WasEmpty: wasEmpty}
			p.WantsDeep = false
		}
		return nil
	})
}

// awaitShortBacklog returns once few rows are pending, or all keys that were queued by queuedAt have been copied.
func (c *copier) awaitShortBacklog(ctx context.Context, queuedAt time.Time) error {
	for pause := 50 * time.Millisecond; ; pause = retry.Backoff(pause, 0, c.service.cfg.CheckEvery/10) {
		b, err := c.backlog(ctx)
		if err != nil || b == nil || b.Rows < maxBacklog || time.UnixMilli(b.Oldest).After(queuedAt) {
			return err
		}
		if err := retry.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// comparisonStep compares one range of keys. Repeating it does no harm.
type comparisonStep struct {
	*copier
	feed tablet.FeedID
	// from is the progress before the step, and result the state of the comparison after it.
	from   progress
	result comparison
	// toInspect has the keys whose listings differ or prove nothing. toPrune has the versions that only a standby has.
	toInspect []string
	toPrune   []remote.Task

	// mu guards toQueue, hasFoundLoss and result while keys are inspected.
	mu           sync.Mutex
	toQueue      []string
	hasFoundLoss bool
}

// run compares the next keys, queues those that differ, and saves its place. It returns the new progress.
func (w *comparisonStep) run(ctx context.Context) (progress, error) {
	isLast, err := w.scan(ctx)
	if err != nil {
		return progress{}, err
	}
	if err := w.inspectAndPrune(ctx); err != nil {
		return progress{}, err
	}
	if w.hasFoundLoss && w.from.ResyncReason == "" {
		if err := w.requireResync(ctx); err != nil {
			return progress{}, err
		}
	}
	if err := w.service.cfg.Backend.MarkChanged(ctx, w.feed, w.toQueue); err != nil {
		return progress{}, err
	}
	return w.change(ctx, func(p *progress) {
		p.Running = new(w.result)
		if len(w.toQueue) > 0 {
			p.QueuedAt = time.Now().UTC()
		}
		if isLast {
			p.finish(time.Now().UTC())
		}
	})
}

// change changes the progress if the comparison is still where the step began.
func (w *comparisonStep) change(ctx context.Context, change func(*progress)) (progress, error) {
	from := w.from.Running
	return w.service.changeProgress(ctx, w.ID, func(p *progress) error {
		if p.Running == nil || !p.Running.Started.Equal(from.Started) || p.Running.After != from.After {
			return errComparisonChanged
		}
		change(p)
		return nil
	})
}

// requireResync turns the running comparison into a resync, because it has found a loss. The keys before this step were equal, so
// it need not start again.
func (w *comparisonStep) requireResync(ctx context.Context) error {
	_, err := w.change(ctx, func(p *progress) {
		p.ResyncReason, p.ResyncRequest = resyncLost, max(p.ResyncRequest, p.Running.Request)
	})
	if err != nil {
		return err
	}
	return w.announceResync(ctx)
}

// scan reads the listings up to the end of the step, and reports whether they have ended.
func (w *comparisonStep) scan(ctx context.Context) (isLast bool, err error) {
	select {
	case w.server.comparing <- struct{}{}:
		defer func() { <-w.server.comparing }()
	case <-ctx.Done():
		return false, context.Cause(ctx)
	}
	depth := remote.Depth{IsDeep: w.result.IsDeep}
	if last := w.from.Last; last != nil {
		depth.CheckedUpTo = last.Started
	}
	keys := 0
	for pair, err := range w.mergeListings(ctx, w.result.After, depth) {
		if err != nil {
			return false, err
		}
		if keys == maxStepKeys || len(w.toQueue)+len(w.toInspect)+len(w.toPrune) >= maxStepDifferences {
			return false, nil
		}
		keys++
		w.result.After = pair.Key
		if w.Rules.Covers(pair.Key) {
			w.add(pair, depth)
		}
	}
	return true, nil
}

// add counts a key, and decides what it needs. It also tracks the oldest object, whose key becomes comparison.Sample.
func (w *comparisonStep) add(pair plan.Pair, depth remote.Depth) {
	w.result.Keys++
	if w.prunes() {
		if ids := w.extraVersionIDs(pair); len(ids) > 0 {
			w.toPrune = append(w.toPrune, remote.Task{Key: pair.Key, Removed: ids})
		}
	}
	if len(pair.Source) == 0 {
		w.result.OnlyThere++
		return
	}
	if copies := w.remote.CopiedVersions(pair.Source); len(copies) > 0 && (w.result.Sample == "" || copies[0].Modified.Before(w.result.SampleDate)) {
		w.result.Sample, w.result.SampleDate = pair.Key, copies[0].Modified
	}
	switch {
	case !w.remote.MayDiffer(pair, depth):
	case len(pair.Target) == 0 && w.from.ResyncReason != "": // a resync expects missing keys, so it queues them unchecked
		w.toQueue = append(w.toQueue, pair.Key)
		w.result.Differences++
	default:
		w.toInspect = append(w.toInspect, pair.Key)
	}
}

// prunes reports whether the step removes the versions that only the target has. Only a resync does, since deletions may have gone
// unrecorded before it.
func (w *comparisonStep) prunes() bool {
	return w.Prune && w.from.ResyncReason != ""
}

// extraVersionIDs returns the ids of the versions that only a Catena has. A foreign target has ids of its own, so it yields none.
func (c *copier) extraVersionIDs(pair plan.Pair) (ids []string) {
	if !c.Target.IsCatena {
		return nil
	}
	for _, v := range plan.NewHistory(pair).Unlisted() {
		ids = append(ids, v.ID)
	}
	return ids
}

// inspectAndPrune asks the target about the keys in toInspect, adds those that differ to toQueue, and removes the versions in
// toPrune.
func (w *comparisonStep) inspectAndPrune(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelChecks)
	for _, key := range w.toInspect {
		g.Go(func() error {
			f, err := w.compareKey(ctx, w.feed, key, w.remote.Inspect)
			if err != nil && !w.affectsOnlyKey(ctx, err) {
				return err
			}
			// A key with a pending row is not queued. But that row may have been copied before the target lost the key, so check again.
			if f.difference != "" && f.state == keyPending && w.from.ResyncReason != "" && w.hasRoomForPrecaution() {
				w.addRecheck(remote.Task{Key: key}, w.rulesVersion, w.service.cfg.CheckEvery/5)
			}
			w.mu.Lock()
			defer w.mu.Unlock()
			if err != nil || f.isUnexplained() { // a key that cannot be checked is queued too, so that the copier reports it
				w.toQueue = append(w.toQueue, key)
			}
			if err == nil && f.isUnexplained() {
				w.hasFoundLoss = true
				w.result.Differences++
			}
			return nil
		})
	}
	for _, t := range w.toPrune {
		g.Go(func() error {
			err := w.sync(ctx, t, trigger{})
			if isPermanent(err) || errors.Is(err, local.ErrGone) { // a locked version stays, and a new deletion has its own row
				return nil
			}
			return err
		})
	}
	return g.Wait()
}
