package cluster

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/objects"
	"catena/s3api/stage"
)

// Cluster implements objects.Backend on top of chains. It is safe for concurrent use. Its only
// state are counters, and caches of existing buckets and of tablet times.
type Cluster struct {
	cfg     Config
	index   Index
	chunks  Chunks
	times   times
	buckets bucketCache
	hold    budget
	reads   readBudget
	buffers buffers
	missing missing

	ids       idSource
	space     diskSpace
	holder    holder
	prober    prober
	presenter presenter

	// whole is Config.Coder, or nil if that is no WholeReader.
	whole WholeReader
	// sealing is the part of hold that complete chunks use. No client can keep it.
	sealing atomic.Int64
	// inflight is the result of InflightBytes.
	inflight atomic.Int64
	limits   writeLimits
	// codedChunks counts the coded chunks that were written.
	codedChunks atomic.Int64
	// rewriteLogged is the Unix time of the last warning about a retried chunk. It limits them to one a second.
	rewriteLogged atomic.Int64
}

var _ objects.Backend = (*Cluster)(nil)

// New returns a Cluster.
func New(cfg Config) (*Cluster, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()
	c := &Cluster{cfg: cfg, index: cfg.Index, chunks: cfg.Chunks, buckets: newBucketCache()}
	c.ids = idSource{random: cfg.Random, now: cfg.Now}
	c.space = diskSpace{makeRoom: cfg.MakeRoom, stores: cfg.StoresOf}
	c.holder = holder{index: cfg.Index, every: cfg.HoldEvery}
	c.prober = prober{chunks: cfg.Chunks, buffers: &c.buffers}
	c.presenter = presenter{coding: cfg.Coding}
	c.limits.nearlyFull = cfg.NearlyFull
	c.hold.free = cfg.HoldBudget
	c.reads = readBudget{budget: budget{free: cfg.ReadBudget}, total: cfg.ReadBudget, piece: int64(cfg.ReadPiece)}
	c.whole, _ = cfg.Coder.(WholeReader)
	return c, nil
}

// request is an operation on a key. Its errors name both.
type request struct {
	c           *Cluster
	op          string
	bucket, key string
	// version is the id of the version that the request names, if any.
	version string
	// kept is set if that is in a kept row, which only a conversion reads.
	kept tablet.KeptID
	// account is the owner of the delete markers that it adds.
	account string
	// versioned reports whether the bucket had versions in the generation of the last command or query.
	versioned bool
	// code is that of the chunks that it writes, or zero if they are replicated.
	code chain.Code
	// minCoded is the size from which code applies to a blob.
	minCoded chain.Bound
	// mustCode makes a write fail rather than replicate a chunk.
	mustCode bool
	// class is the storage class that the request names, if any. classified is the metadata in its command whose code depends on that.
	class      string
	classified *tablet.Meta
	// keys belong to the version or upload that it reads or writes. part is the number of the part that it writes, or 0.
	keys *objectKeys
	part uint32
	// isCopy is set if the version that it creates has the content of another one.
	isCopy bool
	// addOnly makes its commands fail unless versioning is enabled in the generation that executes them.
	addOnly bool
	// reading tracks the read that the method object begins. Its caller must end it.
	reading read
	// opID is the op id of the request's command if it is derived from the client's token, and
	// else zero. See idempotentID.
	opID chain.OpID
	// foundDamage is set once the request counts in MissingReads.
	foundDamage atomic.Bool
}

func (c *Cluster) request(op, bucket, key string) *request {
	return &request{c: c, op: op, bucket: bucket, key: key, reading: read{of: c.cfg.InUse, key: key}}
}

// command sends an action to the head of the key's tablet. stamp is the lowest stamp of its
// chunks. If the generation of the bucket has changed, command retries with the new one. It does
// not continue in another bucket of the same name, because chunks and uploads belong to ref's
// bucket.
func (r *request) command(ctx context.Context, ref bucketRef, stamp int64, a tablet.Action) (tablet.Answer, error) {
	// Another gateway may have sent a command with the client's token before.
	cmd := tablet.Command{Op: r.opID, Repeat: !r.opID.IsZero(), Bucket: ref.id, Key: r.key, Stamp: stamp, Account: r.account, Action: a}
	if applyImport(ctx, &cmd); cmd.Run != 0 && cmd.Run != ref.migration.Run { // the head may be of a release without imports
		if _, err := r.checkWriter(ctx, ref); err != nil {
			return tablet.Answer{}, err
		}
	}
	for range maxBucketTries {
		if r.addOnly && !ref.keepsVersions {
			return tablet.Answer{}, r.fail(objects.KindBucketState, "versioning is not enabled", nil)
		}
		if err := objects.GuardOf(ctx).CheckWrite(ctx, r.bucket, ref.id); err != nil {
			return tablet.Answer{}, err
		}
		if err := r.checkLeniency(ctx, ref, a); err != nil {
			return tablet.Answer{}, err
		}
		cmd.BucketGen, cmd.Versioned, r.versioned = ref.gen, ref.versioned, ref.versioned
		if ref.hasSubscribers {
			cmd.Origin = r.origin(ctx, a)
		}
		cmd.IsKept = ref.migration.State == tablet.ReplicaFollowing && ref.migration.Keep > 0
		if ref.locking {
			cmd.Clock = r.c.cfg.Now().UnixMilli()
		}
		ans, err := r.send(ctx, cmd)
		if err == nil && ans.Status == tablet.WrongWriter {
			return ans, r.wrongWriter(ref.migration, cmd.Run)
		}
		if err != nil || ans.Status != tablet.RefusedBucket {
			return ans, err
		}
		next, err := r.reconcile(ctx, ref, ans.Start, ans.Bucket)
		if err != nil {
			return ans, err
		}
		if next.id != ref.id {
			// The bucket was deleted and created again. What was written belongs to the old one.
			// The client has to retry, and will then find the new one in the cache.
			return ans, r.fail(objects.KindUnavailable, "", fmt.Errorf("bucket %s was deleted, and its name now belongs to %s", ref.id, next.id))
		}
		ref = next
		r.reclassify(ref)
	}
	return tablet.Answer{}, r.fail(objects.KindUnavailable, "", errBucketChanges)
}

// maxSends is how often a refused first try is repeated with a newer time.
const maxSends = 5

// send sends a command until it gets an answer. Answers about malformed commands and old stamps
// become errors.
func (r *request) send(ctx context.Context, cmd tablet.Command) (tablet.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, r.c.cfg.CommandTimeout)
	defer cancel()
	owner := cmd.Owner()
	if cmd.Op.IsZero() {
		id, err := r.c.ids.newID()
		if err != nil {
			return tablet.Answer{}, r.fail(objects.KindInternal, "", err)
		}
		cmd.Op = id
	}
	began := r.c.cfg.Now()
	if !isRecent(r.c.times.lookup(owner).learnedAt, began) {
		// Other gateways may have advanced the time, so that the tablet would refuse the first try. If that
		// try were lost, its repetition would be refused too, with an unknown outcome.
		if _, err := r.read(ctx, tablet.Query{Bucket: cmd.Bucket, Key: cmd.Key, Ask: tablet.AskTime{}}); err != nil {
			return tablet.Answer{}, err
		}
	}
	for range maxSends {
		var a tablet.Answer
		end := beginWrite(ctx, stage.IndexWrite)
		err := r.c.space.commandWithRoom(ctx, cmd.Action, func() (err error) {
			cmd.ObservedTime = r.c.times.lookup(owner).time
			a, err = r.c.index.Do(ctx, owner, cmd)
			return err
		})
		end()
		r.c.times.learn(a.ResponseHeader, began, hasNewEntry(&cmd, &a)) // a refusal has a time too
		if err != nil {
			r.c.space.noteRefusal(ctx, err)
			return a, r.chainError(err, true)
		}
		stage.Add(ctx, stage.Sync, time.Duration(a.SyncNanos))
		stage.Add(ctx, stage.Hops, time.Duration(a.HopsNanos))
		switch a.Status {
		case tablet.RefusedObservedTime:
			continue // not executed; the answer contained the newer time
		case tablet.RefusedStamp:
			return a, r.fail(objects.KindUnavailable, cmp.Or(a.Detail, "the request took longer than a day"), nil)
		case tablet.RefusedInvalid:
			return a, r.fail(objects.KindInternal, "", fmt.Errorf("tablet refused malformed command: %s", a.Detail))
		}
		return a, nil
	}
	return tablet.Answer{}, r.fail(objects.KindUnavailable, "", fmt.Errorf("tablet time kept advancing past the command"))
}

// query queries the tail of the key's tablet, in the bucket's newest generation.
func (r *request) query(ctx context.Context, q tablet.Query) (tablet.Result, bucketRef, error) {
	var res tablet.Result
	ref, err := r.lookup(ctx)
	if err != nil {
		return res, ref, err
	}
	return r.queryIn(ctx, ref, q)
}

// queryIn is like query, but for a bucket that has already been looked up. If another bucket has
// replaced it meanwhile, queryIn continues with that one.
func (r *request) queryIn(ctx context.Context, ref bucketRef, q tablet.Query) (tablet.Result, bucketRef, error) {
	var res tablet.Result
	for range maxBucketTries {
		q.Bucket, q.BucketGen, r.versioned = ref.id, ref.gen, ref.versioned
		var err error
		if res, err = r.read(ctx, q); err != nil {
			return res, ref, err
		}
		if res.Status != tablet.RefusedBucket {
			return res, ref, objects.GuardOf(ctx).CheckRead(ctx, r.bucket, ref.id)
		}
		if ref, err = r.reconcile(ctx, ref, res.ResponseHeader.Start, res.Bucket); err != nil {
			return res, ref, err
		}
	}
	return res, ref, r.fail(objects.KindUnavailable, "", errBucketChanges)
}

// read sends a single query without checking the bucket.
func (r *request) read(ctx context.Context, q tablet.Query) (tablet.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, r.c.cfg.CommandTimeout)
	defer cancel()
	began := time.Now()
	res, err := r.c.index.Query(ctx, q.Owner(), q)
	stage.Record(ctx, stage.IndexRead, began)
	if err != nil {
		return res, r.chainError(err, false)
	}
	r.c.times.learn(res.ResponseHeader, r.c.cfg.Now(), false)
	if res.Status == tablet.RefusedInvalid {
		return res, r.fail(objects.KindInternal, "", fmt.Errorf("%w: %s", errInvalidQuery, res.Detail))
	}
	return res, nil
}
