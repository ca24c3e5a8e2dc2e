package notify

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"catena/chain/tablet"
	"catena/cmd/internal/events/rules"
	"catena/cmd/internal/events/target"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// This file finds and changes the feeds of a target. A feed is the subscription of one bucket to one target. A cluster.FeedBacklog
// describes one, with the counts of its events: those that wait, those that were set aside because the target refused them, and those
// that were dropped because the backlog was full. A feed outlives its bucket until its events are delivered.

// loadBacklogs returns the feeds of all targets. It also updates this gateway's copy of the rules that select reads.
func (s *Service) loadBacklogs(ctx context.Context) ([]cluster.FeedBacklog, error) {
	if !s.cfg.Allowed() {
		return nil, nil
	}
	edits := s.reads.edits.Load()
	all, err := s.cfg.Store.Backlogs(ctx, "")
	if err != nil {
		return nil, fmt.Errorf("read the backlogs: %w", err)
	}
	all = slices.DeleteFunc(all, func(b cluster.FeedBacklog) bool { return b.Subscriber.IsReplica })
	subscriptions := map[string][]readSubscription{}
	for _, b := range all {
		if !b.IsDeleted {
			addReadSubscriptions(subscriptions, b.BucketName, b.Owner, b.Subscriber)
		}
	}
	s.reads.replace(subscriptions, edits)
	return all, nil
}

func targetOf(b *cluster.FeedBacklog) target.ID { return target.ID(b.Subscriber.Name) }

func hasRules(b *cluster.FeedBacklog) bool { return !b.IsDeleted && !rules.IsDraining(&b.Subscriber) }

func selectFeeds(all []cluster.FeedBacklog, id target.ID) []cluster.FeedBacklog {
	return slices.DeleteFunc(slices.Clone(all), func(b cluster.FeedBacklog) bool { return targetOf(&b) != id })
}

// feedsOf returns the current feeds of a target.
func (s *Service) feedsOf(ctx context.Context, id target.ID) ([]cluster.FeedBacklog, error) {
	all, err := s.backlogs.get(ctx, 0)
	return selectFeeds(all, id), err
}

// find returns the ID and the current feeds of a target. It also finds a target that rules name, but that has no definition.
func (s *Service) find(ctx context.Context, name string) (target.ID, []cluster.FeedBacklog, error) {
	set, err := s.senders.get(ctx, 0)
	if err != nil {
		return "", nil, err
	}
	all, err := s.backlogs.get(ctx, 0)
	if err != nil {
		return "", nil, err
	}
	ids := slices.Collect(maps.Keys(set))
	for i := range all {
		ids = append(ids, targetOf(&all[i]))
	}
	id, err := findID(name, ids)
	return id, selectFeeds(all, id), err
}

func useOf(feeds []cluster.FeedBacklog) (u Use) {
	for i := range feeds {
		b := &feeds[i]
		if hasRules(b) {
			u.Buckets = append(u.Buckets, b.BucketName)
		}
		u.Backlog += uint64(b.Rows)
		u.SetAside += uint64(b.Aside)
	}
	slices.Sort(u.Buckets)
	return u
}

// changeFeed applies change to the subscriber of a feed, if that still exists. If change returns false, the subscriber is removed.
func (s *Service) changeFeed(ctx context.Context, f *tablet.Feed, change func(*tablet.Subscriber) (bool, error)) error {
	defer s.backlogs.invalidate()
	err := s.cfg.Store.ChangeSubscribers(ctx, f.BucketName, func(old []tablet.Subscriber) (next []tablet.Subscriber, _ error) {
		for _, sub := range old {
			if sub.ID == f.Subscriber.ID {
				stays, err := change(&sub)
				if err != nil {
					return nil, err
				}
				if !stays {
					continue
				}
			}
			next = append(next, sub)
		}
		return next, nil
	})
	if err != nil && objects.KindOf(err) != objects.KindNoSuchBucket {
		return fmt.Errorf("bucket %s: %w", f.BucketName, err)
	}
	return nil
}

// unsubscribe removes feeds with their events. Without force, it refuses a feed whose rules have changed since the caller read it.
func (s *Service) unsubscribe(ctx context.Context, feeds []cluster.FeedBacklog, force bool) error {
	for i := range feeds {
		b := &feeds[i]
		if b.IsDeleted {
			if err := s.discardAll(ctx, b); err != nil {
				return fmt.Errorf("deleted bucket %s: %w", b.BucketName, err)
			}
			continue
		}
		err := s.changeFeed(ctx, &b.Feed, func(sub *tablet.Subscriber) (bool, error) {
			if !force && !bytes.Equal(sub.Settings, b.Subscriber.Settings) {
				return true, &InUseError{Use{Buckets: []string{b.BucketName}}}
			}
			return false, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// discardAll deletes the events of a deleted bucket's feed. The bucket has no record any more from which to remove the subscriber.
func (s *Service) discardAll(ctx context.Context, b *cluster.FeedBacklog) error {
	for _, verb := range []tablet.EditVerb{tablet.EditRemove, tablet.EditDiscard} {
		if _, err := s.cfg.Store.EditAllChanges(ctx, b.ID(), verb); err != nil {
			return err
		}
	}
	return s.cfg.Store.AcknowledgeDrops(ctx, b)
}

// copySettings copies a target's message form and its limit for the backlog into the subscribers of its feeds.
func (s *Service) copySettings(ctx context.Context, feeds []cluster.FeedBacklog, t target.Target) error {
	for i := range feeds {
		if b := &feeds[i]; !b.IsDeleted && !rules.HasTargetSettings(&b.Subscriber, t) {
			err := s.changeFeed(ctx, &b.Feed, func(sub *tablet.Subscriber) (bool, error) { rules.CopyTargetSettings(sub, t); return true, nil })
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// Refused describes an event that was set aside: the target has refused it, or an operator has skipped it.
type Refused struct {
	Bucket, Key, VersionID, Event, Reason string
	// Time is that of the event.
	Time time.Time
}

// SetAside returns up to limit messages that a target has refused, by bucket and key.
func (s *Service) SetAside(ctx context.Context, name string, limit int) (list []Refused, _ error) {
	id, feeds, err := s.find(ctx, name)
	if err != nil {
		return nil, err
	}
	form := target.Amazon
	if snd := s.senders.peek()[id]; snd != nil {
		form = snd.Form
	}
	for _, b := range feeds {
		var after tablet.ChangeID
		for more := b.Aside > 0; more && len(list) < limit; {
			var page []tablet.Change
			if page, more, err = s.cfg.Store.ListChanges(ctx, b.ID(), true, after, limit-len(list)); err != nil {
				return nil, err
			}
			for i := range page {
				e := rules.EventOf(&b.Feed, &page[i])
				list = append(list, Refused{Bucket: e.Bucket, Key: e.Key, VersionID: e.VersionID, Event: e.Name.In(form), Reason: page[i].Reason, Time: e.Time})
				after = page[i].ChangeID
			}
		}
	}
	return list, nil
}

// RetrySetAside puts the messages that were set aside back into the backlog, and returns their number.
func (s *Service) RetrySetAside(ctx context.Context, name string) (int, error) {
	return s.editSetAside(ctx, name, tablet.EditResend)
}

// DiscardSetAside deletes the messages that were set aside, and returns their number.
func (s *Service) DiscardSetAside(ctx context.Context, name string) (int, error) {
	return s.editSetAside(ctx, name, tablet.EditDiscard)
}

func (s *Service) editSetAside(ctx context.Context, name string, verb tablet.EditVerb) (total int, _ error) {
	_, feeds, err := s.find(ctx, name)
	if err != nil {
		return 0, err
	}
	defer s.refreshReport(ctx)
	for _, b := range feeds {
		if b.Aside == 0 {
			continue
		}
		n, err := s.cfg.Store.EditAllChanges(ctx, b.ID(), verb)
		total += n
		if err != nil {
			return total, err
		}
	}
	return total, nil
}

// AcknowledgeDrops sets the count of a target's dropped events back to 0, and returns what it was.
func (s *Service) AcknowledgeDrops(ctx context.Context, name string) (total uint64, _ error) {
	_, feeds, err := s.find(ctx, name)
	if err != nil {
		return 0, err
	}
	defer s.refreshReport(ctx)
	for i := range feeds {
		if n := droppedOf(&feeds[i]); n > 0 {
			if err := s.cfg.Store.AcknowledgeDrops(ctx, &feeds[i]); err != nil {
				return total, err
			}
			total += n
		}
	}
	return total, nil
}

// droppedOf returns the number of dropped events that no operator has acknowledged.
func droppedOf(b *cluster.FeedBacklog) uint64 { return uint64(max(0, b.Dropped-b.Acknowledged)) }
