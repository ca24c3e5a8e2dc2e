package cluster

import (
	"cmp"
	"context"
	"errors"
	"iter"

	"catena/chain/tablet"
	"catena/s3api/objects"
)

// This file reads and changes what a standby keeps. No S3 operation reaches it.

// Row is a current, version or kept row.
type Row = tablet.KeptItem

// ErrNotDue means that the time of a kept row is not over by the clocks of its tablet.
var ErrNotDue = errors.New("the kept version has not expired")

// KeptRows returns the kept rows of a bucket that follow a position, in order. An error is the last item.
func (c *Cluster) KeptRows(ctx context.Context, bucket, afterKey string, after tablet.KeptID) iter.Seq2[Row, error] {
	return c.keptRows(ctx, bucket, tablet.AskKept{AfterKey: afterKey, After: after, Max: tablet.MaxPage})
}

// KeptRowsOf is like KeptRows for one key.
func (c *Cluster) KeptRowsOf(ctx context.Context, bucket, key string) iter.Seq2[Row, error] {
	const fewRows = 16 // the page also has the rows of the following keys
	return func(yield func(Row, error) bool) {
		for it, err := range c.keptRows(ctx, bucket, tablet.AskKept{AfterKey: key, Max: fewRows}) {
			if err == nil && it.Key != key || !yield(it, err) {
				return
			}
		}
	}
}

func (c *Cluster) keptRows(ctx context.Context, bucket string, first tablet.AskKept) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		w := &listing{r: c.request("list kept", bucket, ""), key: first.AfterKey}
		for ask := first; ; {
			res, err := w.ask(ctx, ask)
			if err != nil {
				yield(Row{}, err)
				return
			}
			for _, it := range res.Kept {
				ask.AfterKey, ask.After = it.Key, it.Row.KeptID()
				if !yield(it, nil) {
					return
				}
			}
			if !res.More && !w.next(&res) {
				return
			}
		}
	}
}

// VersionRows returns the versions of a bucket, in the order of keys and newest first. An error is the last item. The caller may
// change the keys that the sequence has passed.
func (c *Cluster) VersionRows(ctx context.Context, bucket string) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		r := c.request("list rows", bucket, "")
		for ask := (tablet.AskVersions{Max: tablet.MaxPage, Rows: true}); ; {
			var page []Row
			key, version, err := r.eachVersion(ctx, ask, func(it *tablet.VersionItem) error {
				page = append(page, Row{Key: it.Key, Row: *it.Row})
				return nil
			})
			if err != nil {
				yield(Row{}, err)
				return
			}
			for _, row := range page {
				if !yield(row, nil) {
					return
				}
			}
			ask.AfterKey, ask.AfterVersion = key, version
			if key == "" {
				return
			}
		}
	}
}

// GetKept is like Get for a kept row.
func (c *Cluster) GetKept(ctx context.Context, bucket string, it *Row) (objects.Object, error) {
	r := c.request("get", bucket, it.Key)
	r.version, r.kept = it.Row.VersionID, it.Row.KeptID()
	return r.openObject(ctx)
}

// Reinstate makes a version the newest of its key. It works on a full store. In a rewind, ctx must have the Import of its run.
func (c *Cluster) Reinstate(ctx context.Context, bucket, key string, a tablet.Reinstate) error {
	r := c.request("reinstate", bucket, key)
	r.version = a.Version
	return r.changeImported(ctx, &a)
}

// HideOnlyCopy removes a version from a replica, whose kept row then does not expire. Only the mode Compliance prevents that.
// ctx must have the Import of the replica's run.
func (c *Cluster) HideOnlyCopy(ctx context.Context, bucket, key, version string) error {
	r := c.request("hide only copy", bucket, key)
	r.version = version
	return r.changeImported(ctx, &tablet.DeleteObject{Version: version, Bypass: true, IsOnlyCopy: true})
}

// DropKept removes a kept row with its bytes. It returns ErrNotDue, or an error of KindLocked, if the row must stay.
func (c *Cluster) DropKept(ctx context.Context, bucket, key string, a tablet.DropKept) error {
	r := c.request("drop kept", bucket, key)
	ref, err := r.lookup(ctx)
	if err != nil {
		return err
	}
	ans, err := r.command(ctx, ref, 0, &a)
	if err == nil && ans.Status == tablet.NotDue {
		return ErrNotDue
	}
	if err != nil {
		return err
	}
	return r.statusError(ans.Status, objects.Condition{})
}

// requireNothingKept refuses the deletion of a bucket that looks empty to clients. Its tablets would refuse to close it.
func (r *request) requireNothingKept(ctx context.Context, rec *tablet.Record) error {
	if !rec.Migration.IsReplication {
		return nil
	}
	for _, err := range r.c.KeptRows(ctx, r.bucket, "", tablet.KeptID{}) {
		return cmp.Or(err, r.conflict("BucketNotEmpty", "has versions that this site has kept as a standby. See `catena replicate kept`"))
	}
	return nil
}
