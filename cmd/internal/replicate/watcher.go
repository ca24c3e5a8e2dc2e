package replicate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/chain/tablet"
	"catena/chain/transport/retry"
	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/local"
	"catena/cmd/internal/replicate/remote"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// What has failed is tried again with a backoff between these multiples of Config.CheckEvery. At another store, it grows to Schedule.Check.
const firstResend, maxResend = 3, 90

// watcher does the background work of a copier. On each gateway it checks keys again after late writes, and shares what the gateway knows. On the one
// in charge it also checks the target, and starts comparisons.
type watcher struct {
	*copier
	checkedAt, sharedAt time.Time
	// askedAt is when a check has last included the target, and sharedCheck the last progress.CheckedAt from this gateway.
	askedAt, sharedCheck time.Time
	// shared is the trouble that this gateway has last written.
	shared *trouble
	// resentAt and resendPause are the backoff of the rows that are set aside.
	resentAt    time.Time
	resendPause time.Duration

	helpers                                 sync.WaitGroup
	isComparing, isRechecking, isTakingOver atomic.Bool
}

func (w *watcher) run(ctx context.Context) {
	defer w.helpers.Wait()
	every := w.service.cfg.CheckEvery
	w.sharedAt = time.Now()
	repeat(ctx, every/10, func(ctx context.Context) {
		if !w.isActive() {
			w.askedAt = time.Time{} // another site may use the target meanwhile
			return
		}
		w.followBatch(ctx)
		if len(w.dueRechecks(time.Now())) > 0 {
			w.startOnce(&w.isRechecking, func() { w.recheckKeys(ctx) })
		}
		isBack := false
		w.with(func() { isBack = w.wantsComparison && w.checked.Load().err == nil })
		isDue := time.Since(w.checkedAt) >= every || isBack && time.Since(w.checkedAt) >= every/5
		if isDue && w.service.isInCharge(w.BucketID) {
			w.checkedAt = time.Now()
			err := w.check(ctx)
			if err != nil && !errors.Is(err, errNotAdmitted) && ctx.Err() == nil && w.checked.Load().err == nil {
				w.setTrouble(comparisonTrouble, "", err)
			}
		}
		if time.Since(w.sharedAt) >= every || (w.trouble() == nil) != (w.shared == nil) {
			w.share(ctx)
		}
	})
}

// followBatch advances the position once a batch has ended, and takes the target over if that is needed. It also reads the record
// during long uploads, which a hold ends.
func (w *watcher) followBatch(ctx context.Context) {
	at := w.batch.closesAt.Load()
	hasEnded := at != nil && time.Now().After(*at) && w.batch.closesAt.CompareAndSwap(at, nil)
	if hasEnded || w.isBusy() && time.Since(time.UnixMilli(w.batch.readAt.Load())) >= 2*w.service.cfg.CheckEvery {
		_ = w.checkWriter(ctx, false) // a failure is recorded as trouble, which makes the next check repeat this
	}
	if !w.batch.needsTakeOver.Load() {
		return
	}
	w.startOnce(&w.isTakingOver, func() {
		err := w.takeOver(ctx)
		if err == nil || errors.Is(err, errHeld) || errors.Is(err, remote.ErrRecordChanged) {
			w.with(func() { w.wantsComparison = true })
			w.batch.needsTakeOver.Store(false)
		} else if ctx.Err() == nil {
			w.setTrouble(comparisonTrouble, "", fmt.Errorf("check the target for newer objects: %w", err))
			_ = retry.Sleep(ctx, w.service.cfg.CheckEvery) // the caller stops with ctx
		}
	})
}

// startOnce starts a helper unless the same one runs.
func (w *watcher) startOnce(isRunning *atomic.Bool, work func()) {
	if isRunning.CompareAndSwap(false, true) {
		w.helpers.Go(func() {
			defer isRunning.Store(false)
			work()
		})
	}
}

// recheckKeys syncs the keys for which a late write may have landed. The versions of such a write count as deleted if they are
// gone here, since this gateway has seen them exist.
func (w *watcher) recheckKeys(ctx context.Context) {
	var g errgroup.Group
	g.SetLimit(parallelChecks)
	now := time.Now()
	for _, t := range w.dueRechecks(now) {
		g.Go(func() error {
			isReady := w.isSettled(ctx, t.Key) && w.prepare(ctx, 2*w.service.cfg.CheckEvery) == nil // a failed key must cost no request
			if !isReady || errors.Is(w.sync(ctx, t, cause{}), errNotAdmitted) {                     // other failures schedule a check themselves
				w.addRecheck(t, 3*w.service.cfg.CheckEvery)
			}
			w.finishRecheck(t.Key, now)
			return nil
		})
	}
	_ = g.Wait() // no task fails
}

// isSettled reports whether a key is known to have no change row, so that the pump leaves it alone.
func (w *watcher) isSettled(ctx context.Context, key string) bool {
	feed, err := w.feed(ctx)
	if err != nil {
		return errors.Is(err, local.ErrGone)
	}
	state, _, err := w.service.stateOf(ctx, feed, key)
	return err == nil && state == keySettled
}

// feed returns the replication's feed, once all tablets record for it.
func (c *copier) feed(ctx context.Context) (tablet.FeedID, error) {
	feeds, err := c.service.cfg.Backend.Subscribers(ctx, c.Bucket)
	if err != nil {
		return tablet.FeedID{}, local.Error{Cause: err}
	}
	for _, f := range feeds {
		if f.Bucket == c.BucketID && f.Subscriber.IsReplica && f.Subscriber.Name == c.ID {
			return f.ID(), nil
		}
	}
	return tablet.FeedID{}, local.Error{Cause: local.ErrGone}
}

// backlog returns nil if the replication has no subscriber, or the bucket is gone.
func (c *copier) backlog(ctx context.Context) (*cluster.FeedBacklog, error) {
	backlogs, err := c.service.cfg.Backend.Backlogs(ctx, c.Bucket)
	if objects.KindOf(err) == objects.KindNoSuchBucket {
		return nil, nil
	}
	return backlogOf(backlogs, c.BucketID, c.ID), err
}

// check brings the subscriber and the progress up to date, checks the target, and starts a comparison if one is due.
func (w *watcher) check(parent context.Context) error {
	s := w.service
	ctx, cancel := context.WithTimeout(parent, 3*s.timeout())
	defer cancel()
	b, err := w.backlog(ctx)
	if err != nil {
		return err
	}
	if b == nil {
		return s.subscribe(ctx, w.source, w.ID)
	}
	p, err := w.noteGaps(ctx, b)
	if err != nil {
		return err
	}
	if w.isTargetDue(&p, b) {
		if p, err = w.checkTarget(ctx, b, p); err != nil {
			return err
		}
	}
	if err := w.resend(ctx, b); err != nil {
		return err
	}
	if !w.isComparisonDue(&p, b) {
		w.setTrouble(comparisonTrouble, "", nil)
		return nil
	}
	w.startOnce(&w.isComparing, func() {
		if err := w.compare(parent, b.ID()); parent.Err() == nil {
			w.setTrouble(comparisonTrouble, "", err)
		}
	})
	return nil
}

// isTargetDue reports whether the target must be asked now. A write checks it by itself.
func (w *watcher) isTargetDue(p *progress, b *cluster.FeedBacklog) bool {
	wantsComparison := false
	w.with(func() { wantsComparison = w.wantsComparison })
	hasWork := wantsComparison || w.trouble() != nil || w.isComparisonDue(p, b) && !w.isComparing.Load()
	return hasWork || time.Since(w.askedAt) >= w.checkPause()
}

// checkTarget checks the bucket at the target, its writer, and its sample.
func (w *watcher) checkTarget(ctx context.Context, b *cluster.FeedBacklog, p progress) (progress, error) {
	if err := w.prepare(ctx, w.service.cfg.CheckEvery/2); err != nil {
		return p, err
	}
	p, err := w.recordHealth(ctx, p)
	if err != nil {
		return p, err
	}
	if err := w.checkWriter(ctx, false); err != nil {
		return p, fmt.Errorf("%w: %w", errNotAdmitted, err)
	}
	w.askedAt = time.Now()
	if err := w.markDamaged(ctx, b.ID()); err != nil {
		return p, err
	}
	return w.noteLosses(ctx, b, p)
}

// noteGaps records the gaps that follow from a new subscriber, new rules, or dropped changes. It needs no target.
func (w *watcher) noteGaps(ctx context.Context, b *cluster.FeedBacklog) (progress, error) {
	s := w.service
	p, err := s.readProgress(ctx, w.ID)
	if err != nil {
		return p, err
	}
	hasDrops := b.Dropped > b.Acknowledged
	if hasDrops || !p.Created.Equal(w.Created) || p.Subscriber != b.Subscriber.ID || p.Revision < w.Revision {
		p, err = s.changeProgress(ctx, w.ID, func(p *progress) error {
			p.adapt(&w.Replication, b.Subscriber.ID)
			if hasDrops {
				p.addGap(gapDropped, true)
			}
			return nil
		})
		if err != nil {
			return p, err
		}
	}
	wanted := subscriberFor(&w.Replication, p, b.Subscriber)
	if !tablet.SameSubscribers([]tablet.Subscriber{wanted}, []tablet.Subscriber{b.Subscriber}) {
		if err := s.subscribe(ctx, w.source, w.ID); err != nil {
			return p, err
		}
	}
	// Drops hold back expiry until they are acknowledged. From here on, the incomplete subscriber does.
	return p, s.cfg.Backend.AcknowledgeDrops(ctx, b)
}

// noteLosses requests a comparison after an outage, and records a gap if the target lacks the sample.
func (w *watcher) noteLosses(ctx context.Context, b *cluster.FeedBacklog, p progress) (progress, error) {
	wantsComparison, isLost := false, false
	w.with(func() { wantsComparison, w.wantsComparison = w.wantsComparison, false })
	if p.Gap == "" && p.Last != nil && p.Last.Sample != "" {
		f, err := w.examine(ctx, b.ID(), p.Last.Sample, w.inspectSample)
		isLost = err == nil && f.isLoss() // the comparison deals with a key that cannot be checked
	}
	if wantsComparison {
		w.resentAt, w.resendPause = time.Time{}, 0
	}
	isFirstAhead := p.Pass == nil && p.isRequested()
	if !isLost && (!wantsComparison || isFirstAhead) {
		return p, nil
	}
	p, err := w.service.changeProgress(ctx, w.ID, func(p *progress) error {
		p.Trouble = nil // it may be from before a restart, and a gateway that still has it writes it again
		if isLost {
			p.restart(gapLost, false)
		} else {
			p.Requests++
		}
		return nil
	})
	if err != nil {
		w.with(func() { w.wantsComparison = true })
		return p, err
	}
	if isLost {
		err = w.reportLoss(ctx)
	}
	return p, err
}

// inspectSample is an inspector for what a routine comparison finds too. Any other difference would request one comparison after another.
func (c *copier) inspectSample(ctx context.Context, key string, versions []plan.Version) (string, error) {
	if c.Target.IsCatena {
		return c.store.Inspect(ctx, key, versions)
	}
	for _, v := range c.store.Copies(versions) {
		if has, err := c.foreign.HasBytes(ctx, v); !has {
			return "it is missing or replaced at the target", err
		}
	}
	return "", nil
}

// recordLoss records a gap for a target that has gone back in time.
func (c *copier) recordLoss(ctx context.Context) error {
	_, err := c.service.changeProgress(ctx, c.ID, func(p *progress) error {
		p.restart(gapLost, false)
		return nil
	})
	if err != nil {
		return err
	}
	return c.reportLoss(ctx)
}

// reportLoss logs a gap that has been recorded, and holds back expiry.
func (c *copier) reportLoss(ctx context.Context) error {
	c.service.cfg.Logger.Warn("the target of a replication has lost or changed objects; copying them again", "bucket", c.Bucket, "target", c.Target.URL())
	return c.service.subscribe(ctx, c.source, c.ID)
}

// resend makes the rows that are set aside pending again, with backoff.
func (w *watcher) resend(ctx context.Context, b *cluster.FeedBacklog) error {
	every := w.service.cfg.CheckEvery
	if b.Aside == 0 && b.Rows == 0 {
		w.resentAt, w.resendPause = time.Now(), firstResend*every
	}
	if b.Aside == 0 || time.Since(w.resentAt) < w.resendPause {
		return nil
	}
	w.resentAt, w.resendPause = time.Now(), min(max(2*w.resendPause, firstResend*every), max(maxResend*every, w.checkPause()))
	_, err := w.service.cfg.Backend.EditAllChanges(ctx, b.ID(), tablet.EditResend)
	return err
}

func (w *watcher) isComparisonDue(p *progress, b *cluster.FeedBacklog) bool {
	if p.Pass != nil || p.Last == nil {
		return true
	}
	// If the failed keys alone fill the bound, each comparison ends in drops, which request the next one.
	maxRows, _ := b.Subscriber.Bound()
	if p.isRequested() && (p.Gap != gapDropped || b.Aside < maxRows) {
		return true
	}
	// An earlier writer may have completed an upload after this site had taken the target over.
	stoppedAt := time.UnixMilli(w.batch.writerSince.Load()).Add(timeToStop * w.service.cfg.CheckEvery)
	if p.Last.Started.Before(stoppedAt) && time.Now().After(stoppedAt) {
		return true
	}
	return time.Since(p.Last.Finished) >= w.comparisonPause(p.Last.Keys) && w.service.cfg.Disks.IsBusy()
}

// share adds this gateway's counts and trouble to the progress.
func (w *watcher) share(ctx context.Context) {
	s := w.service
	ctx, cancel := context.WithTimeout(ctx, s.timeout())
	defer cancel()
	if w.checked.Load().err != nil && !s.isInCharge(w.BucketID) {
		_ = w.prepare(ctx, s.cfg.CheckEvery) // without rows, nothing else would end the trouble
	}
	var copied adminapi.Tally
	w.with(func() { copied, w.copied = w.copied, adminapi.Tally{} })
	own, isSending := w.trouble(), w.Bandwidth > 0 && w.link.streams.Limiter.IsBusy(w.sharedAt)
	w.sharedAt = time.Now()
	checkedAt := w.answeredAt()
	isNews := copied.Objects > 0 || (own == nil) != (w.shared == nil) || isSending
	// Other gateways need times that are recent, and a trouble that has not expired.
	needsRenewal := checkedAt.After(w.sharedCheck) && s.cfg.Disks.IsBusy() || own != nil && s.cfg.Disks == nil
	if !isNews && !needsRenewal {
		return
	}
	_, err := s.changeProgress(ctx, w.ID, func(p *progress) error {
		p.Copied.Add(copied)
		if checkedAt.After(w.sharedCheck) {
			p.CheckedAt = checkedAt
		}
		p.Trouble = s.mergeTrouble(p.Trouble, own)
		p.Senders = s.activeSenders(p)
		if isSending {
			p.Senders[s.self] = time.Now().UTC()
		}
		return nil
	})
	if err != nil {
		w.with(func() { w.copied.Add(copied) })
		return
	}
	w.shared, w.sharedCheck = own, checkedAt
}

// answeredAt returns when a store of another make has answered this gateway's last check, or zero. A Catena is checked all the time.
func (c *copier) answeredAt() time.Time {
	if last := c.checked.Load(); last.err == nil && !c.Target.IsCatena {
		return last.at.UTC()
	}
	return time.Time{}
}

// activeSenders returns the gateways that use the limited bandwidth now.
func (s *Service) activeSenders(p *progress) map[string]time.Time {
	active := map[string]time.Time{}
	maps.Copy(active, p.Senders)
	maps.DeleteFunc(active, func(_ string, at time.Time) bool { return time.Since(at) > 3*s.cfg.CheckEvery })
	return active
}

// observe lets the copier skip its questions for the keys that were marked for an empty target. It trusts no comparison from
// before this process, which may have started from a snapshot.
func (c *copier) observe(p *progress) {
	wasEmpty := func(of *pass) bool { return of != nil && of.WasEmpty && of.Started.After(c.service.started) }
	switch {
	case wasEmpty(p.Pass):
		c.emptyUntil.Store(math.MaxInt64)
	case p.Pass == nil && wasEmpty(p.Last):
		c.emptyUntil.Store(p.Last.Finished.UnixMilli())
	default:
		c.emptyUntil.Store(0)
	}
}
