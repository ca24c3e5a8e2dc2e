package cluster

import (
	"bytes"
	"context"
	"fmt"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/objects"
)

// The methods in this file read and change the change rows of a feed. They name its bucket by id, because it may be deleted.

// ask sends a query that needs no generation of its bucket, and must succeed.
func (r *request) ask(ctx context.Context, q tablet.Query) (tablet.Result, error) {
	res, err := r.read(ctx, q)
	if err != nil {
		return res, err
	}
	return res, r.statusError(res.Status, objects.Condition{})
}

// nextTablet returns the first key of a bucket in the tablet after the one that has answered. ok is false if there is none.
func nextTablet(bucket chain.BucketID, h *tablet.ResponseHeader) (key string, ok bool) {
	rest, ok := bytes.CutPrefix(h.End, bucket[:])
	return string(rest), ok
}

// AwaitChanges sends a query for activity to the tablet that owns start.
func (c *Cluster) AwaitChanges(ctx context.Context, start []byte, a tablet.AskActivity) (*tablet.ActivityResult, error) {
	bucket, key := chain.ParseOwnerKey(start)
	res, err := c.request("await changes", "", "").ask(ctx, tablet.Query{Bucket: bucket, Key: key, Ask: a})
	return res.Activity, err
}

// ReadChanges returns the next pending rows in the tablet that owns a key.
func (c *Cluster) ReadChanges(ctx context.Context, bucket chain.BucketID, key string, a tablet.AskChanges) (*tablet.ChangesResult, error) {
	res, err := c.request("read changes", "", "").ask(ctx, tablet.Query{Bucket: bucket, Key: key, Ask: a})
	return res.Changes, err
}

// ScanChanges returns a page of rows from the tablet that owns the key of a.After.
func (c *Cluster) ScanChanges(ctx context.Context, bucket chain.BucketID, a tablet.AskChangeList) (*tablet.ChangesResult, error) {
	res, err := c.request("scan changes", "", "").ask(ctx, tablet.Query{Bucket: bucket, Key: a.After.Key, Ask: a})
	return res.Changes, err
}

// ListChanges returns up to limit pending rows of a feed, or rows that are set aside, in the order of their keys. If more is set, there may be
// others after the last one. It scans the whole backlog if necessary, so it is not meant for polling.
func (c *Cluster) ListChanges(ctx context.Context, f tablet.FeedID, aside bool, after tablet.ChangeID, limit int) (page []tablet.Change, more bool, err error) {
	r := c.request("list changes", "", "")
	for len(page) < max(limit, 1) {
		a := tablet.AskChangeList{Slot: f.Slot, Aside: aside, After: after, Max: limit - len(page)}
		res, err := r.ask(ctx, tablet.Query{Bucket: f.Bucket, Key: after.Key, Ask: a})
		if err != nil {
			return nil, false, err
		}
		if feed := res.Changes.Feed; feed != nil && feed.ID() == f {
			page = append(page, res.Changes.Changes...)
		}
		after = res.Changes.Next
		if res.Changes.More {
			continue
		}
		key, ok := nextTablet(f.Bucket, &res.ResponseHeader)
		if !ok {
			return page, false, nil
		}
		after = tablet.ChangeID{Key: key}
	}
	return page, true, nil
}

// EditChanges applies edits to the rows of a feed, in any tablets. It can be repeated after an error.
func (c *Cluster) EditChanges(ctx context.Context, f tablet.FeedID, edits []tablet.Edit) error {
	for len(edits) > 0 {
		batch := edits[:min(len(edits), tablet.MaxEdits)]
		edits = edits[len(batch):]
		if err := c.FinishChanges(ctx, f, batch[0].Key, batch, tablet.Progress{}); err != nil {
			return err
		}
	}
	return nil
}

// FinishChanges is EditChanges for at most tablet.MaxEdits. It reports progress to the tablet that owns a key.
func (c *Cluster) FinishChanges(ctx context.Context, f tablet.FeedID, key string, edits []tablet.Edit, progress tablet.Progress) error {
	for {
		a, err := c.sendEdits(ctx, f, key, tablet.EditChanges{Edits: edits, Progress: progress})
		if err != nil {
			return err
		}
		var left []tablet.Edit
		for i, k := range a.Keys {
			switch k.Status {
			case tablet.RefusedTablet:
				left = append(left, edits[i])
			case tablet.NotFound:
				return fmt.Errorf("%w: bucket %s has no replica %d", ErrSubscribers, f.Bucket, f.Subscriber)
			}
		}
		if len(left) == 0 {
			return nil
		}
		key, edits, progress = left[0].Key, left, tablet.Progress{}
	}
}

// sendEdits sends one command for a feed to the tablet that owns a key.
func (c *Cluster) sendEdits(ctx context.Context, f tablet.FeedID, key string, act tablet.EditChanges) (tablet.Answer, error) {
	r := c.request("edit changes", "", "")
	act.Slot, act.Subscriber = f.Slot, f.Subscriber
	a, err := r.send(ctx, tablet.Command{Bucket: f.Bucket, Key: key, Action: &act})
	if err == nil && (a.Status != tablet.StatusOK || len(a.Keys) != len(act.Edits)) {
		err = r.fail(objects.KindInternal, "", errUnexpected(a.Status))
	}
	return a, err
}

// EditAllChanges applies tablet.EditResend or tablet.EditDiscard to all rows that are set aside, or tablet.EditRemove to all pending ones.
// It returns their number.
func (c *Cluster) EditAllChanges(ctx context.Context, f tablet.FeedID, verb tablet.EditVerb) (n int, err error) {
	var after tablet.ChangeID
	for {
		page, more, err := c.ListChanges(ctx, f, verb == tablet.EditResend || verb == tablet.EditDiscard, after, tablet.MaxEdits)
		if err != nil {
			return n, err
		}
		edits := make([]tablet.Edit, len(page))
		for i := range page {
			edits[i], after = tablet.Edit{ChangeID: page[i].ChangeID, Verb: verb}, page[i].ChangeID
		}
		if err := c.EditChanges(ctx, f, edits); err != nil {
			return n, err
		}
		n += len(page)
		if !more {
			return n, nil
		}
	}
}

// MarkChanged adds a row of the kind tablet.ChangeMarked for each key that has no row of a replica. The error is ErrSubscribers if
// the replica is gone.
func (c *Cluster) MarkChanged(ctx context.Context, f tablet.FeedID, keys []string) error {
	edits := make([]tablet.Edit, len(keys))
	for i, key := range keys {
		edits[i] = tablet.Edit{ChangeID: tablet.ChangeID{Key: key}, Verb: tablet.EditMark}
	}
	return c.EditChanges(ctx, f, edits)
}
