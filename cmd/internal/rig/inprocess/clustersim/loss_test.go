package clustersim

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/master"
	"catena/master/state"
	"catena/objectd/fsck"
	"catena/s3api/objects"

	"github.com/stretchr/testify/require"
)

var lossStride = flag.Int("loss-stride", 0, "cut the power before every n-th write after a loss is accepted; 0 for a few cuts")

// fate is what a loss does to a version.
type fate int

const (
	survives fate = iota
	losesRow
	losesBytes
)

// storedVersion is an acknowledged version.
type storedVersion struct {
	bucket, key, id string
	content         []byte
	rev             uint64
	fate            fate
}

// lossTest has a host with the masters and the gateway, and one with all disks. So any disks can be lost.
type lossTest struct {
	*fleetTest
	ctx             context.Context
	masters, stores *Cluster
	buckets         []objects.Bucket
	// versions are in the order of their writes.
	versions []*storedVersion
	pulled   []*Disk
	// lost has the chains and groups that are lost with the pulled disks.
	lost []chain.ChainID
}

const lossDisks = 9

// withLossTest stores objects in a plain bucket, and in a locked one with two tablets. The system tablet has no extra copies, so that
// its loss leaves the other tablets.
func withLossTest(t *testing.T, code chain.Code, run func(*testing.T, *lossTest)) {
	withLossTestIn(t, code, state.DefaultLimits(), run)
}

func withLossTestIn(t *testing.T, code chain.Code, limits state.Limits, run func(*testing.T, *lossTest)) {
	longtest.SkipRace(t)
	inFleet(t, Config{Limits: &limits, QuarantineGrace: time.Second, ReleaseGrace: 2 * time.Second}, func(f *fleetTest) {
		x := &lossTest{fleetTest: f, ctx: f.within(48 * time.Hour)}
		x.masters, x.stores = f.add(chain.RoleMaster|chain.RoleGateway, 1), f.add(chain.RoleStore, lossDisks)
		f.settle()
		if !code.IsZero() {
			_, err := x.p().Operator.SetCoding(x.ctx, master.CodingOrder{Code: code, IsDefault: new(true), AcceptHostRisk: true})
			require.NoError(f.t, err)
			f.settle()
		}
		x.createBuckets()
		for i := range 12 {
			size := []int{100, 20 << 10, 200 << 10}[i%3]
			if !code.IsZero() && i%3 == 2 {
				size = chain.MinCoded
			}
			x.put("plain", fmt.Sprint("key", i), size)
			x.put("locked", []string{"a", "b", "y", "z"}[i%4], size)
		}
		x.copy(x.versions[4], "locked", "clone")
		run(f.t, x)
	})
}

func (x *lossTest) p() *Process { return x.masters.Process() }

func (x *lossTest) createBuckets() {
	lock := objects.BucketLock{Enabled: true, Mode: objects.Compliance, Days: 30}
	for _, b := range []objects.Bucket{
		{Name: "plain", Owner: "alice", Region: "eu"}, {Name: "locked", Owner: "bob", Versioning: objects.VersioningEnabled, Lock: lock}, {Name: "deleted"},
	} {
		created, err := x.p().Backend.CreateBucket(x.ctx, b)
		require.NoError(x.t, err)
		x.buckets = append(x.buckets, created)
	}
	require.NoError(x.t, x.p().BeginSplit(x.ctx, "locked", "m"))
	x.await("the tablet has split", func() bool { return x.p().hasBoundaryIn("m") })
	require.NoError(x.t, x.p().Backend.DeleteBucket(x.ctx, "deleted"))
	x.buckets = x.buckets[:2]
	x.settle()
}

func (x *lossTest) await(what string, isDone func() bool) {
	x.t.Helper()
	for deadline := time.Now().Add(5 * time.Minute); !isDone(); time.Sleep(100 * time.Millisecond) {
		require.True(x.t, time.Now().Before(deadline), "waiting until %s", what)
	}
}

func (x *lossTest) put(bucket, key string, size int) *storedVersion {
	x.t.Helper()
	content := Content(uint64(len(x.versions)+1), size)
	info, err := x.p().Put(x.ctx, bucket, key, content, objects.Condition{})
	require.NoError(x.t, err, "%s/%s", bucket, key)
	return x.record(bucket, key, info.VersionID, content)
}

func (x *lossTest) copy(from *storedVersion, bucket, key string) {
	info, err := x.p().Backend.Copy(x.ctx, objects.Copy{Bucket: bucket, Key: key, SourceBucket: from.bucket, SourceKey: from.key})
	require.NoError(x.t, err)
	x.record(bucket, key, info.VersionID, from.content)
}

func (x *lossTest) record(bucket, key, id string, content []byte) *storedVersion {
	if bucket == "plain" {
		x.versions = slices.DeleteFunc(x.versions, func(v *storedVersion) bool { return v.bucket == bucket && v.key == key })
	}
	at, err := x.p().Backend.Locate(x.ctx, bucket, key, id, 0, 1)
	require.NoError(x.t, err)
	v := &storedVersion{bucket: bucket, key: key, id: id, content: content, rev: at.Object.Rev}
	x.versions = append(x.versions, v)
	return v
}

// chainsOf returns the chain of a version's tablet, and the chains or groups of its bytes.
func (x *lossTest) chainsOf(v *storedVersion) (index chain.ChainID, data []chain.ChainID) {
	at, err := x.p().Backend.Locate(x.ctx, v.bucket, v.key, v.id, 0, 100)
	require.NoError(x.t, err)
	for _, place := range at.Places {
		if place.Row == nil {
			data = append(data, place.Extent.Chain)
		}
	}
	return x.p().Map().Find(at.Owner).Chain, data
}

// largeVersion returns a version of several chunks.
func (x *lossTest) largeVersion(bucket string) *storedVersion {
	return x.versions[slices.IndexFunc(x.versions, func(v *storedVersion) bool { return v.bucket == bucket && len(v.content) > 128<<10 })]
}

// lose pulls out the disks of all members of some chains.
func (x *lossTest) lose(victims ...chain.ChainID) {
	var members []chain.ReplicaID
	for _, id := range victims {
		members = append(members, x.p().Map().Chains[id].Serving...)
	}
	x.loseDisksOf(members)
}

// loseDisksOf pulls out the disks of some replicas, and predicts the fate of each version from the map.
func (x *lossTest) loseDisksOf(replicas []chain.ReplicaID) {
	m, gone := x.p().Map(), map[chain.StoreID]bool{}
	for _, r := range replicas {
		gone[r.Store] = true
	}
	dead := map[chain.ChainID]int{}
	for _, cfg := range m.Chains {
		if !slices.ContainsFunc(cfg.Serving, func(r chain.ReplicaID) bool { return !gone[r.Store] }) {
			dead[cfg.Group()]++
		}
	}
	maps.DeleteFunc(dead, func(id chain.ChainID, n int) bool { return n <= int(m.Chains[id].Shard.Code.M) })
	x.lost = slices.Sorted(maps.Keys(dead))
	for _, v := range x.versions {
		index, data := x.chainsOf(v)
		switch {
		case dead[index] > 0:
			v.fate = losesRow
		case slices.ContainsFunc(data, func(id chain.ChainID) bool { return dead[id] > 0 }):
			v.fate = losesBytes
		}
	}
	require.NoError(x.t, x.stores.Kill())
	for _, d := range x.stores.Disks() {
		if gone[d.ID] {
			require.NoError(x.t, x.stores.PullOut(d))
			x.pulled = append(x.pulled, d)
		}
	}
	require.NoError(x.t, x.stores.Boot())
	x.awaitStoresAlive()
	require.Equal(x.t, x.lost, x.lostNow())
}

func (x *lossTest) awaitStoresAlive() {
	time.Sleep(time.Second)
	x.await("the masters know the state of all stores", func() bool {
		s := x.p().Masters.Status()
		return x.p().Masters.Leads() && len(s.Stores) >= lossDisks && !slices.ContainsFunc(s.Stores, func(s master.StoreStatus) bool {
			isPresent := x.stores.Disk(s.ID) != nil
			return s.Alive != isPresent || (s.State == chain.StoreLive) != isPresent
		})
	})
}

func (x *lossTest) lostNow() (ids []chain.ChainID) {
	out, err := x.p().Operator.Loss(x.ctx, master.LossOrder{})
	require.NoError(x.t, err)
	for _, l := range out.Lost {
		ids = append(ids, l.Chain)
	}
	return ids
}

// accept gives up all lost chains, and waits until the cluster is whole.
func (x *lossTest) accept() {
	_, err := x.p().Operator.Loss(x.ctx, master.LossOrder{Accept: x.lostNow(), Reason: "test"})
	require.NoError(x.t, err)
	x.replaceAfter10s(x.p())
	x.settle()
	require.Len(x.t, x.p().Map().Losses, len(x.lost), "each chain is given up once")
}

// hasBucket reports whether a bucket can be expected to exist. Without its record, it needs a tablet.
func (x *lossTest) hasBucket(b objects.Bucket) bool {
	m := x.p().Map()
	return !slices.Contains(x.lost, m.Tablets[0].Chain) || slices.ContainsFunc(m.Tablets, func(t chain.Tablet) bool {
		_, hasKeys := t.FirstKeyOf(b.ID)
		return hasKeys && !slices.Contains(x.lost, t.Chain)
	})
}

// verify checks the buckets, and that each version has met its fate.
func (x *lossTest) verify() {
	x.t.Helper()
	want := slices.DeleteFunc(slices.Clone(x.buckets), func(b objects.Bucket) bool { return !x.hasBucket(b) })
	page, err := x.p().Backend.ListBuckets(x.ctx, objects.ListBuckets{Max: 10})
	require.NoError(x.t, err)
	require.ElementsMatch(x.t, want, page.Buckets)
	for _, b := range want {
		x.verifyBucket(b.Name)
	}
}

func (x *lossTest) verifyBucket(name string) {
	var lacksBytes, listed []string
	var size int64
	for _, v := range x.versions {
		if v.bucket != name {
			continue
		}
		x.verifyVersion(v)
		if v.fate == losesBytes {
			lacksBytes = append(lacksBytes, fmt.Sprint(v.key, len(v.content)))
		}
		if v.fate != losesRow {
			size += int64(len(v.content))
		}
	}
	page, err := x.p().Backend.ListLost(x.ctx, objects.ListVersions{Bucket: name, Max: 1000})
	require.NoError(x.t, err)
	for _, v := range page.Versions {
		listed = append(listed, fmt.Sprint(v.Key, v.Size))
	}
	require.ElementsMatch(x.t, lacksBytes, listed)
	usage, err := x.p().Backend.Usage(x.ctx, name)
	require.NoError(x.t, err)
	require.Equal(x.t, size, usage.Bytes+usage.VersionBytes, name)
}

func (x *lossTest) verifyVersion(v *storedVersion) {
	name := fmt.Sprintf("%s/%s of %d bytes", v.bucket, v.key, len(v.content))
	_, got, err := getVersion(x.ctx, x.p().Backend, v.bucket, v.key, v.id)
	switch v.fate {
	case survives:
		require.NoError(x.t, err, name)
		require.True(x.t, bytes.Equal(v.content, got), name)
	case losesRow:
		require.Contains(x.t, []objects.Kind{objects.KindNoSuchKey, objects.KindNoSuchVersion}, objects.KindOf(err), "%s: %v", name, err)
	case losesBytes:
		requireKind(x.t, objects.KindDamaged, err)
		require.Nil(x.t, got, "%s: the response must not begin", name)
		_, err = x.p().Backend.Copy(x.ctx, objects.Copy{Bucket: v.bucket, Key: "copy", SourceBucket: v.bucket, SourceKey: v.key, SourceVersion: v.id})
		requireKind(x.t, objects.KindDamaged, err)
	}
}

// rewrite writes each key again, in the buckets that exist.
func (x *lossTest) rewrite() {
	for _, b := range x.buckets {
		if !x.hasBucket(b) {
			continue
		}
		newest := map[string]uint64{}
		for _, v := range x.versions {
			if v.bucket == b.Name {
				newest[v.key] = v.rev
			}
		}
		for key, rev := range newest {
			require.Greater(x.t, x.put(b.Name, key, 20<<10).rev, rev, "no rev is used twice")
		}
	}
}

// putBack returns the disks one at a time, and checks the cluster with each.
func (x *lossTest) putBack(check func()) {
	for _, d := range x.pulled {
		require.NoError(x.t, x.stores.Stop())
		require.NoError(x.t, x.stores.PutBack(d))
		require.NoError(x.t, x.stores.Boot())
		x.awaitStoresAlive()
		x.settle()
		check()
	}
}

// countOldReplicas counts the replicas from before a loss on the present disks.
func (x *lossTest) countOldReplicas() (n int) {
	losses := x.p().Map().Losses
	for store, holdings := range x.stores.Process().Node.Holdings() {
		for _, h := range holdings {
			if losses.Predates(h.Config.Chain, chain.ReplicaID{Store: store, Incarnation: h.Incarnation}) {
				n++
			}
		}
	}
	return n
}

// countOrphans runs the scan for orphans a day later, and returns the number of chunks without a row that remain.
func (x *lossTest) countOrphans() int64 {
	for _, c := range x.Machines {
		c.SetClock(tablet.StampAge*time.Millisecond + 13*time.Hour)
	}
	time.Sleep(2 * releaseGrace)
	_, err := x.stores.Process().Removal.RemoveOrphans(x.ctx)
	require.NoError(x.t, err)
	r := runFsck(x.t, x.p())
	require.Zero(x.t, r.Counts[fsck.ExtraChunk]+r.Counts[fsck.NoBucket]+r.Counts[fsck.WrongUsage])
	return r.Unreferenced
}

func (x *lossTest) release() {
	_, err := x.p().Operator.Loss(x.ctx, master.LossOrder{Release: len(x.lost)})
	require.NoError(x.t, err)
}

func (x *lossTest) loseTablet() {
	index, _ := x.chainsOf(x.largeVersion("locked"))
	x.lose(index)
}

func (x *lossTest) loseSystemTablet() { x.lose(x.p().Map().Tablets[0].Chain) }

func (x *lossTest) loseData() {
	v := x.largeVersion("plain")
	_, data := x.chainsOf(v)
	last := data[len(data)-1]
	victims := []chain.ChainID{last}
	for i := range x.p().Map().Chains[last].Shard.Code.M {
		victims = append(victims, last+chain.ChainID(i)+1)
	}
	x.lose(victims...)
}

func TestALostTabletKeepsItsChunksAndReplicasUntilTheRelease(t *testing.T) {
	longtest.Skip(t)
	withLossTest(t, chain.Code{}, func(t *testing.T, x *lossTest) {
		x.loseTablet()
		x.accept()
		x.verify()
		x.rewrite()
		x.putBack(x.verify)
		old := x.countOldReplicas()
		require.GreaterOrEqual(t, old, 3)
		require.Positive(t, x.countOrphans())
		require.Equal(t, old, x.countOldReplicas())

		x.release()
		x.await("the old replicas are deleted", func() bool { return x.countOldReplicas() == 0 })
		time.Sleep(10 * time.Second)
		require.Zero(t, runFsck(t, x.p()).Unreferenced)
		x.verify()
	})
}

func TestBucketsReturnAfterTheSystemTabletIsLost(t *testing.T) {
	withLossTest(t, chain.Code{}, func(t *testing.T, x *lossTest) {
		require.NoError(t, x.p().Backend.PutSetting(x.ctx, objects.PutSetting{Bucket: "locked", Name: objects.AccessSetting, Value: []byte("public")}))
		x.loseSystemTablet()
		x.accept()
		x.verify()
		x.rewrite()
		x.putBack(x.verify)
		setting, err := x.p().Backend.Setting(x.ctx, "locked", objects.AccessSetting)
		require.NoError(t, err)
		require.Empty(t, setting.Value)
		v := x.put("locked", "new", 100)
		_, err = x.p().Backend.Delete(x.ctx, objects.Delete{Bucket: v.bucket, Key: v.key, Version: v.id})
		requireKind(t, objects.KindLocked, err)
	})
}

func TestTheSystemTabletOutlivesAnyFourDisks(t *testing.T) {
	longtest.Skip(t)
	limits := state.DefaultLimits()
	limits.SystemCopies = state.DefaultSystemCopies
	withLossTestIn(t, chain.Code{}, limits, func(t *testing.T, x *lossTest) {
		members := x.p().Map().Chains[1].Serving
		require.Len(t, members, 5)
		x.loseDisksOf(members[:4])
		require.NotContains(t, x.lost, chain.ChainID(1))
		x.accept()
		x.verify()
	})
}

// A backup tool that finds its bucket missing creates it, and begins a new repository.
func TestNoBucketIsMissingBeforeItIsRestored(t *testing.T) {
	withLossTest(t, chain.Code{}, func(t *testing.T, x *lossTest) {
		x.p().StopRemoval()
		x.loseSystemTablet()
		x.accept()
		_, err := x.p().Backend.Bucket(x.ctx, "locked")
		requireKind(t, objects.KindUnavailable, err)
		_, err = x.p().Backend.CreateBucket(x.ctx, objects.Bucket{Name: "locked"})
		requireKind(t, objects.KindUnavailable, err)
		x.p().StartRemoval()
		time.Sleep(10 * time.Second)
		x.verify()
	})
}

func TestObjectsWithLostChunks(t *testing.T) {
	longtest.Skip(t)
	for name, code := range map[string]chain.Code{"replicated": {}, "coded": {K: 2, M: 1}} {
		t.Run(name, func(t *testing.T) {
			withLossTest(t, code, func(t *testing.T, x *lossTest) {
				x.loseData()
				x.accept()
				x.verify()
				fresh := x.put("plain", "fresh", chain.MinCoded)
				require.NoError(t, x.stores.Stop())
				require.NoError(t, x.stores.Boot())
				x.awaitStoresAlive()
				x.settle()
				x.verifyVersion(fresh)

				x.putBack(func() {})
				for _, v := range x.versions { // a chunk never changes, so any copy is right
					if v.fate == losesBytes {
						v.fate = survives
					}
				}
				x.verify()
				x.rewrite()
			})
		})
	}
}

func TestAnUploadWithALostPartCannotBeCompleted(t *testing.T) {
	withLossTest(t, chain.Code{}, func(t *testing.T, x *lossTest) {
		const bucket, key = "locked", "z"
		content := Content(99, 600<<10) // its chunks are on most chains
		putPart := func(id string) objects.Complete {
			part, err := x.p().Backend.PutPart(x.ctx, objects.PutPart{Bucket: bucket, Key: key, UploadID: id, Number: 1}, newBody(content))
			require.NoError(t, err)
			return objects.Complete{Bucket: bucket, Key: key, UploadID: id, Parts: []objects.CompletePart{{Number: 1, ETag: part.ETag}}, Size: -1}
		}
		u, err := x.p().Backend.CreateUpload(x.ctx, objects.CreateUpload{Bucket: bucket, Key: key})
		require.NoError(t, err)
		complete := putPart(u.ID)
		owner := chain.OwnerKey(x.buckets[1].ID, key)
		id, err := chain.ParseID128(u.ID)
		require.NoError(t, err)
		res, err := x.p().Client.Query(x.ctx, owner, tablet.Query{
			Bucket: x.buckets[1].ID, BucketGen: 1, Key: key, Ask: tablet.AskUpload{Upload: id, Max: 1},
		})
		require.NoError(t, err)
		x.lose(res.Parts[0].Part.Layout.Extents[0].Chain)
		x.accept()

		_, err = x.p().Backend.Complete(x.ctx, complete)
		if slices.Contains(x.lost, x.p().Map().Find(owner).Chain) {
			requireKind(t, objects.KindNoSuchUpload, err)
			return
		}
		requireKind(t, objects.KindInvalidPart, err)
		info, err := x.p().Backend.Complete(x.ctx, putPart(u.ID))
		require.NoError(t, err)
		x.verifyVersion(x.record(bucket, key, info.VersionID, content))
	})
}

// The cuts hit the masters' commands, the empty replicas and their joiners, the first entries, and the records of the buckets.
func TestALossIsAcceptedDespiteAPowerCutAtEachStep(t *testing.T) {
	longtest.Skip(t)
	for name, c := range map[string]struct {
		code   chain.Code
		lose   func(*lossTest)
		stride int
	}{
		"tablet": {lose: (*lossTest).loseTablet, stride: 47},
		"system": {lose: (*lossTest).loseSystemTablet, stride: 29},
		"coded":  {code: chain.Code{K: 2, M: 1}, lose: (*lossTest).loseData, stride: 17},
	} {
		for host, hostName := range []string{"masters", "stores"} {
			t.Run(name+"/"+hostName, func(t *testing.T) {
				stride, cuts := c.stride, 0
				if hostName == "masters" {
					stride = 3 // they write far less
				}
				if *lossStride > 0 {
					stride = *lossStride
				}
				for n, wasCut := 1, true; wasCut && !t.Failed(); n += stride {
					withLossTest(t, c.code, func(t *testing.T, x *lossTest) {
						defer func() {
							if t.Failed() {
								t.Logf("the power was cut before write %d", n)
							}
						}()
						c.lose(x)
						if wasCut = x.acceptWithCut(x.Machines[host], n); wasCut {
							cuts++
						}
						x.accept()
						x.verify()
						x.rewrite()
					})
				}
				t.Logf("%d cuts", cuts)
				require.Positive(t, cuts)
			})
		}
	}
}

// acceptWithCut cuts the power of a machine before its n-th write after the order, and starts it again. It reports false if the
// machine has not written as much within two seconds, in which all chains start.
func (x *lossTest) acceptWithCut(c *Cluster, n int) (wasCut bool) {
	time.Sleep(time.Minute) // the other chains are repaired meanwhile
	require.NoError(x.t, c.PowerCutAfter(n, keptPercent(int64(n)), uint64(n)))
	_, _ = x.p().Operator.Loss(x.p().Context(), master.LossOrder{Accept: x.lost, Reason: "test"}) // its outcome is unknown after a cut
	time.Sleep(2 * time.Second)
	wasCut = !c.Process().Alive()
	require.NoError(x.t, c.Kill())
	require.NoError(x.t, c.Boot())
	x.awaitStoresAlive()
	time.Sleep(5 * time.Second)
	return wasCut
}
