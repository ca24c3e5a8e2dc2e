package cluster

import (
	"context"
	"encoding/binary"
	"maps"
	"net/http"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/objects"
	"catena/s3api/s3err"
)

// This file changes the state of a bucket's migration. See "Migration" in chain/tablet/DESIGN.md.

// progressSetting is the name of the setting with a migration's progress document.
const progressSetting = "migration"

// Migration is the migration of a bucket.
type Migration struct {
	Bucket string
	tablet.Migration
	// Progress is the last document of SaveMigrationProgress.
	Progress []byte
}

// NewMigration requests the start of a run.
type NewMigration struct {
	Bucket, Owner, Source string
	// Created becomes the bucket's date, unless it is zero.
	Created time.Time
}

// conflict returns an error of KindBucketState with a code of its own.
func (r *request) conflict(code s3err.Code, predicate string) error {
	cause := &s3err.Error{Code: code, Status: http.StatusConflict, Message: "The bucket " + r.bucket + " " + predicate + "."}
	return r.fail(objects.KindBucketState, "", cause)
}

// wrongWriter returns the error for a run that m does not admit.
func (r *request) wrongWriter(m tablet.Migration, run uint64) error {
	if run == 0 && m.IsReplica() {
		return r.conflict("BucketIsReplica", "is a replica, or this site has handed over to its standby, so it is read-only. See `catena replicate site`")
	}
	if run == 0 {
		return r.conflict("BucketMigrating", "is being copied from another store, and is read-only until `catena migrate finish`")
	}
	return r.runEnded(m)
}

func (r *request) runEnded(m tablet.Migration) error {
	if m.IsReplication {
		return r.replicaEnded(m)
	}
	switch m.State {
	case tablet.NoMigration:
		return r.conflict("NoSuchMigration", "has no migration")
	case tablet.MigrationFinished:
		return r.conflict("MigrationFinished", "has finished its migration")
	case tablet.MigrationAbandoned:
		return r.conflict("MigrationAbandoned", "is being deleted; `catena migrate abandon` completes that")
	}
	return r.conflict("MigrationSuperseded", "has been taken over by a newer run of `catena migrate`")
}

// migratedRecord returns the record of a bucket that has or had a migration.
func (r *request) migratedRecord(ctx context.Context) (*tablet.Record, error) {
	rec, err := r.activeRecord(ctx)
	if err == nil && (rec.Migration.State == tablet.NoMigration || rec.Migration.IsReplication) {
		err = r.runEnded(tablet.Migration{})
	}
	return rec, err
}

// Migrations returns the migrations of all buckets, sorted by name. It omits those that finished before a time.
func (c *Cluster) Migrations(ctx context.Context, since time.Time) (all []Migration, err error) {
	if c.cfg.Feature() < chain.FeatureImport {
		return nil, nil
	}
	records, err := c.AllBuckets(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(records)) {
		m := records[name].Migration
		if m.State == tablet.NoMigration || m.IsReplication || m.State == tablet.MigrationFinished && millis(m.Finished).Before(since) {
			continue
		}
		switch s, err := c.Setting(ctx, name, progressSetting); {
		case err == nil:
			all = append(all, Migration{name, m, s.Value})
		case objects.KindOf(err) != objects.KindNoSuchBucket:
			return nil, err
		}
	}
	return all, nil
}

// CheckMigration returns the error with which BeginMigration would refuse a request.
func (c *Cluster) CheckMigration(ctx context.Context, q NewMigration) error {
	r := c.request("check migration", q.Bucket, "")
	if c.cfg.Feature() < chain.FeatureImport {
		return r.fail(objects.KindNeedsUpgrade, "", nil)
	}
	rec, err := r.activeRecord(ctx)
	if err == nil {
		return r.checkBegin(ctx, rec, q)
	}
	if objects.KindOf(err) == objects.KindNoSuchBucket {
		return nil
	}
	return err
}

func (r *request) checkBegin(ctx context.Context, rec *tablet.Record, q NewMigration) error {
	switch m := rec.Migration; {
	case rec.Owner != q.Owner:
		return r.conflict("MigrationOtherData", "belongs to another account")
	case m.State == tablet.NoMigration:
		return r.requireUnused(ctx)
	case m.IsReplication:
		return r.conflict("MigrationOtherData", "is or was a replica")
	case m.Source != q.Source:
		return r.conflict("MigrationOtherSource", "has the source "+m.Source)
	case m.State > tablet.MigrationRunning:
		return r.runEnded(m)
	}
	return nil
}

// requireUnused returns an error of KindBucketState if the bucket has a version or an upload.
func (r *request) requireUnused(ctx context.Context) error {
	switch err := r.requireNoVersions(ctx); {
	case objects.KindOf(err) == objects.KindBucketNotEmpty:
		return r.conflict("MigrationOtherData", "has objects that no migration has written")
	case err != nil:
		return err
	}
	return r.eachUploadPage(ctx, "", func([]objects.Upload) error {
		return r.conflict("MigrationOtherData", "has unfinished uploads")
	})
}

// eachUploadPage calls fn with the bucket's uploads below a prefix, if it has any.
func (r *request) eachUploadPage(ctx context.Context, prefix string, fn func([]objects.Upload) error) error {
	for list := (objects.ListUploads{Bucket: r.bucket, Prefix: prefix, Max: abortBatch}); ; {
		page, err := r.c.ListUploads(ctx, list)
		if err == nil && len(page.Uploads) > 0 {
			err = fn(page.Uploads)
		}
		if err != nil || !page.Truncated {
			return err
		}
		list.AfterKey, list.AfterUpload = page.NextKey, page.NextUpload
	}
}

// abortImports aborts the uploads that runs have left.
func (r *request) abortImports(ctx context.Context, run uint64) error {
	ctx = objects.WithImport(ctx, objects.Import{Run: run})
	return r.eachUploadPage(ctx, "", func(uploads []objects.Upload) error { return r.c.abortEach(ctx, uploads) })
}

// newRun returns the number for a run. It is random, so that a late request does not match a new bucket of the same name.
func (r *request) newRun() (uint64, error) {
	id, err := r.c.ids.newID()
	if err != nil {
		return 0, r.fail(objects.KindInternal, "", err)
	}
	return binary.BigEndian.Uint64(id[:]) | 1, nil
}

// BeginMigration starts a run, and returns its number. It creates the bucket, takes an empty one, or resumes a migration from the
// same source. Afterwards every tablet refuses earlier runs and ordinary writers.
func (c *Cluster) BeginMigration(ctx context.Context, q NewMigration) (run uint64, err error) {
	r := c.request("begin migration", q.Bucket, "")
	if c.cfg.Feature() < chain.FeatureImport {
		return 0, r.fail(objects.KindNeedsUpgrade, "", nil)
	}
	if run, err = r.newRun(); err != nil {
		return 0, err
	}
	if _, err := c.CreateBucket(ctx, objects.Bucket{Name: q.Bucket, Owner: q.Owner}); err != nil && objects.KindOf(err) != objects.KindBucketExists {
		return 0, err
	}
	var state tablet.MigrationState
	err = r.changeRecord(ctx, func(rec *tablet.Record) error {
		if err := r.checkBegin(ctx, rec, q); err != nil {
			return err
		}
		if rec.Migration.State == tablet.NoMigration {
			rec.Migration = tablet.Migration{State: tablet.MigrationStarting, Source: q.Source, Began: c.cfg.Now().UnixMilli()}
		}
		rec.Migration.Run, state = run, rec.Migration.State
		return nil
	})
	switch {
	case err != nil:
		return 0, err
	case state == tablet.MigrationStarting:
		return run, r.confirmStart(ctx, run, q.Created)
	}
	return run, r.abortImports(ctx, run)
}

// confirmStart checks again that the bucket is empty, now that nobody can write. If a writer was faster, it opens the bucket again.
func (r *request) confirmStart(ctx context.Context, run uint64, created time.Time) error {
	used := r.requireUnused(ctx)
	if used != nil && objects.KindOf(used) != objects.KindBucketState {
		return used
	}
	err := r.changeRecord(ctx, func(rec *tablet.Record) error {
		switch {
		case rec.Migration.Run != run:
			return r.runEnded(rec.Migration)
		case used != nil:
			rec.Migration = tablet.Migration{}
			return nil
		case !created.IsZero():
			rec.Created = created.UnixMilli()
		}
		rec.Migration.State = tablet.MigrationRunning
		return nil
	})
	if err != nil {
		return err
	}
	return used
}

// SaveMigrationProgress stores a document for Migrations, if run is the newest one.
func (c *Cluster) SaveMigrationProgress(ctx context.Context, bucket string, run uint64, doc []byte) error {
	r := c.request("save progress", bucket, "")
	rec, err := r.migratedRecord(ctx)
	if err != nil {
		return err
	}
	if rec.Migration.Run != run {
		return r.runEnded(rec.Migration)
	}
	a, err := r.send(ctx, tablet.Command{Key: recordName(bucket), Run: run, Action: &tablet.SetSetting{Bucket: rec.ID, Name: progressSetting, Value: doc}})
	if err == nil && a.Status != tablet.StatusOK {
		return r.runEnded(rec.Migration)
	}
	return err
}

// FinishMigration opens a bucket for ordinary writers, and closes it for all runs. The newest run may repeat it.
func (c *Cluster) FinishMigration(ctx context.Context, bucket string, run uint64) error {
	r := c.request("finish migration", bucket, "")
	return r.changeRecord(ctx, func(rec *tablet.Record) error {
		switch m := &rec.Migration; {
		case m.Run == run && m.State == tablet.MigrationFinished:
			return nil
		case m.Run == run && m.State == tablet.MigrationRunning:
			m.State, m.Finished = tablet.MigrationFinished, c.cfg.Now().UnixMilli()
			return r.abortImports(ctx, run)
		}
		return r.runEnded(rec.Migration)
	})
}

// AbandonMigration ends an unfinished migration, and deletes the page of versions after a position. It returns the next position.
// After the last page it deletes the bucket, and returns empty strings.
//
// If the migration never got past its start, the bucket may have the data of others. It is then only opened again.
func (c *Cluster) AbandonMigration(ctx context.Context, bucket, afterKey, afterVersion string) (nextKey, nextVersion string, err error) {
	r := c.request("abandon migration", bucket, "")
	run, err := r.markAbandoned(ctx)
	if err != nil || run == 0 {
		return "", "", err
	}
	ctx = objects.WithImport(ctx, objects.Import{Run: run})
	page, err := c.ListVersions(ctx, objects.ListVersions{Bucket: bucket, AfterKey: afterKey, AfterVersion: afterVersion, Max: tablet.MaxDeleteKeys})
	if err != nil {
		return "", "", err
	}
	deletes := make([]objects.Delete, len(page.Versions))
	for i, v := range page.Versions {
		deletes[i] = objects.Delete{Key: v.Key, Version: v.VersionID}
	}
	if _, err = c.DeleteMany(ctx, bucket, deletes); err == nil && page.NextKey == "" {
		err = c.DeleteBucket(ctx, bucket) // it fails if a version is left
	}
	return page.NextKey, page.NextVersion, err
}

// markAbandoned returns the run that may empty the bucket, or 0 if it has opened the bucket again.
func (r *request) markAbandoned(ctx context.Context) (run uint64, err error) {
	err = r.changeRecord(ctx, func(rec *tablet.Record) (err error) {
		switch m := &rec.Migration; m.State {
		case tablet.ReplicaFollowing, tablet.ReplicaRewinding, tablet.ReplicaDeleted:
			return r.runEnded(tablet.Migration{})
		case tablet.NoMigration, tablet.MigrationFinished:
			return r.runEnded(*m)
		case tablet.MigrationStarting:
			*m = tablet.Migration{}
		case tablet.MigrationRunning:
			m.State = tablet.MigrationAbandoned
			m.Run, err = r.newRun()
		}
		run = rec.Migration.Run
		return err
	})
	return run, err
}

// checkDeleter returns an error unless the request may delete the bucket. Only AbandonMigration deletes an unfinished copy.
func (r *request) checkDeleter(ctx context.Context, m tablet.Migration) error {
	run := objects.ImportOf(ctx).Run
	if run == 0 && !m.IsUnfinished() || run == m.Run && (m.State == tablet.MigrationAbandoned || m.State == tablet.ReplicaDeleted) {
		return nil
	}
	return r.wrongWriter(m, run)
}
