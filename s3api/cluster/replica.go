package cluster

import (
	"context"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/objects"
)

// This file changes the records of replicas. See "Replicas" in chain/tablet/DESIGN.md.

// replicaEnded returns the error for a run that a replica, or a former one, does not admit.
func (r *request) replicaEnded(m tablet.Migration) error {
	if m.State == tablet.MigrationFinished || m.State == tablet.ReplicaRewinding {
		return r.conflict("ReplicaPromoted", "has been promoted, and accepts no more copies")
	}
	return r.conflict("MigrationSuperseded", "is a replica that accepts only another run")
}

func (r *request) requireReplicas() error {
	if r.c.cfg.Feature() < chain.FeatureChanges {
		return r.fail(objects.KindNeedsUpgrade, "", nil)
	}
	return nil
}

// NewRun returns a number for tablet.Migration.Run.
func (c *Cluster) NewRun() (uint64, error) { return c.request("new run", "", "").newRun() }

// BucketRecord returns the record of a bucket.
func (c *Cluster) BucketRecord(ctx context.Context, bucket string) (*tablet.Record, error) {
	return c.request("bucket record", bucket, "").activeRecord(ctx)
}

// CreateReplica creates a bucket that no client can have written to. It chooses the id, the state and the generation of the record.
func (c *Cluster) CreateReplica(ctx context.Context, rec tablet.Record) (err error) {
	r := c.request("create replica", rec.Name, "")
	if err := r.requireReplicas(); err != nil {
		return err
	}
	if rec.ID, err = c.ids.newID(); err != nil {
		return r.fail(objects.KindInternal, "", err)
	}
	rec.State, rec.Generation = tablet.RecordActive, 1
	now, isCreated, err := r.compareAndSet(ctx, nil, &rec)
	if err != nil {
		return err
	}
	if !isCreated {
		return r.fail(objects.KindBucketExists, "", nil)
	}
	return r.publish(ctx, now)
}

// ChangeReplica changes who may write to a bucket, or its owner, date, versioning or object lock. change may run several times.
// When ChangeReplica returns nil, all tablets obey the new record.
func (c *Cluster) ChangeReplica(ctx context.Context, bucket string, change func(*tablet.Record) error) error {
	r := c.request("change replica", bucket, "")
	if err := r.requireReplicas(); err != nil {
		return err
	}
	return r.changeRecord(ctx, change)
}

// RenameReplica is like ChangeReplica, and moves the bucket to another name in the same step. It loses its settings. The error has
// KindBucketExists if the name is taken.
func (c *Cluster) RenameReplica(ctx context.Context, bucket, name string, change func(*tablet.Record) error) error {
	r := c.request("rename replica", bucket, "")
	rec, err := r.activeRecord(ctx)
	if err != nil {
		return err
	}
	next := withState(rec, tablet.RecordActive)
	if err := change(next); err != nil {
		return err
	}
	if err := r.probeTablets(ctx, refOf(rec)); err != nil {
		return err
	}
	next.Name = name
	move := &tablet.SetRecord{Old: rec.Version(), New: next, MoveTo: recordName(name)}
	a, err := r.send(ctx, tablet.Command{Key: recordName(bucket), Action: move})
	c.buckets.drop(bucket)
	switch {
	case err != nil:
		return err
	case a.Status == tablet.CompareFailed:
		return r.fail(objects.KindConflict, "", errBucketChanges)
	case a.Status == tablet.PreconditionFailed:
		return c.request(r.op, name, "").fail(objects.KindBucketExists, "", nil)
	case a.Status != tablet.StatusOK:
		return r.statusError(a.Status, objects.Condition{})
	}
	return c.request(r.op, name, "").publish(ctx, a.Record)
}

// RequireUnused returns an error of KindBucketState if the bucket has a version or an upload.
func (c *Cluster) RequireUnused(ctx context.Context, bucket string) error {
	return c.request("require unused", bucket, "").requireUnused(ctx)
}

// AbortUploadsBefore aborts the uploads that began before a time. In a replica, ctx must have the Import of its run.
func (c *Cluster) AbortUploadsBefore(ctx context.Context, bucket string, t time.Time) error {
	return c.request("abort uploads", bucket, "").eachUploadPage(ctx, "", func(uploads []objects.Upload) error {
		var old []objects.Upload
		for _, u := range uploads {
			if u.Initiated.Before(t) {
				old = append(old, u)
			}
		}
		return c.abortEach(ctx, old)
	})
}
