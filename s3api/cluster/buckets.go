package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/objects"
	"catena/s3api/quota"
)

// maxRanges limits the number of tablets of a bucket.
const maxRanges = 1 << 20

// updateTablets sends a bucket row to every tablet that has a part of the bucket. It finds them by
// the ranges in their answers, so that splits do not matter. It stops at the first tablet that
// refuses the row, and returns the status. A newer generation in a tablet is accepted unless the
// row closes the bucket.
func (r *request) updateTablets(ctx context.Context, id chain.BucketID, row tablet.BucketRow) (tablet.Status, error) {
	key := ""
	for range maxRanges {
		a, err := r.send(ctx, tablet.Command{Bucket: id, Key: key, Action: &tablet.SetBucket{Row: row}})
		if err != nil {
			return 0, err
		}
		if a.Status != tablet.StatusOK && (a.Status != tablet.NewerBucket || row.Closed) {
			return a.Status, nil
		}
		if !bytes.HasPrefix(a.End, id[:]) {
			return tablet.StatusOK, nil
		}
		key = string(a.End[len(id):])
	}
	return 0, r.fail(objects.KindInternal, "", fmt.Errorf("bucket %s has too many tablets", id))
}

// compareAndSet changes the bucket's record if it is still old. Otherwise it returns the current
// record and false.
func (r *request) compareAndSet(ctx context.Context, old *tablet.Record, next *tablet.Record) (now *tablet.Record, changed bool, err error) {
	a, err := r.send(ctx, tablet.Command{Key: recordName(r.bucket), Action: &tablet.SetRecord{Old: old.Version(), New: next}})
	if err != nil {
		return nil, false, err
	}
	switch a.Status {
	case tablet.StatusOK:
		return a.Record, true, nil
	case tablet.CompareFailed:
		return a.Record, false, nil
	}
	return nil, false, r.statusError(a.Status, objects.Condition{})
}

// withState returns a copy of the record with another state and the next generation.
func withState(rec *tablet.Record, state tablet.RecordState) *tablet.Record {
	n := *rec
	n.State, n.Generation = state, rec.Generation+1
	return &n
}

// CreateBucket implements objects.Backend.
func (c *Cluster) CreateBucket(ctx context.Context, b objects.Bucket) (objects.Bucket, error) {
	r := c.request("create bucket", b.Name, "")
	id, err := c.ids.newID()
	if err != nil {
		return b, r.fail(objects.KindInternal, "", err)
	}
	rec := &tablet.Record{ID: id, State: tablet.RecordActive, Generation: 1, Owner: b.Owner, Region: b.Region}
	rec.Versioning, rec.Lock = tablet.Versioning(b.Versioning), bucketLockToRow(b.Lock)
	if b.Versioning != objects.Unversioned {
		if err := r.requireUpgrade(); err != nil {
			return b, err
		}
	}
	if b.IsLenient {
		if err := r.requireLeniency(); err != nil {
			return b, err
		}
		rec.Leniency = tablet.Lenient
	}
	if c.cfg.Feature() >= chain.FeatureRecovery {
		rec.Name = b.Name
	}
	if !b.Created.IsZero() {
		rec.Created = b.Created.UnixMilli()
	}
	if err := quota.FromContext(ctx).ChargeBucket(ctx); err != nil {
		return r.refuseUnlessExists(ctx, b, err)
	}
	for range maxBucketTries {
		now, changed, err := r.compareAndSet(ctx, nil, rec)
		switch {
		case objects.KindOf(err) == objects.KindFull:
			return r.refuseUnlessExists(ctx, b, err)
		case err != nil:
			return b, err
		case changed:
			return bucketOf(b.Name, now), r.publish(ctx, now)
		case now == nil:
			continue
		case now.State == tablet.RecordActive:
			return bucketOf(b.Name, now), r.fail(objects.KindBucketExists, "", nil)
		}
		if _, err := r.finishDelete(ctx, now); err != nil {
			return b, err
		}
	}
	return b, r.fail(objects.KindUnavailable, "", errBucketChanges)
}

// refuseUnlessExists returns the result of a CreateBucket that was refused for lack of space. A bucket that exists needs none.
func (r *request) refuseUnlessExists(ctx context.Context, b objects.Bucket, refusal error) (objects.Bucket, error) {
	if old, err := r.c.Bucket(objects.WithGuard(ctx, nil), b.Name); err == nil {
		return old, r.fail(objects.KindBucketExists, "", nil)
	}
	return b, refusal
}

// publish sends the row of a new or changed record to the bucket's tablets. If it fails, later operations on the bucket complete
// it. But the record has already changed, which the client cannot know, so the error is KindUnknown.
func (r *request) publish(ctx context.Context, rec *tablet.Record) error {
	status, err := r.updateTablets(ctx, rec.ID, rec.Row())
	if err != nil {
		return r.fail(objects.KindUnknown, "", err)
	}
	if status == tablet.StatusOK {
		r.c.buckets.set(r.bucket, rec)
		r.c.buckets.setPublished(rec)
	}
	return r.statusError(status, objects.Condition{})
}

func bucketOf(name string, r *tablet.Record) objects.Bucket {
	return objects.Bucket{
		ID: r.ID, Name: name, Owner: r.Owner, Region: r.Region, Created: millis(r.Created),
		Versioning: objects.Versioning(r.Versioning), Lock: bucketLockOfRow(r.Lock), IsMigrating: r.Migration.IsUnfinished(),
		IsLenient: r.Leniency == tablet.Lenient,
	}
}

// Bucket implements objects.Backend. It always reads the record.
//
// A change of versioning or object lock may have stopped before it reached all tablets. Bucket completes it first, because
// the caller relies on the protection that it reports.
func (c *Cluster) Bucket(ctx context.Context, name string) (objects.Bucket, error) {
	r := c.request("bucket", name, "")
	rec, err := r.activeRecord(ctx)
	if err != nil {
		return objects.Bucket{}, err
	}
	if rec.Versioning != tablet.Unversioned && !c.buckets.isPublished(rec) {
		if err := r.publish(ctx, rec); err != nil {
			return objects.Bucket{}, r.fail(objects.KindUnavailable, "", err)
		}
	}
	return bucketOf(name, rec), nil
}

// deletion is the result of an attempt to delete a bucket.
type deletion uint8

const (
	deleted    deletion = 1 // this request deleted the bucket
	gone       deletion = 2 // another request deleted it
	notEmpty   deletion = 3 // it is not empty, and this request opened it again
	superseded deletion = 4 // another request changed the record
)

// finishDelete finishes the deletion of a bucket whose record is in the state DELETING. It closes
// the bucket in every tablet and then deletes the record. If a tablet is not empty, it makes the
// bucket active again. It stops if it loses a compare-and-set or finds a newer generation.
func (r *request) finishDelete(ctx context.Context, rec *tablet.Record) (deletion, error) {
	r.c.buckets.drop(r.bucket)
	status, err := r.updateTablets(ctx, rec.ID, rec.Row())
	if err != nil {
		return 0, err
	}
	switch status {
	case tablet.StatusOK:
		_, changed, err := r.compareAndSet(ctx, rec, nil)
		if err != nil || changed {
			return deleted, err
		}
		return r.afterConflict(ctx, rec)
	case tablet.NotEmpty:
		now, changed, err := r.compareAndSet(ctx, rec, withState(rec, tablet.RecordActive))
		if err != nil || !changed {
			return superseded, err
		}
		_, err = r.updateTablets(ctx, now.ID, now.Row())
		return notEmpty, err
	case tablet.NewerBucket:
		return superseded, nil
	}
	return 0, r.statusError(status, objects.Condition{})
}

// afterConflict returns what another request has done to the record.
func (r *request) afterConflict(ctx context.Context, rec *tablet.Record) (deletion, error) {
	now, err := r.record(ctx)
	if err == nil && (now == nil || now.ID != rec.ID) {
		return gone, nil
	}
	return superseded, err
}

// DeleteBucket implements objects.Backend. If another request has started a deletion, DeleteBucket
// finishes it. Both then report success.
//
// A tablet refuses to close a bucket with uploads, so none can be left behind. If an upload or a version arrives after
// abortUploads, the next try aborts the upload or finds the version.
func (c *Cluster) DeleteBucket(ctx context.Context, name string) error {
	r := c.request("delete bucket", name, "")
	for range maxBucketTries {
		rec, err := r.record(ctx)
		if err != nil {
			return err
		}
		if rec == nil {
			c.buckets.drop(name)
			return r.fail(objects.KindNoSuchBucket, "", nil)
		}
		if err := objects.GuardOf(ctx).CheckWrite(ctx, r.bucket, rec.ID); err != nil {
			return err
		}
		if err := r.checkDeleter(ctx, rec.Migration); err != nil {
			return err
		}
		began := false
		if rec.State == tablet.RecordActive {
			if err := r.probeTablets(ctx, refOf(rec)); err != nil {
				return err
			}
			if err := r.requireNothingKept(ctx, rec); err != nil {
				return err
			}
			if err := r.abortUploads(ctx); err != nil {
				return err
			}
			c.buckets.drop(name)
			if rec, began, err = r.compareAndSet(ctx, rec, withState(rec, tablet.RecordDeleting)); err != nil {
				return err
			}
			if !began {
				continue // another request was faster
			}
		}
		how, err := r.finishDelete(ctx, rec)
		switch {
		case err != nil:
			return r.unknownOutcome(err)
		case how == deleted, how == gone && began:
			return nil
		case how == gone:
			return r.fail(objects.KindNoSuchBucket, "", nil)
		}
	}
	return r.fail(objects.KindConflict, "", errBucketChanges)
}

// unknownOutcome returns the error of an interrupted deletion. The next operation on the bucket
// finishes it, so the outcome is unknown.
func (r *request) unknownOutcome(err error) error {
	var e *objects.Error
	if errors.As(err, &e) && e.Kind == objects.KindUnavailable {
		return r.fail(objects.KindUnknown, "", err)
	}
	return err
}

// ListBuckets implements objects.Backend.
func (c *Cluster) ListBuckets(ctx context.Context, l objects.ListBuckets) (objects.BucketPage, error) {
	r := c.request("list buckets", "", "")
	var page objects.BucketPage
	after := l.After
	for {
		res, err := r.read(ctx, tablet.Query{Key: recordName(l.Prefix), Ask: tablet.AskRecords{
			Owner: l.Owner, Prefix: l.Prefix, After: after, Max: l.Max + 1 - len(page.Buckets),
		}})
		if err != nil {
			return page, err
		}
		if res.Status != tablet.StatusOK {
			return page, r.statusError(res.Status, objects.Condition{})
		}
		for i := range res.Records.Records {
			rec := &res.Records.Records[i]
			if rec.Record.Migration.State != tablet.ReplicaDeleted {
				page.Buckets = append(page.Buckets, bucketOf(rec.Name, &rec.Record))
			}
		}
		if n := len(page.Buckets); n > l.Max {
			page.Buckets = page.Buckets[:l.Max]
			page.Next = page.Buckets[l.Max-1].Name
			return page, nil
		}
		if !res.Records.More {
			return page, nil
		}
		after = res.Records.Next
	}
}

// maxBucketIDs limits the result of BucketIDs.
const maxBucketIDs = 1000

// BucketIDs returns the ids of the first buckets, by name.
func (c *Cluster) BucketIDs(ctx context.Context) (map[string]chain.BucketID, error) {
	records := map[string]tablet.Record{}
	_, err := c.addBuckets(ctx, records, "")
	return idsOf(records), err
}

// AllBucketIDs is like BucketIDs, without a limit.
func (c *Cluster) AllBucketIDs(ctx context.Context) (map[string]chain.BucketID, error) {
	records, err := c.AllBuckets(ctx)
	return idsOf(records), err
}

// AllBuckets returns the records of all buckets, by name.
func (c *Cluster) AllBuckets(ctx context.Context) (map[string]tablet.Record, error) {
	records := map[string]tablet.Record{}
	next, err := c.addBuckets(ctx, records, "")
	for next != "" {
		next, err = c.addBuckets(ctx, records, next)
	}
	return records, err
}

func idsOf(records map[string]tablet.Record) map[string]chain.BucketID {
	ids := make(map[string]chain.BucketID, len(records))
	for name, rec := range records {
		ids[name] = rec.ID
	}
	return ids
}

// addBuckets adds a page of buckets to records. It returns the name after which the next page begins, or "".
func (c *Cluster) addBuckets(ctx context.Context, records map[string]tablet.Record, after string) (next string, err error) {
	r := c.request("list buckets", "", "")
	res, err := r.read(ctx, tablet.Query{Key: recordName(""), Ask: tablet.AskRecords{After: after, Max: maxBucketIDs}})
	if err != nil {
		return "", err
	}
	if res.Status != tablet.StatusOK {
		return "", r.statusError(res.Status, objects.Condition{})
	}
	for _, rec := range res.Records.Records {
		records[rec.Name] = rec.Record
	}
	return res.Records.Next, nil
}
