package cluster_test

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/objects"
	"catena/s3api/quota"
	"catena/s3api/s3test"
)

const ia, standard = tablet.ClassCoded, tablet.ClassReplicated

var (
	otherCode = chain.Code{K: 2, M: 1}
	// large is the smallest body that is coded, and fullPart the smallest that can precede another part.
	large    = noise(1, chain.MinCoded)
	fullPart = bytes.Repeat(noise(2, chain.MinCoded+1), 5)
)

func withCoding(isDefault bool) func(*cluster.Config) {
	return func(c *cluster.Config) {
		c.ChunkSize, c.ReadPiece = 400_000, 300_000
		c.Coding = func() chain.Coding {
			return chain.Coding{Code: chain.DefaultCode, IsDefault: isDefault, Codes: []chain.Code{chain.DefaultCode, otherCode}}
		}
	}
}

func (f *fixture) putAs(key, class string, data []byte) {
	f.t.Helper()
	_, err := f.Put(ctx, objects.Put{Bucket: "b", Key: key, Meta: objects.Meta{StorageClass: class}}, newBody(data))
	require.NoError(f.t, err)
}

func (f *fixture) putParts(key string, data ...[]byte) {
	f.t.Helper()
	id, parts := f.upload(key, data...)
	_, err := f.complete(key, id, parts)
	require.NoError(f.t, err)
}

// copyAs copies an object, and returns the number of bytes that were written for it.
func (f *fixture) copyAs(from, to, class string) int {
	f.t.Helper()
	before := f.mem.Written()
	_, err := f.Copy(ctx, objects.Copy{SourceBucket: "b", SourceKey: from, Bucket: "b", Key: to, Meta: objects.Meta{StorageClass: class}})
	require.NoError(f.t, err)
	return int(f.mem.Written() - before)
}

// stored checks the class that HEAD and both listings report, and the codes of the object's successive extents.
func (f *fixture) stored(key, class string, codes ...chain.Code) {
	f.t.Helper()
	info, err := f.Head(ctx, "b", key, "")
	require.NoError(f.t, err)
	page, err := f.List(ctx, objects.List{Bucket: "b", Prefix: key, Max: 1})
	require.NoError(f.t, err)
	versions, err := f.ListVersions(ctx, objects.ListVersions{Bucket: "b", Prefix: key, Max: 1})
	require.NoError(f.t, err)
	require.Equal(f.t, []string{class, class, class}, []string{info.Meta.StorageClass, page.Objects[0].StorageClass, versions.Versions[0].StorageClass})
	at, err := f.Locate(ctx, "b", key, "", 0, 1000)
	require.NoError(f.t, err)
	var got []chain.Code
	for _, p := range at.Places {
		got = append(got, p.Extent.Code)
	}
	require.Equal(f.t, codes, slices.Compact(got))
}

// failAt makes a step fail in the coding group.
func (f *fixture) failAt(step clustertest.Step, match func(data.Header) bool) {
	f.mem.SetFault(func(s clustertest.Step, on chain.ChainID, h data.Header) (error, bool) {
		if s == step && on == clustertest.Group && match(h) {
			return &chain.Refusal{Kind: chain.RefusedBelowMinAck}, false
		}
		return nil, false
	})
}

func isSecond(h data.Header) bool { return h.ID.Ordinal == 1 }

func TestClassFollowsRequestThenBucketThenCluster(t *testing.T) {
	for _, tc := range []struct {
		isDefault bool
		bucket    tablet.BucketCoding
		class     string
		want      chain.Code
	}{
		{},
		{class: ia, want: chain.DefaultCode},
		{isDefault: true, want: chain.DefaultCode},
		{isDefault: true, class: standard},
		{isDefault: true, bucket: tablet.BucketCoding{Default: tablet.DefaultReplicated}},
		{bucket: tablet.BucketCoding{Code: otherCode}},
		{bucket: tablet.BucketCoding{Code: otherCode, Default: tablet.DefaultCoded}, want: otherCode},
		{bucket: tablet.BucketCoding{Code: otherCode, Default: tablet.DefaultReplicated}, class: ia, want: otherCode},
	} {
		f := newFixture(t, withCoding(tc.isDefault))
		require.NoError(t, f.SetBucketCoding(ctx, "b", tc.bucket))
		got, err := f.BucketCoding(ctx, "b")
		require.NoError(t, err)
		require.Equal(t, tc.bucket, got)
		f.putAs("k", tc.class, large)
		f.stored("k", map[bool]string{false: ia}[tc.want.IsZero()], tc.want)
	}
}

func TestCodesMustBeEnabled(t *testing.T) {
	f := newFixture(t)
	f.put("k", large)
	_, err := f.SetStorageClass(ctx, "b", "k", "", ia)
	f.kind(objects.KindNoCode, err)
	_, err = f.MarkVersions(ctx, objects.ListVersions{Bucket: "b", Prefix: "none", Max: 1}, ia)
	f.kind(objects.KindNoCode, err)
	f.kind(objects.KindNoCode, f.SetBucketCoding(ctx, "b", tablet.BucketCoding{Default: tablet.DefaultCoded}))
	f.kind(objects.KindNoCode, newFixture(t, withCoding(false)).SetBucketCoding(ctx, "b", tablet.BucketCoding{Code: chain.Code{K: 8, M: 2}}))
}

func TestGatewayWithAStaleRecordUsesTheNewDefault(t *testing.T) {
	f := newFixture(t, withCoding(false))
	cfg := cluster.Config{Index: f.mem, Chunks: f.mem, Coder: f.mem}
	withCoding(false)(&cfg)
	other, err := cluster.New(cfg)
	require.NoError(t, err)
	require.NoError(t, other.SetBucketCoding(ctx, "b", tablet.BucketCoding{Default: tablet.DefaultCoded}))
	f.put("k", large)
	f.convertAll()
	f.stored("k", ia, chain.DefaultCode)
}

func TestOnlyCodedObjectsReportTheClass(t *testing.T) {
	f := newFixture(t, withCoding(true))
	f.put("coded", large)
	f.put("small", large[1:])
	f.putParts("parts", fullPart, large[1:])
	f.failAt(clustertest.StepSeal, func(h data.Header) bool { return h.Size < 400_000 })
	f.put("mixed", large)
	f.stored("coded", ia, chain.DefaultCode)
	f.stored("small", "", chain.Code{})
	f.stored("parts", ia, chain.DefaultCode, chain.Code{})
	f.stored("mixed", "", chain.DefaultCode, chain.Code{})
	u, err := f.TotalCodingUsage(ctx)
	require.NoError(t, err)
	require.Equal(t, tablet.CodingUsage{
		Coded:  tablet.Tally{Objects: 2, Bytes: int64(len(fullPart) + 2*len(large) - 1)},
		ToCode: tablet.Tally{Objects: 1, Bytes: chain.MinCoded}, Small: tablet.Tally{Objects: 1, Bytes: chain.MinCoded - 1},
	}, u)
}

func TestCopyClonesOnlyWithinACode(t *testing.T) {
	f := newFixture(t, withCoding(true))
	f.putParts("parts", fullPart, large[1:])
	require.Zero(t, f.copyAs("parts", "twin", ""))
	f.stored("twin", ia, chain.DefaultCode, chain.Code{})

	f.put("k", large)
	require.Equal(t, len(large), f.copyAs("k", "k", standard))
	f.stored("k", "", chain.Code{})
	f.mem.SetGroupDown(true)
	require.Zero(t, f.copyAs("k", "later", ia), "the bytes would be replicated anyway")
	f.mem.SetGroupDown(false)
	require.Equal(t, len(large), f.copyAs("k", "k", ia))
	require.NoError(t, f.SetBucketCoding(ctx, "b", tablet.BucketCoding{Code: otherCode}))
	require.Equal(t, len(large), f.copyAs("k", "k", ia))
	f.stored("k", ia, otherCode)
	f.same("k", large)
}

func TestCopiedPartsGetTheCodeOfTheirUpload(t *testing.T) {
	f := newFixture(t, withCoding(false))
	f.putAs("from", ia, large)
	for _, tc := range []struct {
		class, wantClass string
		size, written    int64
		want             chain.Code
	}{
		{ia, ia, chain.MinCoded, 0, chain.DefaultCode},
		{standard, "", chain.MinCoded, chain.MinCoded, chain.Code{}},
		{ia, "", 400_000, 400_000, chain.Code{}},
	} {
		u, err := f.CreateUpload(ctx, objects.CreateUpload{Bucket: "b", Key: "k", Meta: objects.Meta{StorageClass: tc.class}})
		require.NoError(t, err)
		require.Equal(t, tc.class == ia, u.Meta.StorageClass == ia)
		before := f.mem.Written()
		p, err := f.CopyPart(ctx, objects.CopyPart{SourceBucket: "b", SourceKey: "from", Length: tc.size,
			PutPart: objects.PutPart{Bucket: "b", Key: "k", UploadID: u.ID, Number: 1}})
		require.NoError(t, err)
		require.Equal(t, tc.written, f.mem.Written()-before)
		_, err = f.complete("k", u.ID, []objects.CompletePart{{Number: 1, ETag: p.ETag}})
		require.NoError(t, err)
		f.stored("k", tc.wantClass, tc.want)
	}
}

// A clone of its small last part would leave the whole new part to the conversion, which no quota limits.
func TestAPartIsNotClonedUnlessItConforms(t *testing.T) {
	f := newFixture(t, withCoding(true))
	f.putParts("source", fullPart, noise(3, 100_000))
	up, err := f.CreateUpload(ctx, objects.CreateUpload{Bucket: "b", Key: "copy"})
	require.NoError(t, err)
	part, err := f.CopyPart(ctx, objects.CopyPart{SourceBucket: "b", SourceKey: "source", PutPart: objects.PutPart{Bucket: "b", Key: "copy", UploadID: up.ID, Number: 1}, Length: -1})
	require.NoError(t, err)
	_, err = f.complete("copy", up.ID, []objects.CompletePart{{Number: 1, ETag: part.ETag}})
	require.NoError(t, err)
	f.stored("copy", ia, chain.DefaultCode)
}

// A client could otherwise repeat a copy, a transition and a delete, and each round would leave new shards for the release grace.
func TestQuotaLimitsClonesThatATransitionCanConvert(t *testing.T) {
	const limit, maxWritten = 32 << 20, 256 << 20
	body := bytes.Repeat(large, 8)
	for name, tc := range map[string]struct {
		option    func(*cluster.Config)
		isLimited bool
	}{
		"replicated": {withCoding(false), true},
		"coded":      {withCoding(true), false},
		"no code":    {func(c *cluster.Config) { c.ChunkSize = 400_000 }, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Hour) // lets the last measurement end
			f := newFixture(t, tc.option)
			f.put("k", body)
			quotas, err := quota.New(quota.Config{
				Backend: f.Cluster, ReleaseGrace: time.Hour,
				Limits: func(_, _ string) (int64, int64) { return 0, limit }, AccountName: func(owner string) string { return owner },
			})
			require.NoError(t, err)
			for copied := 0; err == nil && copied <= maxWritten; copied += len(body) {
				claim := quotas.Begin("me", "b")
				_, err = f.Copy(quota.NewContext(ctx, claim), objects.Copy{SourceBucket: "b", SourceKey: "k", Bucket: "b", Key: "twin"})
				claim.End()
			}
			if tc.isLimited {
				require.ErrorContains(t, err, "limits how fast data may be replaced", name)
			} else {
				require.NoError(t, err, name)
			}
		})
	}
}

func TestFailedCloneOfCodedChunksWritesTheBytes(t *testing.T) {
	for _, inParts := range []bool{false, true} {
		f := newFixture(t, withCoding(true))
		require.NoError(t, f.SetVersioning(ctx, "b", objects.VersioningEnabled))
		if inParts {
			f.putParts("k", large)
		} else {
			f.put("k", large)
		}
		chunks := len(f.mem.ChunkIDs())
		f.failAt(clustertest.StepClone, isSecond)
		require.Equal(t, len(large), f.copyAs("k", "twin", ""))
		f.same("twin", large)
		require.NoError(t, f.Revive(ctx, objects.Revive{Bucket: "b", Key: "k"}))
		f.stored("k", ia, chain.DefaultCode)
		f.same("k", large)
		require.Len(t, f.mem.ChunkIDs(), 3*chunks, "the other clones were discarded")
	}
}

func TestPiecesEndWithTheirShard(t *testing.T) {
	f := newFixture(t, withCoding(true))
	f.put("k", large)
	o, err := f.Get(ctx, "b", "k", "")
	require.NoError(t, err)
	defer o.Close()
	shard := int(chain.DefaultCode.ShardSize(400_000))
	r, err := o.Range(ctx, int64(shard)+10, int64(shard))
	require.NoError(t, err)
	defer r.Close()
	n, err := r.Read(make([]byte, shard))
	require.NoError(t, err)
	require.Equal(t, shard-10, n)
}

func TestClassesOverHTTP(t *testing.T) {
	plain, _ := clustertest.NewBackend(clustertest.Config{})
	s3test.RunWithoutCoding(t, s3test.Serve(t, s3test.Options{Backend: plain}))
	coding, _ := clustertest.NewBackend(clustertest.Config{}, withCoding(false), func(c *cluster.Config) { c.ChunkSize = 0 })
	s3test.RunWithCoding(t, s3test.Serve(t, s3test.Options{Backend: coding}))
	coding, _ = clustertest.NewBackend(clustertest.Config{}, withCoding(true), func(c *cluster.Config) { c.ChunkSize = 0 })
	s3test.RunWithCodingByDefault(t, s3test.Serve(t, s3test.Options{Backend: coding}))
}
