package cluster

import (
	"cmp"
	"context"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/tablet"
)

// FeedBacklog is the backlog of a feed in all its tablets.
type FeedBacklog struct {
	tablet.Feed
	tablet.Backlog
	// Fill is the used share of the bound in the fullest tablet, by pending rows or by those that are set aside.
	// It reflects a bound that the free space has lowered.
	Fill float64
	// LacksSpace is tablet.BacklogItem.LacksSpace of any tablet.
	LacksSpace bool
	// CompleteUntil is a time before which all changes are handled. Rows that are set aside and unacknowledged drops hold it back.
	CompleteUntil time.Time

	// drops has Backlog.Dropped for the first key of each tablet with unacknowledged drops.
	drops map[string]int64
}

// Backlogs returns the backlogs of a bucket's feeds, ordered by the names of bucket and subscriber. If bucket is empty, it returns those of
// all buckets, and also those of deleted ones that have anything unhandled. It fails unless all their tablets answer.
func (c *Cluster) Backlogs(ctx context.Context, bucket string) ([]FeedBacklog, error) {
	r := c.request("backlogs", bucket, "")
	q := tablet.Query{Ask: tablet.AskBacklogs{All: bucket == ""}}
	if bucket != "" {
		rec, err := r.activeRecord(ctx)
		if err != nil || len(rec.Subscribers) == 0 {
			return nil, err
		}
		q.Bucket = rec.ID
	}
	if c.cfg.Feature() < chain.FeatureChanges {
		return nil, nil
	}
	sums := backlogSums{began: c.cfg.Now(), of: map[tablet.FeedID]*FeedBacklog{}}
	for {
		res, err := r.askCounted(ctx, q)
		if err != nil {
			return nil, err
		}
		sums.add(&res)
		_, isWithinBucket := nextTablet(q.Bucket, &res.ResponseHeader)
		switch {
		case res.Backlogs.More:
			q.Bucket, q.Key = res.Backlogs.Next, ""
		case isWithinBucket || bucket == "" && len(res.End) > 0:
			q.Bucket, q.Key = chain.ParseOwnerKey(res.End)
		default:
			return sums.list(), nil
		}
	}
}

// firstKeyOf returns the first key of a bucket in the tablet that has answered.
func firstKeyOf(bucket chain.BucketID, h *tablet.ResponseHeader) string {
	key, _ := (&chain.Tablet{Start: h.Start, End: h.End}).FirstKeyOf(bucket)
	return key
}

// askCounted sends a tablet.AskBacklogs. After a split, it first makes the tablet count its rows.
func (r *request) askCounted(ctx context.Context, q tablet.Query) (tablet.Result, error) {
	for {
		res, err := r.ask(ctx, q)
		if err != nil {
			return res, err
		}
		i := slices.IndexFunc(res.Backlogs.Items, func(it tablet.BacklogItem) bool { return it.IsPartial })
		if i < 0 {
			return res, nil
		}
		f := res.Backlogs.Items[i].Feed.ID()
		for isCounted := false; !isCounted; {
			a, err := r.c.sendEdits(ctx, f, firstKeyOf(f.Bucket, &res.ResponseHeader), tablet.EditChanges{})
			if err != nil {
				return res, err
			}
			isCounted = a.Existed
		}
	}
}

// backlogSums adds up the answers of tablets.
type backlogSums struct {
	// began precedes all queries.
	began time.Time
	of    map[tablet.FeedID]*FeedBacklog
}

func (s *backlogSums) add(res *tablet.Result) {
	for i := range res.Backlogs.Items {
		it := &res.Backlogs.Items[i]
		sum := s.of[it.Feed.ID()]
		if sum == nil {
			sum = &FeedBacklog{Feed: it.Feed, CompleteUntil: s.began, drops: map[string]int64{}}
			s.of[it.Feed.ID()] = sum
		}
		b := &it.Backlog
		sum.Add(*b)
		maxRows, maxBytes := it.Feed.Subscriber.Bound()
		maxBytes = min(maxBytes, cmp.Or(it.SpaceBound, maxBytes))
		sum.LacksSpace = sum.LacksSpace || it.LacksSpace
		sum.Fill = max(sum.Fill, float64(max(b.Rows, b.Aside))/float64(maxRows), float64(max(b.Bytes, b.AsideBytes))/float64(maxBytes))
		if since := b.UnhandledSince(); since != 0 && millis(since).Before(sum.CompleteUntil) {
			sum.CompleteUntil = millis(since)
		}
		if b.Dropped > b.Acknowledged {
			sum.drops[firstKeyOf(it.Feed.Bucket, &res.ResponseHeader)] = b.Dropped
		}
	}
}

func (s *backlogSums) list() (out []FeedBacklog) {
	for _, b := range s.of {
		if !b.IsDeleted || b.UnhandledSince() != 0 {
			out = append(out, *b)
		}
	}
	slices.SortFunc(out, func(a, b FeedBacklog) int {
		return cmp.Or(cmp.Compare(a.BucketName, b.BucketName), cmp.Compare(a.Subscriber.Name, b.Subscriber.Name), cmp.Compare(a.Subscriber.ID, b.Subscriber.ID))
	})
	return out
}

// AcknowledgeDrops acknowledges the dropped changes that a result of Backlogs has counted, and no later ones.
func (c *Cluster) AcknowledgeDrops(ctx context.Context, b *FeedBacklog) error {
	for key, dropped := range b.drops {
		if _, err := c.sendEdits(ctx, b.ID(), key, tablet.EditChanges{Acknowledged: dropped}); err != nil {
			return err
		}
	}
	return nil
}
