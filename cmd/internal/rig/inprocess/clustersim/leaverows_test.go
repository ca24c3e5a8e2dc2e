package clustersim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/master"
	"catena/master/state"
	"catena/s3api/cluster"
	"catena/s3api/conversion"
	"catena/s3api/objects"
)

var (
	oldCode       = chain.Code{K: 2, M: 2}
	threeCopies   = state.LayoutSpec{Factor: 3}
	narrowerCode  = state.LayoutSpec{Code: chain.Code{K: 2, M: 1}, Factor: 3}
	keyOfCustomer = &objects.CustomerKey{7}
)

// The buckets of a mix, beside codedBucket.
const (
	lockedBucket, ownCodeBucket, copiesBucket, cloneBucket = "locked", "own-code", "copies", "clone"
	migratingBucket, standbyBucket, hiddenBucket           = "migrating", "standby", ".hidden"
	standbyRun                                             = 7
)

// mix is a cluster with rows of all kinds in oldCode. It knows what each version must contain.
type mix struct {
	*codedTest
	rng      *rand.Rand
	versions []*mixedVersion
	// runs has the run that may write to a bucket, if that is not open to clients.
	runs map[string]objects.Import
}

type mixedVersion struct {
	bucket, key, id string
	content         []byte
	customerKey     *objects.CustomerKey
	isKept          bool
}

// openUpload is an upload with the contents of its parts.
type openUpload struct {
	mixedVersion
	upload objects.Upload
	parts  []objects.CompletePart
}

func newMix(x *codedTest) *mix {
	return &mix{codedTest: x, rng: rand.New(rand.NewPCG(seed(x.T), 88)), runs: map[string]objects.Import{}}
}

func (x *mix) backend() *cluster.Cluster { return x.p().Backend }

func (x *mix) createBuckets() {
	for _, name := range []string{lockedBucket, ownCodeBucket, copiesBucket, cloneBucket, migratingBucket} {
		_, err := x.backend().CreateBucket(x.ctx, objects.Bucket{Name: name, Owner: "clustersim", Created: time.Now()})
		require.NoError(x, err)
	}
	require.NoError(x, x.backend().ChangeReplica(x.ctx, lockedBucket, func(r *tablet.Record) error {
		r.Versioning, r.Lock = tablet.VersioningEnabled, tablet.BucketLock{Enabled: true, Mode: tablet.LockMode(objects.Compliance), Days: 1}
		return nil
	}))
	require.NoError(x, x.backend().SetBucketCoding(x.ctx, ownCodeBucket, tablet.BucketCoding{Code: oldCode}))
	require.NoError(x, x.backend().SetBucketCoding(x.ctx, copiesBucket, tablet.BucketCoding{Default: tablet.DefaultReplicated}))
	run, err := x.backend().BeginMigration(x.ctx, cluster.NewMigration{Bucket: migratingBucket, Owner: "clustersim", Source: "elsewhere"})
	require.NoError(x, err)
	x.runs[migratingBucket] = objects.Import{Run: run}
	for _, name := range []string{standbyBucket, "to-hide"} {
		m := tablet.Migration{State: tablet.ReplicaFollowing, Run: standbyRun, IsReplication: true, Keep: 24 * 3600_000}
		require.NoError(x, x.backend().CreateReplica(x.ctx, tablet.Record{Name: name, Owner: "clustersim", Migration: m}))
		x.runs[name] = objects.Import{Run: standbyRun, IsReplication: true}
	}
}

// contextOf returns the context in which a version is written and read.
func (x *mix) contextOf(v *mixedVersion) context.Context {
	ctx := objects.WithCustomerKey(x.ctx, v.customerKey)
	if run, ok := x.runs[v.bucket]; ok {
		run.Version = &objects.ImportedVersion{ID: tablet.NullVersion, Modified: time.Now(), ETag: fmt.Sprintf("%032x", x.rng.Uint64())}
		return objects.WithImport(ctx, run)
	}
	return ctx
}

func (x *mix) metaOf(v *mixedVersion) (m objects.Meta) {
	if v.customerKey != nil {
		m.Encryption = objects.Encryption{Mode: objects.SSEC, CustomerKey: v.customerKey}
	}
	if v.bucket == copiesBucket {
		m.StorageClass = tablet.ClassCoded
	}
	return m
}

func (x *mix) content(size int) []byte { return Content(x.rng.Uint64(), size+x.rng.IntN(1000)) }

func (x *mix) putVersion(v mixedVersion, size int) *mixedVersion {
	v.content = x.content(size)
	info, err := x.backend().Put(x.contextOf(&v), objects.Put{Bucket: v.bucket, Key: v.key, Meta: x.metaOf(&v)}, newBody(v.content))
	require.NoError(x, err)
	return x.record(v, info)
}

// record adds a new version. It replaces the one with the same id, which a standby keeps.
func (x *mix) record(v mixedVersion, info objects.Info) *mixedVersion {
	v.id = info.VersionID
	x.versions = slices.DeleteFunc(x.versions, func(old *mixedVersion) bool {
		isReplaced := old.bucket == v.bucket && old.key == v.key && old.id == v.id
		old.isKept = old.isKept || isReplaced && x.runs[v.bucket].IsReplication
		return isReplaced && !old.isKept
	})
	x.versions = append(x.versions, &v)
	return &v
}

func (x *mix) beginUpload(v mixedVersion) *openUpload {
	u, err := x.backend().CreateUpload(x.contextOf(&v), objects.CreateUpload{Bucket: v.bucket, Key: v.key, Meta: x.metaOf(&v)})
	require.NoError(x, err)
	up := &openUpload{mixedVersion: v, upload: u}
	x.addPart(up, 5<<20)
	return up
}

func (u *openUpload) nextPart() objects.PutPart {
	return objects.PutPart{Bucket: u.bucket, Key: u.key, UploadID: u.upload.ID, Number: len(u.parts) + 1}
}

func (u *openUpload) add(part objects.Part, content []byte) {
	u.parts, u.content = append(u.parts, objects.CompletePart{Number: part.Number, ETag: part.ETag}), append(u.content, content...)
}

func (x *mix) addPart(u *openUpload, size int) {
	content := x.content(size)
	part, err := x.backend().PutPart(x.contextOf(&u.mixedVersion), u.nextPart(), newPart(content, u.upload))
	require.NoError(x, err)
	u.add(part, content)
}

func (x *mix) complete(u *openUpload) *mixedVersion {
	info, err := x.backend().Complete(x.contextOf(&u.mixedVersion), objects.Complete{Bucket: u.bucket, Key: u.key, UploadID: u.upload.ID, Parts: u.parts, Size: -1})
	require.NoError(x, err)
	return x.record(u.mixedVersion, info)
}

// generate writes each key of each bucket twice, in random forms. Each bucket gets a multipart object.
func (x *mix) generate() {
	x.createBuckets()
	for _, bucket := range []string{codedBucket, lockedBucket, ownCodeBucket, copiesBucket, migratingBucket, standbyBucket, "to-hide"} {
		multipart := x.rng.IntN(4)
		for i := range 4 {
			v := mixedVersion{bucket: bucket, key: fmt.Sprint("key", i%2)}
			if x.runs[bucket].Run == 0 && x.rng.IntN(2) == 0 {
				v.customerKey = keyOfCustomer
			}
			if i != multipart && (bucket != standbyBucket || i != 0) {
				x.putVersion(v, []int{100, 40_000, 1 << 20, 1 << 20, 1 << 20}[x.rng.IntN(5)])
				continue
			}
			u := x.beginUpload(v)
			x.addPart(u, []int{100, 40_000, 1 << 20}[x.rng.IntN(3)])
			x.complete(u)
		}
	}
	x.putVersion(mixedVersion{bucket: standbyBucket, key: "key1"}, 1<<20)
	x.putVersion(mixedVersion{bucket: standbyBucket, key: "key1"}, 100)
	x.putVersion(mixedVersion{bucket: lockedBucket, key: "manifest"}, 10<<20)
	require.NoError(x, x.backend().RenameReplica(x.ctx, "to-hide", hiddenBucket, func(r *tablet.Record) error {
		r.Migration.State = tablet.ReplicaDeleted
		return nil
	}))
	for _, v := range x.versions {
		if v.bucket == "to-hide" {
			v.bucket = hiddenBucket
		}
	}
}

// copyAll copies the versions of a bucket, whose groups are fenced, in all three ways.
func (x *mix) copyAll(bucket string) {
	for i, from := range slices.Clone(x.versions) {
		if from.bucket != bucket {
			continue
		}
		require.NoError(x, x.backend().Revive(x.ctx, objects.Revive{Bucket: bucket, Key: from.key, Version: from.id, Into: cloneBucket}))
		x.record(mixedVersion{bucket: cloneBucket, key: from.key, content: from.content, customerKey: from.customerKey}, objects.Info{VersionID: tablet.NullVersion})

		to := mixedVersion{bucket: ownCodeBucket, key: fmt.Sprint("copy", i), content: from.content}
		info, err := x.backend().Copy(x.ctx, objects.Copy{
			Bucket: to.bucket, Key: to.key, SourceBucket: bucket, SourceKey: from.key, SourceVersion: from.id, SourceCustomerKey: from.customerKey,
		})
		require.NoError(x, err)
		x.record(to, info)
	}
}

func (x *mix) copyPart(u *openUpload, key string) {
	part, err := x.backend().CopyPart(x.ctx, objects.CopyPart{PutPart: u.nextPart(), SourceBucket: codedBucket, SourceKey: key, Length: -1})
	require.NoError(x, err)
	u.add(part, x.contents[key])
}

func (x *codedTest) applyLayout(l state.LayoutSpec) {
	x.Helper()
	_, err := x.p().Operator.Propose(x.ctx, state.Proposal{Layout: &state.SetLayout{Layout: l}}, false)
	require.NoError(x, err)
	x.awaitTrue("the map has the layout", func() bool { return x.p().Coding().Code == l.Code })
}

func (x *codedTest) awaitTrue(what string, holds func() bool) {
	x.Helper()
	ctx, cancel := context.WithTimeout(x.ctx, 4*time.Minute)
	defer cancel()
	require.NoError(x, x.p().poll(ctx, what, 200*time.Millisecond, func() error {
		if !holds() {
			return fmt.Errorf("it is left: %+v, with %+v and %+v", x.p().Leaver.Remainder(), x.p().Conversion.Failures(), x.p().ConversionRoom.Shortage())
		}
		return nil
	}))
}

func (x *codedTest) awaitRemainder(what string, holds func(*conversion.Remainder) bool) {
	x.Helper()
	x.awaitTrue(what, func() bool {
		r := x.p().Leaver.Remainder()
		return r != nil && !r.At.IsZero() && holds(r)
	})
}

func (x *codedTest) awaitRetired() {
	x.Helper()
	x.awaitTrue("the code is retired", func() bool { return !x.p().Coding().Has(oldCode) })
}

// verifyAll reads all versions. It brings the kept ones back for that.
func (x *mix) verifyAll(wantCode chain.Code) {
	x.verify()
	require.Empty(x, runFsck(x.T, x.p()).Findings)
	for _, v := range x.versions {
		if !v.isKept {
			x.verifyVersion(v, wantCode)
		}
	}
	isKeptIn := func(bucket string) func(*mixedVersion) bool {
		return func(v *mixedVersion) bool { return v.isKept && v.bucket == bucket }
	}
	for _, bucket := range []string{standbyBucket, hiddenBucket} {
		if !slices.ContainsFunc(x.versions, isKeptIn(bucket)) {
			continue
		}
		require.NoError(x, x.backend().ChangeReplica(x.ctx, bucket, func(r *tablet.Record) error {
			r.Migration.State = tablet.ReplicaRewinding
			return nil
		}))
		x.verifyKept(bucket, wantCode)
		require.False(x, slices.ContainsFunc(x.versions, isKeptIn(bucket)), "a kept version is gone")
	}
}

func (x *mix) verifyKept(bucket string, wantCode chain.Code) {
	var rows []cluster.Row
	for row, err := range x.backend().KeptRows(x.ctx, bucket, "", tablet.KeptID{}) {
		require.NoError(x, err)
		rows = append(rows, row)
	}
	ctx := objects.WithImport(x.ctx, objects.Import{Run: standbyRun, IsReplication: true})
	for _, row := range rows { // the rows of a key are in the order of their writes
		o := &row.Row
		require.NoError(x, x.backend().Reinstate(ctx, bucket, row.Key, tablet.Reinstate{From: o.KeptID(), Version: o.VersionID, Birth: o.Birth()}))
		v := x.versions[slices.IndexFunc(x.versions, func(v *mixedVersion) bool { return v.isKept && v.bucket == bucket && v.key == row.Key })]
		x.verifyVersion(v, wantCode)
		v.isKept = false
	}
}

func (x *mix) verifyVersion(v *mixedVersion, wantCode chain.Code) {
	name := fmt.Sprintf("%s/%s, version %s", v.bucket, v.key, v.id)
	_, got, err := getVersion(objects.WithCustomerKey(x.ctx, v.customerKey), x.backend(), v.bucket, v.key, v.id)
	require.NoError(x, err, name)
	require.True(x, bytes.Equal(v.content, got), name)
	if len(v.content) >= 1<<20 {
		at, err := x.backend().Locate(x.ctx, v.bucket, v.key, v.id, 0, 1)
		require.NoError(x, err, name)
		require.Equal(x, wantCode, at.Places[0].Extent.Code, name)
	}
}

// writeAndCrash lets clients write for a while, and cuts the power in the middle of that.
func (x *mix) writeAndCrash(l *Load) {
	p := x.p()
	var clients sync.WaitGroup
	clients.Go(func() { l.Run(p.Context(), p) })
	time.Sleep(time.Duration(x.rng.Int64N(int64(time.Second))))
	require.NoError(x, x.c.PowerCut(x.rng.IntN(101), x.rng.Uint64()))
	clients.Wait()
	require.NoError(x, x.c.Start(x.ctx))
	require.NoError(x, x.p().WaitWriting(x.ctx))
}

func leaveWithAMix(t *testing.T, to state.LayoutSpec) {
	withCodeOn(t, oldCode, 4, nil, func(c *codedTest) {
		x, clients := newMix(c), NewLedger(1, 200*time.Millisecond, 700, 1<<20)
		x.generate()
		require.NoError(t, clients.Prepare(x.ctx, x.p()))
		open, aborted := x.beginUpload(mixedVersion{bucket: lockedBucket, key: "open"}), x.beginUpload(mixedVersion{bucket: codedBucket, key: "aborted"})

		x.applyLayout(to)
		x.addPart(open, 5<<20)
		x.copyPart(open, "first0")
		x.copyAll(lockedBucket)
		require.NoError(t, x.p().BeginSplit(x.ctx, standbyBucket, "key1"))
		for range 2 {
			x.awaitTrue("a conversion has begun", func() bool { return x.p().Conversion.Counts().Bytes > 0 || x.p().Leaver.Remainder() != nil })
			x.writeAndCrash(clients)
		}
		x.awaitRemainder("only the uploads are left", func(r *conversion.Remainder) bool { return r.Versions.Objects == 0 && r.Released.IsZero() })
		require.Equal(t, map[string]int{lockedBucket: 1, codedBucket: 1}, x.p().Leaver.Remainder().Uploads)
		require.True(t, x.p().Coding().Has(oldCode))

		x.complete(open)
		require.NoError(t, x.backend().Abort(x.ctx, aborted.bucket, aborted.key, aborted.upload.ID))
		x.awaitRetired()
		own, err := x.backend().BucketCoding(x.ctx, ownCodeBucket)
		require.NoError(t, err)
		require.Zero(t, own)
		x.awaitTrue("nothing waits for conversion", func() bool {
			u, err := x.backend().TotalCodingUsage(x.ctx)
			return err == nil && u.ToCode.Objects+u.ToReplicate.Objects == 0
		})
		x.verifyAll(to.Code)
		require.NoError(t, clients.Check(x.ctx, x.p()))
	})
}

func TestAllKindsOfRowsLeaveACodeForCopies(t *testing.T) { leaveWithAMix(t, threeCopies) }

func TestAllKindsOfRowsLeaveACodeForAnother(t *testing.T) {
	longtest.Skip(t)
	leaveWithAMix(t, narrowerCode)
}

// stalledBody has delivered all its bytes, but ends only when resume is closed.
type stalledBody struct {
	*body
	stalled, resume chan struct{}
}

// Finish implements objects.Body.
func (b *stalledBody) Finish() (objects.Digests, error) {
	close(b.stalled)
	<-b.resume
	return b.body.Finish()
}

// stallPut writes the chunks of an object. The result commits its row.
func (x *codedTest) stallPut(key string, content []byte) (commit func() error) {
	b, done := &stalledBody{newBody(content), make(chan struct{}), make(chan struct{})}, make(chan error, 1)
	go func() {
		_, err := x.p().Backend.Put(x.ctx, objects.Put{Bucket: codedBucket, Key: key}, b)
		done <- err
	}()
	<-b.stalled
	time.Sleep(time.Second)
	return func() error { close(b.resume); return <-done }
}

func TestALateCommitIsConvertedOrRefused(t *testing.T) {
	withCodeOn(t, oldCode, 4, nil, func(c *codedTest) {
		x, content := newMix(c), Content(99, 3<<20)
		open := x.beginUpload(mixedVersion{bucket: codedBucket, key: "open"})
		commitEarly, commitLate := x.stallPut("early", content), x.stallPut("late", content)
		x.applyLayout(threeCopies)
		x.awaitRemainder("only the upload is left", func(r *conversion.Remainder) bool { return r.Versions.Objects == 0 })
		require.NoError(t, commitEarly())
		x.requireSomeIn("early", oldCode)
		x.contents["early"] = content
		x.complete(open)

		began := time.Now()
		x.awaitRetired()
		require.Less(t, time.Since(began), time.Minute, "neither orphans nor the grace hold it up")
		require.NoError(t, x.p().BeginSplit(x.ctx, codedBucket, "g"))
		x.awaitTrue("the tablet has split", func() bool { return len(x.p().Map().Tablets) == 3 })
		require.Equal(t, objects.KindUnavailable, objects.KindOf(commitLate()))
		_, _, err := x.p().Get(x.ctx, codedBucket, "late")
		require.Equal(t, objects.KindNoSuchKey, objects.KindOf(err))
		x.verifyAll(chain.Code{})

		x.applyLayout(state.LayoutSpec{Code: oldCode, Factor: 3})
		x.awaitGroups()
		x.requireCoded(x.put("late"), true)
		x.verify()
	})
}

func (x *codedTest) requireSomeIn(key string, code chain.Code) {
	at, err := x.p().Backend.Locate(x.ctx, codedBucket, key, "", 0, 1)
	require.NoError(x, err)
	require.Equal(x, code, at.Places[0].Extent.Code)
}

func TestACodeIsLeftAlthoughADiskDies(t *testing.T) {
	withCodeOn(t, oldCode, 4, nil, func(c *codedTest) {
		x := newMix(c)
		x.complete(x.beginUpload(mixedVersion{bucket: codedBucket, key: "parts"}))
		x.applyLayout(threeCopies)
		x.awaitTrue("a conversion has begun", func() bool { return x.p().Conversion.Counts().Bytes > 0 })
		dead := x.rng.IntN(4)
		x.c.Disks()[dead].FailAfter(0)
		x.awaitRetired()
		x.verify()
		x.restart(x.replace, dead)
		require.NoError(t, x.p().WaitReplicated(x.ctx))
		x.verifyAll(chain.Code{})
	})
}

func TestAnUnreadableVersionHoldsUpTheRetirementUntilItIsDeleted(t *testing.T) {
	withCodeOn(t, oldCode, 4, nil, func(x *codedTest) {
		at, err := x.p().Backend.Locate(x.ctx, codedBucket, "first1", "", 0, 1)
		require.NoError(t, err)
		var errs []error
		for _, shard := range at.Places[0].Extent.Stored() {
			errs = append(errs, x.p().Client.Remove(x.ctx, shard.Chain, []chain.ChunkID{shard.Chunk}))
		}
		require.NoError(t, errors.Join(errs...))
		x.applyLayout(threeCopies)
		x.awaitTrue("the version is named", func() bool { return len(x.p().Conversion.Failures()) > 0 })
		time.Sleep(20 * time.Second)
		failures := x.p().Conversion.Failures()
		require.Len(t, failures, 1)
		require.Equal(t, []string{codedBucket, "first1"}, []string{failures[0].Bucket, failures[0].Key})
		require.Equal(t, int64(1), x.p().Leaver.Remainder().Versions.Objects)
		require.True(t, x.p().Coding().Has(oldCode))

		_, err = x.p().Backend.Delete(x.ctx, objects.Delete{Bucket: codedBucket, Key: "first1"})
		require.NoError(t, err)
		delete(x.contents, "first1")
		x.awaitRetired()
		x.awaitTrue("the version is forgotten", func() bool { return len(x.p().Conversion.Failures()) == 0 })
		x.verify()
	})
}

func TestAClusterLeavesACodeWhileItsHostsRestart(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{ChunkSize: 600 << 10, ReleaseGrace: releaseGrace, Tablets: 2, DataChains: 6}, func(f *fleetTest) {
		for range 3 {
			f.add(chain.AllRoles, 2)
		}
		x := newMix(&codedTest{T: f.t, ctx: testContext(f.t), p: f.Machines[0].Process, contents: map[string][]byte{}})
		require.NoError(x, x.p().Operator.SetFactor(x.ctx, 3))
		x.applyLayout(state.LayoutSpec{Code: oldCode, Factor: 3})
		f.settle()
		x.prepare()
		x.generate()
		commit := x.stallPut("late", Content(99, 3<<20))
		x.applyLayout(threeCopies)
		for _, m := range f.Machines[1:] {
			time.Sleep(time.Duration(x.rng.Int64N(int64(3 * time.Second))))
			require.NoError(x, m.Kill())
			require.NoError(x, m.Boot())
			f.settle()
		}
		x.awaitRetired()
		require.Equal(x, objects.KindUnavailable, objects.KindOf(commit()))
		x.verifyAll(chain.Code{})
	})
}

func TestAConversionAvoidsTheGroupsOfADiskWithoutRoom(t *testing.T) {
	withCodeOn(t, oldCode, 4, nil, func(x *codedTest) {
		_, err := x.p().Operator.SetCoding(x.ctx, master.CodingOrder{Code: narrowerCode.Code, IsDefault: new(true), AcceptWeaker: true})
		require.NoError(t, err)
		x.awaitTrue("the map has the code", func() bool { return x.p().Client.CanCode(narrowerCode.Code) })
		x.awaitGroups()
		_, err = x.p().Operator.Propose(x.ctx, state.Proposal{Pause: new(true)}, false)
		require.NoError(t, err)
		leaveFree(x.c, -4<<20) // the old shards free less than that
		for _, d := range x.c.Disks()[1:] {
			d.Fill(-1)
		}
		x.applyLayout(narrowerCode)
		x.awaitRetired()
		for key := range x.contents {
			at, err := x.p().Backend.Locate(x.ctx, codedBucket, key, "", 0, 100)
			require.NoError(t, err)
			for _, place := range at.Places {
				require.Equal(t, narrowerCode.Code, place.Extent.Code)
				for _, shard := range place.Extent.Stored() {
					require.NotEqual(t, x.c.Disks()[0].ID, x.p().Map().Chains[shard.Chain].Serving[0].Store)
				}
			}
		}
		x.verify()
	})
}

func TestAVersionThatGetsARetiredCodeFollowsItsBucket(t *testing.T) {
	withCodeOn(t, oldCode, 4, nil, func(x *codedTest) {
		x.applyLayout(narrowerCode)
		x.awaitRetired()
		rec, err := x.p().recordOf(x.ctx, codedBucket)
		require.NoError(t, err)
		stale := tablet.Command{Op: chain.OpID{88}, Bucket: rec.ID, BucketGen: rec.Generation, Key: "first0", Action: &tablet.SetCode{Code: oldCode}}
		x.awaitTrue("a gateway with an old map has written", func() bool {
			a, err := x.p().Client.Do(x.ctx, stale.Owner(), stale)
			stale.ObservedTime = a.Time
			return err == nil && a.Status == tablet.StatusOK
		})
		x.awaitTrue("all versions are coded", func() bool { return x.checkAllCoded() == nil })
		x.requireSomeIn("first0", narrowerCode.Code)
	})
}
