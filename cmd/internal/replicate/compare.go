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

const (
	// A window ends after windowKeys keys, or after windowMarks that need work. Its position is then saved.
	windowKeys, windowMarks = 10_000, 2_000
	// maxMarked is the backlog above which a comparison waits. New writes then never wait behind a whole first copy.
	maxMarked = 4_000
	// parallelChecks is the number of keys that are asked for at once.
	parallelChecks = 16
	// idleRatio is how much longer than it has worked a routine comparison rests.
	idleRatio = 4
	// clockSlack is the largest difference between the clocks of a gateway and a tablet that the report allows for.
	clockSlack = 2 * time.Second
)

// errComparisonChanged means that another gateway or a new gap has changed the comparison.
var errComparisonChanged = errors.New("the comparison has been taken over")

// pairs merges the listings of both sides after a key. plan.Pair.Here has the versions at the target.
func (c *copier) pairs(ctx context.Context, after string, s remote.Depth) iter.Seq2[plan.Pair, error] {
	prefix := c.Rules.Prefix()
	return plan.Merge(c.source.List(ctx, prefix, after), c.listCopies(ctx, after, s))
}

// listCopies lists the target without the records of writers.
func (c *copier) listCopies(ctx context.Context, after string, s remote.Depth) plan.Listing {
	all := c.store.List(ctx, c.Rules.Prefix(), after, s)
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

// finding is the result of examining a key.
type finding struct {
	// difference is empty if both sides agree.
	difference string
	state      keyState
}

// isLoss reports whether the key differs, and no change row accounts for that.
func (f finding) isLoss() bool { return f.difference != "" && f.state == keySettled }

// inspector is like remote.Store.Inspect.
type inspector func(ctx context.Context, key string, versions []plan.Version) (difference string, err error)

// examine compares a key as it is now. A write makes the sides differ for a moment, so a difference must be seen twice without a row.
func (c *copier) examine(ctx context.Context, feed tablet.FeedID, key string, inspect inspector) (f finding, err error) {
	for range 2 {
		versions, err := c.versions(ctx, key)
		if err != nil {
			return f, err
		}
		f.difference, err = inspect(ctx, key, versions)
		if err == nil && f.difference == "" {
			return f, nil
		}
		state, reason, stateErr := c.service.stateOf(ctx, feed, key)
		switch {
		case stateErr != nil:
			return f, local.Error{Cause: stateErr}
		case state == keyFailed:
			return finding{difference: reason, state: state}, nil
		case err != nil:
			return f, err
		case state == keyPending:
			return finding{difference: f.difference, state: state}, nil
		}
	}
	return f, nil
}

// concernsKey reports whether a failure to examine a key leaves hope for the others.
func (c *copier) concernsKey(ctx context.Context, err error) bool {
	_, isLocal := errors.AsType[local.Error](err)
	return !isLocal && ctx.Err() == nil && c.prepare(ctx, checkTargetAfter) == nil
}

// compare starts or resumes a comparison, and marks the keys that differ.
func (c *copier) compare(ctx context.Context, feed tablet.FeedID) error {
	s := c.service
	if c.Revision > 1 { // a gateway with older rules may still drop rows, which would count as pending
		if err := retry.Sleep(ctx, time.Until(c.started.Add(staleAfter))); err != nil {
			return err
		}
	}
	p, err := c.beginPass(ctx, feed)
	hadGap := p.Gap != ""
	for err == nil && p.Pass != nil && c.isActive() && s.isInCharge(c.BucketID) {
		c.observe(&p)
		w := &window{copier: c, feed: feed, from: p, pass: *p.Pass}
		began := time.Now()
		p, err = w.run(ctx)
		hadGap = hadGap || w.hasLoss
		if err != nil || p.Pass == nil {
			break
		}
		if len(w.marks) > 0 {
			err = c.awaitRoom(ctx, p.MarkedAt)
		} else if !p.Pass.IsUrgent && p.Gap == "" {
			err = retry.Sleep(ctx, idleRatio*time.Since(began))
		}
	}
	if errors.Is(err, errComparisonChanged) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("compare both sides: %w", err)
	}
	c.observe(&p)
	if hadGap && p.Gap == "" { // all that is missing has a row now, so expiry can go on
		return s.subscribe(ctx, c.source, c.ID)
	}
	return nil
}

// beginPass returns the progress with a comparison. All later writes are recorded by then.
func (c *copier) beginPass(ctx context.Context, feed tablet.FeedID) (progress, error) {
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
		if p.Pass == nil {
			started := adminapi.Comparison{Started: time.Now().UTC()}
			p.Pass = &pass{Comparison: started, Request: p.Requests, IsDeep: p.WantsDeep, IsUrgent: p.isRequested(), WasEmpty: wasEmpty}
			p.WantsDeep = false
		}
		return nil
	})
}

// awaitRoom returns once the backlog is short, or has only rows that came after the last marks.
func (c *copier) awaitRoom(ctx context.Context, markedAt time.Time) error {
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, c.service.cfg.CheckEvery/10) {
		b, err := c.backlog(ctx)
		if err != nil || b == nil || b.Rows < maxMarked || time.UnixMilli(b.Oldest).After(markedAt) {
			return err
		}
		if err := retry.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// window is one step of a comparison. It can be repeated.
type window struct {
	*copier
	feed tablet.FeedID
	// from is the progress before it, and pass the comparison after it.
	from progress
	pass pass
	// suspects need a closer look, and surplus has versions to prune.
	suspects []string
	surplus  []remote.Task

	marking sync.Mutex
	marks   []string
	hasLoss bool
}

func (w *window) run(ctx context.Context) (progress, error) {
	isLast, err := w.scan(ctx)
	if err != nil {
		return progress{}, err
	}
	if err := w.examineAll(ctx); err != nil {
		return progress{}, err
	}
	if w.hasLoss && w.from.Gap == "" {
		if err := w.openGap(ctx); err != nil {
			return progress{}, err
		}
	}
	if err := w.service.cfg.Backend.MarkChanged(ctx, w.feed, w.marks); err != nil {
		return progress{}, err
	}
	return w.change(ctx, func(p *progress) {
		p.Pass = new(w.pass)
		if len(w.marks) > 0 {
			p.MarkedAt = time.Now().UTC()
		}
		if isLast {
			p.finish(time.Now().UTC())
		}
	})
}

// change changes the progress if the comparison is still where the window began.
func (w *window) change(ctx context.Context, change func(*progress)) (progress, error) {
	from := w.from.Pass
	return w.service.changeProgress(ctx, w.ID, func(p *progress) error {
		if p.Pass == nil || !p.Pass.Started.Equal(from.Started) || p.Pass.After != from.After {
			return errComparisonChanged
		}
		change(p)
		return nil
	})
}

// openGap records that the copy is not complete. The rest of this comparison closes the gap.
func (w *window) openGap(ctx context.Context) error {
	_, err := w.change(ctx, func(p *progress) {
		p.Gap, p.GapRequest = gapLost, max(p.GapRequest, p.Pass.Request)
	})
	if err != nil {
		return err
	}
	return w.reportLoss(ctx)
}

// scan reads the listings, and reports whether they have ended.
func (w *window) scan(ctx context.Context) (isLast bool, err error) {
	select {
	case w.link.comparing <- struct{}{}:
		defer func() { <-w.link.comparing }()
	case <-ctx.Done():
		return false, context.Cause(ctx)
	}
	depth := remote.Depth{IsDeep: w.pass.IsDeep}
	if last := w.from.Last; last != nil {
		depth.CheckedUpTo = last.Started
	}
	keys := 0
	for pair, err := range w.pairs(ctx, w.pass.After, depth) {
		if err != nil {
			return false, err
		}
		if keys == windowKeys || len(w.marks)+len(w.suspects)+len(w.surplus) >= windowMarks {
			return false, nil
		}
		keys++
		w.pass.After = pair.Key
		if w.Rules.Covers(pair.Key) {
			w.add(pair, depth)
		}
	}
	return true, nil
}

func (w *window) add(pair plan.Pair, depth remote.Depth) {
	w.pass.Keys++
	if w.prunes() {
		if ids := w.surplusOf(pair); len(ids) > 0 {
			w.surplus = append(w.surplus, remote.Task{Key: pair.Key, Removed: ids})
		}
	}
	if len(pair.Source) == 0 {
		w.pass.OnlyThere++
		return
	}
	if copies := w.store.Copies(pair.Source); len(copies) > 0 && (w.pass.Sample == "" || copies[0].Modified.Before(w.pass.SampleDate)) {
		w.pass.Sample, w.pass.SampleDate = pair.Key, copies[0].Modified
	}
	switch {
	case !w.store.Screen(pair, depth):
	case len(pair.Here) == 0 && w.from.Gap != "": // the copy counts as incomplete anyway, so a needless mark does no harm
		w.marks = append(w.marks, pair.Key)
		w.pass.Differences++
	default:
		w.suspects = append(w.suspects, pair.Key)
	}
}

// prunes reports whether the versions that only the target has count as deleted.
func (w *window) prunes() bool {
	return w.Prune && w.from.Gap != ""
}

// surplusOf returns the ids that only the target has. Those of another store mean nothing.
func (c *copier) surplusOf(pair plan.Pair) (ids []string) {
	if !c.Target.IsCatena {
		return nil
	}
	for _, v := range plan.NewHistory(pair).Unlisted() {
		ids = append(ids, v.ID)
	}
	return ids
}

func (w *window) examineAll(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelChecks)
	for _, key := range w.suspects {
		g.Go(func() error {
			f, err := w.examine(ctx, w.feed, key, w.store.Inspect)
			if err != nil && !w.concernsKey(ctx, err) {
				return err
			}
			// A pending row may have been handled before the target lost the key, and merely await its removal. It also prevents a mark.
			if f.difference != "" && f.state == keyPending && w.from.Gap != "" && w.hasRoomForPrecaution() {
				w.addRecheck(remote.Task{Key: key}, w.service.cfg.CheckEvery/5)
			}
			w.marking.Lock()
			defer w.marking.Unlock()
			if err != nil || f.isLoss() { // the copier reports a key that cannot be checked
				w.marks = append(w.marks, key)
			}
			if err == nil && f.isLoss() {
				w.hasLoss = true
				w.pass.Differences++
			}
			return nil
		})
	}
	for _, t := range w.surplus {
		g.Go(func() error {
			err := w.sync(ctx, t, cause{})
			if isLasting(err) || errors.Is(err, local.ErrGone) { // what the target has locked stays, and a deletion has its own row
				return nil
			}
			return err
		})
	}
	return g.Wait()
}
