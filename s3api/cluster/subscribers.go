package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/objects"
)

// ErrSubscribers is the cause of an error if a bucket cannot have the subscribers that were asked for.
var ErrSubscribers = errors.New("invalid rules for changes")

// Subscribers returns the feeds of a bucket. It first completes a change that has stopped halfway, so all later writes are recorded.
func (c *Cluster) Subscribers(ctx context.Context, bucket string) ([]tablet.Feed, error) {
	r := c.request("subscribers", bucket, "")
	rec, err := r.activeRecord(ctx)
	if err != nil {
		return nil, err
	}
	if len(rec.Subscribers) > 0 && !c.buckets.isPublished(rec) {
		if err := r.publish(ctx, rec); err != nil {
			return nil, r.fail(objects.KindUnavailable, "", err)
		}
	}
	var feeds []tablet.Feed
	row := rec.Row()
	for i := range row.Subscribers {
		feeds = append(feeds, row.Feed(rec.ID, &row.Subscribers[i]))
	}
	return feeds, nil
}

// ChangeSubscribers replaces the subscribers of a bucket with the result of change, which may be called several times. Those with the
// ID 0 are new, and get an ID and a slot. The others keep their backlogs. When it returns nil, all tablets record for the new list.
func (c *Cluster) ChangeSubscribers(ctx context.Context, bucket string, change func(old []tablet.Subscriber) ([]tablet.Subscriber, error)) error {
	r := c.request("change subscribers", bucket, "")
	return r.changeRecord(ctx, func(rec *tablet.Record) error {
		next, err := change(cloneSubscribers(rec.Subscribers))
		if err != nil {
			return err
		}
		if len(next) > 0 && c.cfg.Feature() < chain.FeatureChanges {
			return r.fail(objects.KindNeedsUpgrade, "", nil)
		}
		next = slices.Clone(next)
		if err := c.assignSlots(next, rec.Subscribers); err != nil {
			return r.fail(objects.KindInternal, "", err)
		}
		if err := tablet.CheckSubscribers(next); err != nil {
			return fmt.Errorf("%w: %w", ErrSubscribers, err)
		}
		rec.Subscribers = next
		if len(next) > 0 {
			rec.Name = bucket // readers learn it from the bucket rows
		}
		return nil
	})
}

func cloneSubscribers(list []tablet.Subscriber) []tablet.Subscriber {
	list = slices.Clone(list)
	for i := range list {
		list[i].Filters, list[i].Settings = slices.Clone(list[i].Filters), slices.Clone(list[i].Settings)
	}
	return list
}

// assignSlots completes the new subscribers of a list. It avoids the slots of those that leave, because their rows are still there.
func (c *Cluster) assignSlots(list, old []tablet.Subscriber) error {
	for i := range list {
		if list[i].ID != 0 {
			continue
		}
		id, err := c.ids.newID()
		if err != nil {
			return err
		}
		slot := freeSlot(slices.Concat(list, old))
		if slot == tablet.MaxSubscribers {
			slot = freeSlot(list)
		}
		list[i].ID, list[i].Slot = binary.BigEndian.Uint64(id[:])|1, slot
	}
	return nil
}

// freeSlot returns the lowest slot that no subscriber has, or tablet.MaxSubscribers.
func freeSlot(list []tablet.Subscriber) (slot uint8) {
	for slices.ContainsFunc(list, func(s tablet.Subscriber) bool { return s.ID != 0 && s.Slot == slot }) && slot < tablet.MaxSubscribers {
		slot++
	}
	return slot
}

// origin returns the origin of a command to a bucket with subscribers, or nil if the command can add no change row.
func (r *request) origin(ctx context.Context, a tablet.Action) *tablet.Origin {
	if !tablet.RecordsChanges(a) {
		return nil
	}
	o := objects.OriginOf(ctx)
	if r.isCopy {
		o.Kind = tablet.ChangeCopy
	}
	o.Shorten()
	return &o
}
