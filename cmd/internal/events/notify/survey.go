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

// survey refreshes the report, and completes the changes that were left to it. Several gateways may do that at once.
func (s *Service) survey(ctx context.Context) {
	if s.isIdle(ctx) {
		return
	}
	r := s.refreshReport(ctx)
	if r.Problem != "" {
		return
	}
	s.losses.log(s.log, r, s.cfg.Host)
	if err := errors.Join(s.removeDrained(ctx), s.followTargets(ctx)); err != nil && ctx.Err() == nil {
		s.log.Debug("cannot update the subscribers of buckets; retrying", "err", err)
	}
}

// isIdle reports whether a recent report has found nothing, and no gateway has got a target since.
func (s *Service) isIdle(ctx context.Context) bool {
	last := s.report.Load()
	if len(last.Targets) > 0 || last.Problem != "" || time.Since(last.At) >= idleSurveyEvery || len(s.outlets.peek()) > 0 {
		return false
	}
	return !slices.ContainsFunc(s.askPeers(ctx), func(p Peer) bool { return p.State != nil && len(p.State.Targets) > 0 })
}

func isDrained(b *cluster.FeedBacklog) bool {
	return !b.IsDeleted && b.Rows == 0 && b.Aside == 0 && droppedOf(b) == 0 && rules.IsRetired(&b.Subscriber)
}

// removeDrained removes the retired subscribers whose backlog is delivered.
func (s *Service) removeDrained(ctx context.Context) error {
	var errs []error
	for _, b := range s.backlogs.peek() {
		if isDrained(&b) {
			errs = append(errs, s.removeIfDrained(ctx, &b.Feed))
		}
	}
	return errors.Join(errs...)
}

// removeIfDrained counts the rows again after Subscribers, which ensures that no tablet still records for an earlier rule.
// Settings are unique to one retirement. So if they are still the same at the removal, no row was added since that count.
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

// followTargets completes a change of a target's form or bound. Gateways may disagree about a target from the environment,
// so each applies its own only once.
func (s *Service) followTargets(ctx context.Context) error {
	all := s.backlogs.peek()
	set, err := s.outlets.get(ctx, 0) // after the feeds, so that an older target cannot undo a change
	if err != nil {
		return err
	}
	for id, o := range set {
		if o.problem != "" || o.isFromEnvironment && s.hasFollowedEnvironment {
			continue
		}
		if err := s.follow(ctx, selectFeeds(all, id), o.Target); err != nil {
			return err
		}
	}
	s.hasFollowedEnvironment = true
	return nil
}
