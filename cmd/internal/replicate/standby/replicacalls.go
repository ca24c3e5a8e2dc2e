package standby

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"catena/chain/tablet"
	"catena/cmd/internal/copying/protocol"
	"catena/cmd/internal/replicate/replica"
	"catena/s3api/cluster"
	"catena/s3api/edge"
	"catena/s3api/iam"
	"catena/s3api/objects"
)

// This file serves the calls about one replica: a bucket that receives the versions of a bucket at another site, and refuses all
// other writers. At a standby, the catalog creates the replicas, and c.in is set. Elsewhere, the caller opens a single replica,
// which only the same user or role may use.
//
// Opening returns the bucket's run, the random number that each write must name.

func (c *call) newSource(prefix string) string {
	return replicaOwner{opener: c.caller.Entity.ID, source: c.Bucket.Source}.format(prefix)
}

// ownSource returns the source bucket that a single replica was opened for, and whether the caller may use the replica. Only the
// user or role that opened it may, and the root, which has all rights anyway.
func (c *call) ownSource(m tablet.Migration, prefix string) (source string, isOwn bool) {
	o, hasPrefix := parseReplicaOwner(m.Source, prefix)
	caller := c.caller.Entity
	return o.source, m.IsReplication && hasPrefix && (o.opener == caller.ID || caller.ID == iam.AccountID(c.cfg.FirstAccount))
}

// isFrom reports whether a single replica is that of the caller and its source.
func (c *call) isFrom(m tablet.Migration, prefix string) bool {
	source, isOwn := c.ownSource(m, prefix)
	return isOwn && source == c.Bucket.Source
}

func (c *call) versioning() (tablet.Versioning, tablet.BucketLock) {
	l := c.Bucket.Lock
	return tablet.Versioning(c.Bucket.Versioning), tablet.BucketLock{Enabled: l.Enabled, Mode: tablet.LockMode(l.Mode), Days: uint32(l.Days), Years: uint32(l.Years)}
}

// replicaRecord returns the record of the call's bucket, if that is a replica that the caller may use.
func (c *call) replicaRecord(ctx context.Context) (*tablet.Record, error) {
	rec, err := c.cfg.Backend.BucketRecord(ctx, c.Bucket.Name)
	if err != nil {
		return nil, err
	}
	_, isOwn := c.ownSource(rec.Migration, singleSource)
	switch m := rec.Migration; {
	case c.in != nil && m.Source != c.in.Pairing:
		return nil, cmp.Or(c.checkPairing(ctx), conflict("MigrationOtherData", "The standby has a bucket of its own with this name."))
	case c.in == nil && !isOwn:
		return nil, conflict("NoSuchMigration", "The bucket is not a replica, or that of another user.")
	case m.State != tablet.ReplicaFollowing:
		return nil, errPromoted()
	}
	return rec, nil
}

func (c *call) check(ctx context.Context) error {
	if c.in != nil {
		return nil
	}
	rec, err := c.cfg.Backend.BucketRecord(ctx, c.Bucket.Name)
	if objects.KindOf(err) == objects.KindNoSuchBucket {
		return nil
	}
	if err != nil {
		return err
	}
	return c.checkSingle(ctx, rec)
}

// checkSingle returns an error unless a bucket is or can become the replica of the call's source.
func (c *call) checkSingle(ctx context.Context, rec *tablet.Record) error {
	switch m := rec.Migration; {
	case c.isFrom(m, singleSource) && m.State == tablet.ReplicaFollowing, c.isFrom(m, startingSource) && m.IsReplica():
		return nil
	case c.isFrom(m, singleSource) && m.IsReplication:
		return errPromoted()
	case m.IsReplica():
		return conflict("MigrationOtherSource", "The bucket is the replica of another bucket, perhaps an earlier one of this name, or another user has begun it. "+
			"If its source is lost, get it back: run `catena replicate promote --bucket "+rec.Name+"` at the target, and then `catena migrate "+rec.Name+" --from TARGET` here.")
	case m.IsUnfinished():
		return conflict("MigrationOtherSource", "The bucket is being migrated from another source.")
	case c.Bucket.ID == rec.ID && c.Bucket.Source == replica.SourceOf(rec.Name, rec.Created): // the next case misses a bucket's first target
		return conflict("MigrationOtherData", "The target is the bucket itself, so the copies would form a loop.")
	case slices.ContainsFunc(rec.Subscribers, func(s tablet.Subscriber) bool { return s.IsReplica }):
		return conflict("MigrationOtherData", "The bucket is itself copied to a target, so the copies could form a loop.")
	case rec.Owner != c.req.Principal.ID:
		return conflict("MigrationOtherData", "The bucket belongs to another account.")
	}
	return c.requireUnused(ctx)
}

func (c *call) requireUnused(ctx context.Context) error {
	err := c.cfg.Backend.RequireUnused(ctx, c.Bucket.Name)
	if objects.KindOf(err) == objects.KindBucketState {
		return conflict("MigrationOtherData", "The bucket has objects or uploads of its own. A replica needs a missing or empty bucket: "+
			"name one in the URL, as in --to https://HOST/NAME. `catena migrate` fetches what this one has.")
	}
	return err
}

func (c *call) open(ctx context.Context) error {
	if c.in == nil {
		return c.openSingle(ctx)
	}
	rec, err := c.replicaRecord(ctx)
	v, lock := c.versioning()
	switch {
	case objects.KindOf(err) == objects.KindNoSuchBucket, err == nil && rec.Created != c.Bucket.Created.UnixMilli():
		return errBehind("The standby has not learned of the bucket yet.")
	case err != nil:
		return err
	case v != tablet.Unversioned && rec.Versioning == tablet.Unversioned, lock.Enabled && !rec.Lock.Enabled:
		return errBehind("The standby has not learned of the bucket's versioning or object lock yet.")
	}
	if err := c.openWindowIfDue(ctx); err != nil {
		return err
	}
	c.reply.Run = rec.Migration.Run
	return c.checkPairing(ctx) // a promotion may have missed a bucket that was being created
}

func (c *call) openSingle(ctx context.Context) error {
	name := c.Bucket.Name
	v, lock := c.versioning()
	if c.Bucket.Source == "" || v > tablet.VersioningSuspended || !c.Bucket.Lock.Allows(c.Bucket.Versioning) {
		return invalid("The source or its versioning is invalid.")
	}
	rec, err := c.cfg.Backend.BucketRecord(ctx, name)
	switch {
	case objects.KindOf(err) == objects.KindNoSuchBucket:
		err = c.createSingle(ctx)
	case err == nil && (!c.isFrom(rec.Migration, singleSource) || !rec.Migration.IsReplica()):
		err = c.takeBucket(ctx)
	}
	if err != nil {
		return err
	}
	err = c.cfg.Backend.ChangeReplica(ctx, name, func(rec *tablet.Record) error {
		if m := rec.Migration; !c.isFrom(m, singleSource) || !m.IsReplica() {
			return errBehind("The bucket has changed. Please try again.")
		}
		c.reply.Run = rec.Migration.Run
		setVersioning(rec, v, lock, bucketNeeds{needsVersioning: rec.Versioning != tablet.Unversioned, needsLock: rec.Lock.Enabled})
		return nil
	})
	if err != nil {
		return err
	}
	return c.followLeniency(ctx)
}

// followLeniency copies whether the bucket accepts what S3 would refuse. It leaves the setting as it is if it cannot change. That
// hides no object, whereas an error would stop all copies.
func (c *call) followLeniency(ctx context.Context) error {
	_, err := c.cfg.Backend.SetLenient(ctx, c.Bucket.Name, c.Bucket.IsLenient, false)
	if kind := objects.KindOf(err); kind == objects.KindNeedsUpgrade || kind == objects.KindBucketState {
		return nil
	}
	return err
}

func (c *call) createSingle(ctx context.Context) error {
	defer c.cfg.Authorizer.Forget(c.Bucket.Name)
	rec := tablet.Record{Name: c.Bucket.Name, Owner: c.req.Principal.ID}
	if err := c.freeze(&rec, c.newSource(singleSource)); err != nil {
		return err
	}
	if err := c.cfg.Backend.CreateReplica(ctx, rec); objects.KindOf(err) != objects.KindBucketExists {
		return err
	}
	return nil // another gateway of the source was faster
}

// takeBucket makes an empty bucket a replica. It checks again once nobody can write, and opens the bucket if a client was faster.
func (c *call) takeBucket(ctx context.Context) error {
	err := c.cfg.Backend.ChangeReplica(ctx, c.Bucket.Name, func(rec *tablet.Record) error {
		if err := c.checkSingle(ctx, rec); err != nil || rec.Migration.IsReplica() {
			return err
		}
		return c.freeze(rec, c.newSource(startingSource))
	})
	if err != nil {
		return err
	}
	used := c.requireUnused(ctx)
	if IsTemporary(used) {
		return used
	}
	return c.cfg.Backend.ChangeReplica(ctx, c.Bucket.Name, func(rec *tablet.Record) error {
		switch m := &rec.Migration; {
		case !c.isFrom(*m, startingSource) || !m.IsReplica(): // another request has decided
		case used != nil:
			m.State = tablet.MigrationFinished
		default:
			m.Source, m.Keep = c.newSource(singleSource), 0
		}
		return nil
	})
}

func (c *call) list(ctx context.Context) error {
	rec, err := c.replicaRecord(ctx)
	if err != nil {
		return err
	}
	l := objects.ListVersions{Bucket: c.Bucket.Name, Prefix: c.Prefix, AfterKey: c.After.Key, AfterVersion: c.After.Version, Max: tablet.MaxPage}
	if c.Key != "" {
		l.Prefix = c.Key // the key sorts before all others with this prefix
		if c.After.Key == "" {
			l.Max = fewVersions
		}
	}
	list := c.cfg.Backend.ListDetailed
	if c.FindsLost {
		list = c.cfg.Backend.ListChecked
	}
	page, err := list(ctx, rec.ID, l)
	if err != nil {
		return err
	}
	for i := range page.Versions {
		it := &page.Versions[i]
		if c.Key != "" && it.Key != c.Key {
			return nil
		}
		c.reply.Versions = append(c.reply.Versions, protocol.VersionOf(&it.Info, it.IsMarker))
		if it.IsLost || c.FindsLost && c.cfg.Replications.IsDamaged(cluster.ObjectName{Bucket: c.Bucket.Name, Key: it.Key}, it.VersionID) {
			c.reply.Lost = append(c.reply.Lost, i)
		}
	}
	c.reply.Next = protocol.Cursor{Key: page.NextKey, Version: page.NextVersion}
	return nil
}

// fewVersions is the size of the first page for one key. Many other keys may begin with it.
const fewVersions = 16

func (c *call) get(ctx context.Context) error {
	if _, err := c.replicaRecord(ctx); err != nil {
		return err
	}
	if c.Key == "" || c.Version == "" {
		return invalid("The key or the version is missing.")
	}
	o, err := c.cfg.Backend.Get(ctx, c.Bucket.Name, c.Key, c.Version)
	if err != nil {
		return err
	}
	size := o.Info().Size
	body, err := o.Range(ctx, 0, size)
	if err != nil {
		return errors.Join(err, o.Close())
	}
	c.response = &edge.Response{Length: size, Stream: &stream{object: o, body: body, frame: make([]byte, min(size+1, frameSize))}}
	return nil
}

const frameSize = 256 << 10

// stream is the body of a version. The backend verifies what it returns.
type stream struct {
	object objects.Object
	body   io.ReadCloser
	frame  []byte
}

// Next implements edge.Stream.
func (s *stream) Next() ([]byte, error) {
	n, err := io.ReadAtLeast(s.body, s.frame, 1)
	return s.frame[:n], err
}

// Close implements edge.Stream.
func (s *stream) Close() error { return errors.Join(s.body.Close(), s.object.Close()) }

// promoteSingle makes a single replica writable. It can be repeated.
func (s *Service) promoteSingle(ctx context.Context, name string) error {
	var run uint64
	err := s.cfg.Backend.ChangeReplica(ctx, name, func(rec *tablet.Record) (err error) {
		m := &rec.Migration
		switch {
		case s.cfg.Directory.Site().IsReadOnly:
			return refuse("this whole site is read-only: promote it without --bucket")
		case m.IsReplica():
			m.State = tablet.ReplicaRewinding // so the source learns of it, and adds no more uploads
			m.Run, err = s.cfg.Backend.NewRun()
			run = m.Run
		case !m.IsReplication:
			return refuse("the bucket %s is not a replica", name)
		}
		return err
	})
	if objects.KindOf(err) == objects.KindNoSuchBucket {
		return refuse("the bucket %s does not exist", name)
	}
	if err != nil || run == 0 {
		return err
	}
	return s.openForClients(ctx, name, run)
}

// openForClients ends the promotion of a bucket: it aborts the source's open uploads, and lets clients write. It fails unless the
// bucket still has the given run.
func (s *Service) openForClients(ctx context.Context, name string, run uint64) error {
	if err := s.cfg.Backend.AbortUploadsBefore(inRun(ctx, run), name, now().Add(time.Hour)); err != nil {
		return err
	}
	return s.cfg.Backend.ChangeReplica(ctx, name, func(rec *tablet.Record) error {
		if rec.Migration.Run != run {
			return errFenced
		}
		rec.Migration.State, rec.Migration.Finished = tablet.MigrationFinished, now().UnixMilli()
		return nil
	})
}
