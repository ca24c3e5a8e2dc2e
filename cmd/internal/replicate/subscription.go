package replicate

import (
	"context"
	"errors"
	"slices"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/replicate/local"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/cluster"
)

// This file manages the subscriber of a replication: the entry in the bucket's record that makes its tablets commit a change row
// with each write. It also reads the rows of one key.
//
// Lifecycle rules expire no version that still has a row. While the subscriber is incomplete, they expire nothing at all, because
// the target may lack versions that have none.

// maxFilters keeps the bucket's row small. With more prefixes, the copier drops the rows that no rule covers.
const maxFilters = 8

// subscriberFor returns the subscriber that a replication needs in place of old, which is zero if there is none.
func subscriberFor(r *rule.Replication, p progress, old tablet.Subscriber) tablet.Subscriber {
	var prefixes []string
	for _, enabled := range r.Rules.Enabled() {
		prefixes = append(prefixes, enabled.Prefix)
	}
	slices.Sort(prefixes)
	prefixes = slices.Compact(prefixes)
	if len(prefixes) > maxFilters {
		prefixes = []string{r.Rules.Prefix()} // their common prefix
	}
	next := old
	next.Name, next.IsReplica, next.Filters, next.Settings = r.ID, true, nil, nil
	for _, prefix := range prefixes {
		next.Filters = append(next.Filters, tablet.Filter{Kinds: tablet.AllChanges, Prefix: prefix})
	}
	p.resetIfOutdated(r, old.ID)
	isNew := old.ID == 0
	next.IsIncomplete = isNew || p.ResyncReason != ""
	return next
}

// subscribe makes the subscriber of a replication agree with what is stored, or removes it. It reads the replication inside the
// bucket's compare-and-set, so a gateway with an older view does no harm.
func (s *Service) subscribe(ctx context.Context, bucket local.Bucket, id string) error {
	if _, err := bucket.Describe(ctx); errors.Is(err, local.ErrGone) {
		return nil
	} else if err != nil {
		return err
	}
	return s.cfg.Backend.ChangeSubscribers(ctx, bucket.Name, func(all []tablet.Subscriber) ([]tablet.Subscriber, error) {
		r, err := s.readReplication(ctx, id)
		if err != nil || r != nil && r.err != nil { // keep recording changes for a replication that cannot be read
			return all, err
		}
		isOwn := func(sub tablet.Subscriber) bool { return sub.IsReplica && sub.Name == id }
		if r == nil || len(r.Rules.Enabled()) == 0 {
			return slices.DeleteFunc(all, isOwn), nil
		}
		p, err := s.readProgress(ctx, id)
		if err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(all, isOwn); i >= 0 {
			all[i] = subscriberFor(&r.Replication, p, all[i])
			return all, nil
		}
		return append(all, subscriberFor(&r.Replication, p, tablet.Subscriber{})), nil
	})
}

// backlogOf returns the backlog of a replication, or nil if it has no subscriber.
func backlogOf(backlogs []cluster.FeedBacklog, bucket chain.BucketID, id string) *cluster.FeedBacklog {
	for i := range backlogs {
		if b := &backlogs[i]; b.Bucket == bucket && b.Subscriber.IsReplica && b.Subscriber.Name == id {
			return b
		}
	}
	return nil
}

// dropOrphan removes a subscriber whose replication is gone, or discards its rows if the bucket is gone too.
func (s *Service) dropOrphan(ctx context.Context, feed *tablet.Feed) error {
	bucket := local.Bucket{Backend: s.cfg.Backend, Name: feed.BucketName, ID: feed.Bucket}
	if !feed.IsDeleted {
		return s.subscribe(ctx, bucket, feed.Subscriber.Name)
	}
	if r, err := s.readReplication(ctx, feed.Subscriber.Name); err != nil || r != nil {
		return err
	}
	// EditDiscard removes the rows that are set aside, and EditRemove the pending ones.
	if _, err := s.cfg.Backend.EditAllChanges(ctx, feed.ID(), tablet.EditDiscard); err != nil {
		return err
	}
	_, err := s.cfg.Backend.EditAllChanges(ctx, feed.ID(), tablet.EditRemove)
	return err
}

// keyState tells whether a key has no change rows, pending ones, or only failed ones.
type keyState int

const (
	keyIdle keyState = iota
	keyPending
	keyFailed
)

// keyStateOf returns the state of a key, and the reason if it has failed.
func (s *Service) keyStateOf(ctx context.Context, feed tablet.FeedID, key string) (keyState, string, error) {
	for _, state := range []keyState{keyPending, keyFailed} {
		rows, err := s.changeRowsOf(ctx, feed, key, state, 1)
		if err != nil {
			return keyIdle, "", err
		}
		if len(rows) > 0 {
			return state, rows[0].Reason, nil
		}
	}
	return keyIdle, "", nil
}

// changeRowsOf returns the first rows of a key that are pending, or that have failed.
func (s *Service) changeRowsOf(ctx context.Context, feed tablet.FeedID, key string, state keyState, limit int) ([]tablet.Change, error) {
	ask := tablet.AskChangeList{Slot: feed.Slot, Aside: state == keyFailed, After: tablet.ChangeID{Key: key}, OneKey: true, Max: limit}
	res, err := s.cfg.Backend.ScanChanges(ctx, feed.Bucket, ask)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(res.Changes, func(c tablet.Change) bool { return c.Key != key }), nil
}
