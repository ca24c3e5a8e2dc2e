package standby

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"catena/chain/tablet"
	"catena/s3api/bucketsetting"
	"catena/s3api/iam"
	"catena/s3api/objects"
)

// This file applies the buckets of a catalog at a standby: it creates them, copies their settings, and hides those that the source
// has deleted. A hidden bucket is renamed to NAME~DATE and keeps all its rows, so a promotion to an earlier time can bring it back.
//
// A bucket's tablet.Migration says who may write to it. Its Source names the pairing or the promotion, and its Run is the random
// number that each write must name.

// hiddenMark is in the name of a hidden bucket. No request of a client can have it in a name.
const hiddenMark = "~"

func hiddenName(name string, created int64) string { return fmt.Sprint(name, hiddenMark, created) }

// isDeletedBucket reports whether a name is that of a hidden bucket. A standby does not delete a bucket that the catalog lacks. It
// renames it, so that a promotion can bring it back.
func isDeletedBucket(name string) bool { return strings.Contains(name, hiddenMark) }

// inRun returns a context whose writes name a run, so that the bucket accepts them while it has that run.
func inRun(ctx context.Context, run uint64) context.Context {
	return objects.WithImport(ctx, objects.Import{Run: run, IsReplication: true})
}

// owns reports whether the applier may change a bucket.
func (a *applier) owns(m tablet.Migration) bool {
	if a.isPromotion() {
		return m.IsReplica() && m.Run == a.in.Attempt
	}
	return m.IsReplica() && m.Source == a.in.Pairing
}

// newMigration returns the state of a bucket that the applier creates or brings back.
func (a *applier) newMigration() (m tablet.Migration, err error) {
	m = tablet.Migration{IsReplication: true, Keep: a.in.Keep.Milliseconds(), Began: now().UnixMilli()}
	if a.isPromotion() {
		m.State, m.Source, m.Run = tablet.ReplicaRewinding, a.in.promotedSource(), a.in.Attempt
		return m, nil
	}
	m.State, m.Source = tablet.ReplicaFollowing, a.in.Pairing
	m.Run, err = a.cfg.Backend.NewRun()
	return m, err
}

func (a *applier) applyBuckets(ctx context.Context, want map[string]*bucket) error {
	records, err := a.cfg.Backend.AllBuckets(ctx)
	if err != nil {
		return err
	}
	for name, rec := range records {
		if a.rewound != nil && !a.owns(rec.Migration) {
			a.problems.add("bucket %s: it is still visible, because it was being created or migrated. `catena migrate finish` or `abandon` ends a migration", name)
		}
		isAtSource := want[name] != nil && want[name].Created == rec.Created
		if isAtSource || isDeletedBucket(name) || !a.owns(rec.Migration) {
			continue
		}
		if err := a.recordIfPermanent("bucket "+name, a.hide(ctx, name, rec.Created)); err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(want)) {
		if err := a.recordIfPermanent("bucket "+name, a.applyBucket(ctx, want[name])); err != nil {
			return err
		}
	}
	return nil
}

// hide hides a bucket that the catalog lacks. All its rows stay as they are.
func (a *applier) hide(ctx context.Context, name string, created int64) error {
	defer a.cfg.Authorizer.Forget(name)
	return a.cfg.Backend.RenameReplica(ctx, name, hiddenName(name, created), func(rec *tablet.Record) (err error) {
		m := &rec.Migration
		if !a.owns(*m) || rec.Created != created {
			return errFenced
		}
		m.State, m.Finished = tablet.ReplicaDeleted, now().UnixMilli()
		if !a.in.hasCatalog() { // no catalog of this source has had the bucket, so nothing shows that a client has deleted it
			m.Shared = nothingShared
		}
		if !a.isPromotion() { // fence the source's writes in flight
			m.Run, err = a.cfg.Backend.NewRun()
		}
		return err
	})
}

var errOwnBucket = errors.New("this site has a bucket of its own with that name")

func (a *applier) applyBucket(ctx context.Context, b *bucket) error {
	defer a.cfg.Authorizer.Forget(b.Name)
	if m := a.mapping(); b.Owner == m.From {
		b.Owner = m.To
	}
	rec, err := a.cfg.Backend.BucketRecord(ctx, b.Name)
	switch {
	case objects.KindOf(err) == objects.KindNoSuchBucket:
		err = a.addBucket(ctx, b)
	case err == nil && (!a.owns(rec.Migration) || rec.Created != b.Created):
		err = errOwnBucket
	}
	if err != nil {
		return err
	}
	var run uint64
	err = a.cfg.Backend.ChangeReplica(ctx, b.Name, func(rec *tablet.Record) error {
		if !a.owns(rec.Migration) {
			return errFenced
		}
		run, rec.Owner = rec.Migration.Run, b.Owner
		needs, isRewound := a.rewound[rec.ID]
		if !isRewound {
			needs = bucketNeeds{needsVersioning: rec.Versioning != tablet.Unversioned, needsLock: rec.Lock.Enabled}
		}
		setVersioning(rec, b.Versioning, b.Lock, needs)
		return nil
	})
	if err != nil {
		return err
	}
	for _, put := range bucketsetting.StandbyWrites() {
		put.Bucket, put.Value = b.Name, b.Settings[put.Name]
		if err := a.applySetting(inRun(ctx, run), put); err != nil {
			return err
		}
	}
	if err := a.applyLeniency(ctx, b); err != nil {
		return err
	}
	return a.applyQuota(ctx, b)
}

// applyLeniency copies whether the bucket accepts what S3 would refuse, such as keys with a leading slash. It fails while such keys
// are here. Their deletion may still be on its way, and the source retries.
func (a *applier) applyLeniency(ctx context.Context, b *bucket) error {
	_, err := a.cfg.Backend.SetLenient(ctx, b.Name, b.IsLenient, false)
	if objects.KindOf(err) == objects.KindNeedsUpgrade {
		a.problems.add("the compatibility of the bucket %s: run `catena upgrade` at the standby", b.Name)
		return nil
	}
	return a.recordIfPermanent("the compatibility of the bucket "+b.Name, err)
}

// setVersioning copies the versioning and object lock of the source, but keeps on what the bucket's versions need.
func setVersioning(rec *tablet.Record, v tablet.Versioning, lock tablet.BucketLock, needs bucketNeeds) {
	rec.Versioning, rec.Lock = v, lock
	if needs.needsVersioning && v == tablet.Unversioned {
		rec.Versioning = tablet.VersioningSuspended
	}
	if needs.needsLock {
		rec.Versioning, rec.Lock.Enabled = tablet.VersioningEnabled, true
	}
}

// addBucket brings back the bucket if it is kept, and otherwise creates it.
func (a *applier) addBucket(ctx context.Context, b *bucket) error {
	m, err := a.newMigration()
	if err != nil {
		return err
	}
	err = a.cfg.Backend.RenameReplica(ctx, hiddenName(b.Name, b.Created), b.Name, func(rec *tablet.Record) error {
		if !a.owns(rec.Migration) {
			return errFenced
		}
		m.Shared = rec.Migration.Shared
		rec.Migration = m
		return nil
	})
	if objects.KindOf(err) != objects.KindNoSuchBucket {
		return err
	}
	if err := a.checkMayChange(ctx); err != nil { // a new bucket has no run yet that could fence this
		return err
	}
	return a.cfg.Backend.CreateReplica(ctx, tablet.Record{
		Name: b.Name, Created: b.Created, Owner: b.Owner, Region: b.Region, Versioning: b.Versioning, Lock: b.Lock, Migration: m,
	})
}

func (a *applier) applySetting(ctx context.Context, put objects.PutSetting) error {
	if put.Name == objects.AccessSetting {
		put.Value = a.mapAccess(put.Value)
	}
	stored, err := a.cfg.Backend.Setting(ctx, put.Bucket, put.Name)
	if err != nil || bytes.Equal(stored.Value, put.Value) {
		return err
	}
	if err := a.requireRoom(ctx); err != nil {
		return err
	}
	err = a.cfg.Backend.PutSetting(ctx, put)
	if objects.KindOf(err) == objects.KindNeedsUpgrade {
		a.problems.add("the %s of the bucket %s: run `catena upgrade` at the standby", put.Name, put.Bucket)
		return nil
	}
	return err
}

// mapAccess renames the first account in a bucket's policy and ACL.
func (a *applier) mapAccess(value []byte) []byte {
	m := a.mapping()
	var fields map[string]any
	if m.From == m.To || json.Unmarshal(value, &fields) != nil {
		return value
	}
	for _, name := range []string{"policy", "acl"} {
		if text, ok := fields[name].(string); ok {
			fields[name] = m.Document(text)
		}
	}
	mapped, _ := json.Marshal(fields) // they were decoded from JSON
	return mapped
}

func (a *applier) applyQuota(ctx context.Context, b *bucket) error {
	account := iam.AccountID(b.Owner)
	if _, limit := a.cfg.Directory.SpaceLimits(b.Owner, b.Name); limit == b.Quota || !a.followsSource(account) {
		return nil
	}
	return a.update(ctx, func(tx *iam.Tx) error { return tx.SetSpaceQuota(account, b.Name, b.Quota) })
}
