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

// This file has the periodic work of a replication. On each gateway, the watcher syncs keys again after requests that may have
// taken effect late (keytracker.go), maintains the target's writer record (writerrecord.go), and publishes its counts and errors.
//
// On the bucket's coordinator, the gateway that serves its first tablet, it also checks the target, retries failed change rows, and
// starts comparisons (compare.go). A resync is a comparison that is needed because the target may lack something that has no row.

// Failed rows are retried with a backoff between these multiples of Config.CheckEvery. For a foreign target it grows to
// Schedule.Check.
const firstResend, maxResend = 3, 90

// watcher does the periodic work of one copier.
type watcher struct {
	*copier
	checkedAt, publishedAt time.Time
	// askedAt is when a check has last included the target. publishedCheck is the last progress.CheckedAt from this gateway.
	askedAt, publishedCheck time.Time
	// publishedError is the error that this gateway has last written to the progress.
	publishedError *workError
	// resentAt and resendPause are the backoff of the failed rows.
	resentAt    time.Time
	resendPause time.Duration

	helpers                                 sync.WaitGroup
	isComparing, isRechecking, isTakingOver atomic.Bool
}

func (w *watcher) run(ctx context.Context) {
	defer w.helpers.Wait()
	every := w.service.cfg.CheckEvery
	w.publishedAt = time.Now()
	repeat(ctx, every/10, func(ctx context.Context) {
		if !w.isActive() {
			w.askedAt = time.Time{} // check the target first when work resumes, since another site may use it meanwhile
			return
		}
		w.maintainWriterRecord(ctx)
		if len(w.dueRechecks(time.Now())) > 0 {
			w.startOnce(&w.isRechecking, func() { w.recheckKeys(ctx) })
		}
		if w.isCheckDue() && w.service.isCoordinator(w.BucketID) {
			w.checkedAt = time.Now()
			err := w.check(ctx)
			if err != nil && !errors.Is(err, errMayNotSend) && ctx.Err() == nil && w.lastCheck.Load().err == nil {
				w.recordOutcome(comparisonError, "", err)
			}
		}
		if time.Since(w.publishedAt) >= every || (w.currentError() == nil) != (w.publishedError == nil) {
			w.publish(ctx)
		}
	})
}

// isCheckDue reports whether check should run. It runs sooner if a comparison is wanted and the target answers, as after an outage.
func (w *watcher) isCheckDue() bool {
	isUrgent := false
	w.locked(func() { isUrgent = w.wantsComparison && w.lastCheck.Load().err == nil })
	every, age := w.service.cfg.CheckEvery, time.Since(w.checkedAt)
	return age >= every || isUrgent && age >= every/5
}

// maintainWriterRecord advances the position once a batch of writes has ended, and takes the target over if that is needed. It also
// reads the record during long uploads, so that they are cancelled if another site has taken over.
func (w *watcher) maintainWriterRecord(ctx context.Context) {
	at := w.gate.batchEndsAt.Load()
	hasEnded := at != nil && time.Now().After(*at) && w.gate.batchEndsAt.CompareAndSwap(at, nil)
	isSendingUnchecked := w.isBusy() && time.Since(time.UnixMilli(w.gate.readAt.Load())) >= 2*w.service.cfg.CheckEvery
	if hasEnded || isSendingUnchecked {
		_ = w.checkWriter(ctx, routineCheck) // it records its error, which makes the next check repeat this
	}
	if !w.gate.needsTakeOver.Load() {
		return
	}
	w.startOnce(&w.isTakingOver, func() {
		err := w.takeOver(ctx)
		if err == nil || errors.Is(err, errHeld) || errors.Is(err, remote.ErrWriterRecordChanged) {
			w.locked(func() { w.wantsComparison = true })
			w.gate.needsTakeOver.Store(false)
		} else if ctx.Err() == nil {
			w.recordOutcome(comparisonError, "", fmt.Errorf("check the target for newer objects: %w", err))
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

// recheckKeys syncs the keys whose rechecks are due. A version that this gateway has sent earlier is deleted at the target if it is
// gone here. That needs no change row, because the gateway has seen it exist.
func (w *watcher) recheckKeys(ctx context.Context) {
	var g errgroup.Group
	g.SetLimit(parallelChecks)
	now := time.Now()
	for _, t := range w.dueRechecks(now) {
		g.Go(func() error {
			if !w.recheckKey(ctx, t) {
				w.addRecheck(t, w.rulesVersion, 3*w.service.cfg.CheckEvery)
			}
			w.finishRecheck(t.Key, now)
			return nil
		})
	}
	_ = g.Wait() // no task fails
}

// recheckKey syncs a key, and reports whether another attempt would be of no use.
func (w *watcher) recheckKey(ctx context.Context, t remote.Task) bool {
	if !w.isKeyIdle(ctx, t.Key) || w.ensureTarget(ctx, 2*w.service.cfg.CheckEvery) != nil { // in this order, a failed key costs no request
		return false
	}
	err := w.sync(ctx, t, trigger{})
	return err == nil || isPermanent(err) || errors.Is(err, local.ErrGone)
}

// isKeyIdle reports whether a key is known to have no change row, so that the pump is not working on it.
func (w *watcher) isKeyIdle(ctx context.Context, key string) bool {
	feed, err := w.feed(ctx)
	if err != nil {
		return errors.Is(err, local.ErrGone)
	}
	state, _, err := w.service.keyStateOf(ctx, feed, key)
	return err == nil && state == keyIdle
}

// feed returns the id under which the replication's change rows are stored, once all tablets write them.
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
	p, err := w.resyncAfterLocalChanges(ctx, b)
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
		w.recordOutcome(comparisonError, "", nil)
		return nil
	}
	w.startOnce(&w.isComparing, func() {
		if err := w.compare(parent, b.ID()); parent.Err() == nil {
			w.recordOutcome(comparisonError, "", err)
		}
	})
	return nil
}

// isTargetDue reports whether check must include the target. Otherwise only the copying of a key asks it.
func (w *watcher) isTargetDue(p *progress, b *cluster.FeedBacklog) bool {
	wantsComparison := false
	w.locked(func() { wantsComparison = w.wantsComparison })
	hasWork := wantsComparison || w.currentError() != nil || w.isComparisonDue(p, b) && !w.isComparing.Load()
	return hasWork || time.Since(w.askedAt) >= w.checkPause()
}

// checkTarget checks the bucket at the target, its health, its writer record, and its oldest object.
func (w *watcher) checkTarget(ctx context.Context, b *cluster.FeedBacklog, p progress) (progress, error) {
	if err := w.ensureTarget(ctx, w.service.cfg.CheckEvery/2); err != nil {
		return p, err
	}
	p, err := w.recordHealth(ctx, p)
	if err != nil {
		return p, err
	}
	if err := w.checkWriter(ctx, routineCheck); err != nil {
		return p, fmt.Errorf("%w: %w", errMayNotSend, err)
	}
	w.askedAt = time.Now()
	if err := w.queueDamaged(ctx, b.ID()); err != nil {
		return p, err
	}
	return w.checkSample(ctx, b, p)
}

// resyncAfterLocalChanges starts a resync after a new subscriber, new rules, or change rows that a tablet has dropped because too
// many waited. It needs no answer from the target.
func (w *watcher) resyncAfterLocalChanges(ctx context.Context, b *cluster.FeedBacklog) (progress, error) {
	s := w.service
	p, err := s.readProgress(ctx, w.ID)
	if err != nil {
		return p, err
	}
	hasDrops := b.Dropped > b.Acknowledged
	if hasDrops || p.isOutdated(&w.Replication, b.Subscriber.ID) {
		p, err = s.changeProgress(ctx, w.ID, func(p *progress) error {
			p.resetIfOutdated(&w.Replication, b.Subscriber.ID)
			if hasDrops {
				p.requestResync(resyncDropped, deep)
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
	// Dropped rows stop lifecycle expiry until they are acknowledged. That is safe now, because the incomplete subscriber stops it too.
	return p, s.cfg.Backend.AcknowledgeDrops(ctx, b)
}

// checkSample starts a resync if the target lacks the oldest object, since it was then probably wiped. After a start or an outage,
// it requests an ordinary comparison.
func (w *watcher) checkSample(ctx context.Context, b *cluster.FeedBacklog, p progress) (progress, error) {
	wantsComparison, isLost := false, false
	w.locked(func() { wantsComparison, w.wantsComparison = w.wantsComparison, false })
	if p.ResyncReason == "" && p.Last != nil && p.Last.Sample != "" {
		f, err := w.compareKey(ctx, b.ID(), p.Last.Sample, w.inspectSample)
		isLost = err == nil && f.isUnexplained() // the comparison deals with a key that cannot be checked
	}
	if wantsComparison {
		w.resentAt, w.resendPause = time.Time{}, 0
	}
	isAlreadyRequested := p.Running == nil && p.isRequested()
	if !isLost && (!wantsComparison || isAlreadyRequested) {
		return p, nil
	}
	p, err := w.service.changeProgress(ctx, w.ID, func(p *progress) error {
		p.Error = nil // it may be from before a restart, and a gateway that still has it writes it again
		if isLost {
			p.restartResync(resyncLost, shallow)
		} else {
			p.Requests++
		}
		return nil
	})
	if err != nil {
		w.locked(func() { w.wantsComparison = true })
		return p, err
	}
	if isLost {
		err = w.announceResync(ctx)
	}
	return p, err
}

// inspectSample is an inspector that reports only what a routine comparison finds too. Any other difference would outlast the
// resync that it starts, and so start one after the other.
func (c *copier) inspectSample(ctx context.Context, key string, versions []plan.Version) (string, error) {
	if c.Target.IsCatena {
		return c.remote.Inspect(ctx, key, versions)
	}
	for _, v := range c.remote.CopiedVersions(versions) {
		if has, err := c.foreign.HasBytes(ctx, v); !has {
			return "it is missing or replaced at the target", err
		}
	}
	return "", nil
}

// resyncRolledBackTarget starts a resync, because the writer record shows that the target has lost recent writes.
func (c *copier) resyncRolledBackTarget(ctx context.Context) error {
	_, err := c.service.changeProgress(ctx, c.ID, func(p *progress) error {
		p.restartResync(resyncLost, shallow)
		return nil
	})
	if err != nil {
		return err
	}
	return c.announceResync(ctx)
}

// announceResync follows the recording of a resync for a loss. It logs that, and marks the subscriber as incomplete, which stops
// lifecycle expiry.
func (c *copier) announceResync(ctx context.Context) error {
	c.service.cfg.Logger.Warn("the target of a replication has lost or changed objects; copying them again", "bucket", c.Bucket, "target", c.Target.URL())
	return c.service.subscribe(ctx, c.source, c.ID)
}

// resend makes the failed rows pending again, with backoff.
func (w *watcher) resend(ctx context.Context, b *cluster.FeedBacklog) error {
	every := w.service.cfg.CheckEvery
	if b.Aside == 0 && b.Rows == 0 {
		w.resentAt, w.resendPause = time.Now(), firstResend*every
	}
	if b.Aside == 0 || time.Since(w.resentAt) < w.resendPause {
		return nil
	}
	w.resentAt, w.resendPause = time.Now(), retry.Backoff(w.resendPause, firstResend*every, max(maxResend*every, w.checkPause()))
	_, err := w.service.cfg.Backend.EditAllChanges(ctx, b.ID(), tablet.EditResend)
	return err
}

func (w *watcher) isComparisonDue(p *progress, b *cluster.FeedBacklog) bool {
	if p.Running != nil || p.Last == nil {
		return true
	}
	// If failed rows alone fill the limit, a comparison only causes more dropped rows, which would request the next one.
	maxRows, _ := b.Subscriber.Bound()
	if p.isRequested() && (p.ResyncReason != resyncDropped || b.Aside < maxRows) {
		return true
	}
	// An earlier writer may have completed an upload after this site had taken the target over.
	stoppedAt := time.UnixMilli(w.gate.writerSince.Load()).Add(timeToStop * w.service.cfg.CheckEvery)
	if p.Last.Started.Before(stoppedAt) && time.Now().After(stoppedAt) {
		return true
	}
	return time.Since(p.Last.Finished) >= w.comparisonPause(p.Last.Keys) && w.service.cfg.Disks.IsBusy()
}

// publish adds this gateway's counts and its current error to the progress.
func (w *watcher) publish(ctx context.Context) {
	s := w.service
	ctx, cancel := context.WithTimeout(ctx, s.timeout())
	defer cancel()
	if w.lastCheck.Load().err != nil && !s.isCoordinator(w.BucketID) {
		_ = w.ensureTarget(ctx, s.cfg.CheckEvery) // while no rows arrive, nothing else would clear the error
	}
	var copied adminapi.Tally
	w.locked(func() { copied, w.copied = w.copied, adminapi.Tally{} })
	own, isSending := w.currentError(), w.Bandwidth > 0 && w.server.streams.Limiter.IsBusy(w.publishedAt)
	w.publishedAt = time.Now()
	checkedAt := w.answeredAt()
	hasChanged := copied.Objects > 0 || (own == nil) != (w.publishedError == nil) || isSending
	// Other gateways need recent times, and an error that has not expired. A single server does not wake its disks for that.
	needsRenewal := checkedAt.After(w.publishedCheck) && s.cfg.Disks.IsBusy() || own != nil && s.cfg.Disks == nil
	if !hasChanged && !needsRenewal {
		return
	}
	_, err := s.changeProgress(ctx, w.ID, func(p *progress) error {
		p.Copied.Add(copied)
		if checkedAt.After(w.publishedCheck) {
			p.CheckedAt = checkedAt
		}
		p.Error = s.mergeErrors(p.Error, own)
		p.Senders = s.activeSenders(p)
		if isSending {
			p.Senders[s.gatewayID] = time.Now().UTC()
		}
		return nil
	})
	if err != nil {
		w.locked(func() { w.copied.Add(copied) })
		return
	}
	w.publishedError, w.publishedCheck = own, checkedAt
}

// answeredAt returns when a foreign target has answered this gateway's last check, or zero. It is zero for a Catena, which is
// checked all the time.
func (c *copier) answeredAt() time.Time {
	if last := c.lastCheck.Load(); last.err == nil && !c.Target.IsCatena {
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

// trackEmptyTarget sets emptyUntil, which saves a request for each key of a first copy. It trusts no comparison from before this
// process, which may have started from a snapshot.
func (c *copier) trackEmptyTarget(p *progress) {
	wasEmpty := func(of *comparison) bool { return of != nil && of.WasEmpty && of.Started.After(c.service.started) }
	switch {
	case wasEmpty(p.Running):
		c.emptyUntil.Store(math.MaxInt64)
	case p.Running == nil && wasEmpty(p.Last):
		c.emptyUntil.Store(p.Last.Finished.UnixMilli())
	default:
		c.emptyUntil.Store(0)
	}
}
