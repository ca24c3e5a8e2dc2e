package standby

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/cluster"
	"catena/s3api/iam"
)

// This file finds what a site that becomes a standby has, and its source may lack.

// nothingShared is the tablet.Migration.Shared of a bucket whose dates prove nothing.
const nothingShared = math.MinInt64

// sharedBuckets returns the buckets of which the last standby has confirmed each version with a date before shared.
func (s *Service) sharedBuckets(ctx context.Context, shared time.Time) (map[chain.BucketID]bool, error) {
	all, err := s.cfg.Engine.List(ctx, "")
	if err != nil || shared.IsZero() {
		return nil, err
	}
	records, err := s.cfg.Backend.AllBuckets(ctx)
	if err != nil {
		return nil, err
	}
	isShared := map[chain.BucketID]bool{}
	for i := range all {
		r := &all[i]
		if r.Site == "" || r.BucketID != records[r.Bucket].ID {
			continue
		}
		if isShared[r.BucketID], err = s.hasSentAllBefore(ctx, r, shared); err != nil {
			return nil, fmt.Errorf("bucket %s: %w", r.Bucket, err)
		}
	}
	return isShared, nil
}

// hasSentAllBefore reports whether all that a replication has not sent is recorded, and has no date before t. A migration or a
// restore writes old dates.
func (s *Service) hasSentAllBefore(ctx context.Context, r *rule.Replication, t time.Time) (bool, error) {
	backlogs, err := s.cfg.Backend.Backlogs(ctx, r.Bucket)
	i := slices.IndexFunc(backlogs, func(b cluster.FeedBacklog) bool { return b.Subscriber.IsReplica && b.Subscriber.Name == r.ID })
	if err != nil || i < 0 {
		return false, err
	}
	b := &backlogs[i]
	if b.Subscriber.IsIncomplete || b.Dropped > b.Acknowledged {
		return false, nil
	}
	isOld := func(c tablet.Change) bool {
		return c.Kind == tablet.ChangeMarked || c.Kind&tablet.Creations != 0 && c.Modified < t.UnixMilli()
	}
	for _, isAside := range []bool{false, true} {
		for after, more := (tablet.ChangeID{}), true; more; {
			var page []tablet.Change
			if page, more, err = s.cfg.Backend.ListChanges(ctx, b.ID(), isAside, after, tablet.MaxPage); err != nil || slices.ContainsFunc(page, isOld) {
				return false, err
			}
			if len(page) == 0 {
				break
			}
			after = page[len(page)-1].ChangeID
		}
	}
	return true, nil
}

// maxNamed bounds the identities that a pairing lists.
const maxNamed = 100

// unsharedIdentities names the identities and keys that the source's first catalog may remove.
func (s *Service) unsharedIdentities(ctx context.Context, in *inbound) (names []string, err error) {
	snapshot, err := s.cfg.Directory.Latest(ctx)
	if err != nil || !in.HadData || !in.Since.IsZero() {
		return nil, err
	}
	a := &applier{Service: s, in: in}
	isNew := func(created time.Time) bool { return !created.Before(in.Shared.Truncate(time.Second)) } // dates have whole seconds
	for _, e := range snapshot.Export() {
		if !a.isFollowed(e.Account) || isPairingUser(&e.Entity) {
			continue
		}
		if e.ID != iam.AccountID(s.cfg.FirstAccount) && isNew(e.Entity.Created) {
			names = append(names, fmt.Sprint(e.Kind, " ", e.Entity.Name))
		}
		for _, k := range e.Entity.Keys {
			if isNew(k.Created) {
				names = append(names, "key "+k.ID+" of "+e.Entity.Name)
			}
		}
	}
	if len(names) > maxNamed {
		names = append(names[:maxNamed], fmt.Sprint(len(names)-maxNamed, " more"))
	}
	return names, nil
}
