package notify

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"catena/chain/tablet"
	"catena/cmd/internal/events/rules"
	"catena/s3api/cluster"
)

// maintain is one round of the service's background work. It refreshes the report, removes the subscribers that are no longer needed,
// and completes interrupted changes of targets. Several gateways may run it at once.
func (s *Service) maintain(ctx context.Context) {
	if s.isIdle(ctx) {
		return
	}
	r := s.refreshReport(ctx)
	if r.Problem != "" {
		return
	}
	s.losses.log(s.log, r, s.cfg.Host)
	if err := errors.Join(s.removeDrained(ctx), s.copyAllSettings(ctx)); err != nil && ctx.Err() == nil {
		s.log.Debug("cannot update the subscribers of buckets; retrying", "err", err)
	}
}

// isIdle reports whether the round can be skipped: a recent report has found no target, and no gateway has one now.
func (s *Service) isIdle(ctx context.Context) bool {
	last := s.report.Load()
	if len(last.Targets) > 0 || last.Problem != "" || time.Since(last.At) >= idleReportEvery || len(s.senders.peek()) > 0 {
		return false
	}
	return !slices.ContainsFunc(s.askPeers(ctx), func(p Peer) bool { return p.State != nil && len(p.State.Targets) > 0 })
}

// isDrained reports whether a bucket's subscriber can be removed: its last rule is gone, and it has no events that wait, that are set
// aside, or whose loss is unacknowledged.
func isDrained(b *cluster.FeedBacklog) bool {
	return !b.IsDeleted && b.Rows == 0 && b.Aside == 0 && droppedOf(b) == 0 && rules.IsDraining(&b.Subscriber)
}

// removeDrained removes the subscribers that have neither rules nor events.
func (s *Service) removeDrained(ctx context.Context) error {
	var errs []error
	for _, b := range s.backlogs.peek() {
		if isDrained(&b) {
			errs = append(errs, s.removeIfDrained(ctx, &b.Feed))
		}
	}
	return errors.Join(errs...)
}

// removeIfDrained removes a subscriber without losing an event. Three steps make that safe:
//   - Store.Subscribers returns only once all tablets know the current rules, so none still records events for a removed rule.
//   - The rows are counted again after that.
//   - The subscriber is removed only if its Settings are unchanged. They have a random number from the removal of the last rule, so no
//     rule was added and removed in between.
func (s *Service) removeIfDrained(ctx context.Context, f *tablet.Feed) error {
	if _, err := s.cfg.Store.Subscribers(ctx, f.BucketName); err != nil {
		return err
	}
	now, err := s.cfg.Store.Backlogs(ctx, f.BucketName)
	if err != nil || !slices.ContainsFunc(now, func(b cluster.FeedBacklog) bool { return b.ID() == f.ID() && isDrained(&b) }) {
		return err
	}
	return s.changeFeed(ctx, f, func(sub *tablet.Subscriber) (bool, error) {
		return !bytes.Equal(sub.Settings, f.Subscriber.Settings), nil
	})
}

// copyAllSettings brings each subscriber up to date with its target's message form and backlog limit, in case a change of the target
// was interrupted. Gateways may define a target differently in their environments. Each copies its own definition only once, so that
// they do not overwrite each other without end.
func (s *Service) copyAllSettings(ctx context.Context) error {
	all := s.backlogs.peek()
	set, err := s.senders.get(ctx, 0) // after the feeds, so that an older target cannot undo a change
	if err != nil {
		return err
	}
	for id, snd := range set {
		if snd.problem != "" || snd.isFromEnvironment && s.hasCopiedEnvironment {
			continue
		}
		if err := s.copySettings(ctx, selectFeeds(all, id), snd.Target); err != nil {
			return err
		}
	}
	s.hasCopiedEnvironment = true
	return nil
}
