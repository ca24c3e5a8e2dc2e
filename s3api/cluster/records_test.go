package cluster_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/objects"
	"catena/s3api/s3test"
)

func TestRecordsChangeTogetherAndAreScannedInPages(t *testing.T) {
	f := newFixture(t)
	seq := objects.Record{Name: "seq", Value: []byte("1")}
	var users []objects.Record
	for i := range 600 {
		users = append(users, objects.Record{Name: fmt.Sprintf("user/%03d", i), Value: noise(uint64(i), 1000)})
	}
	require.NoError(t, f.CommitRecords(ctx, objects.Record{Name: "seq"}, append(users, seq)))
	require.Equal(t, objects.KindConflict, objects.KindOf(f.CommitRecords(ctx, objects.Record{Name: "seq"}, []objects.Record{{Name: "user/001"}})))
	require.ErrorContains(t, f.CommitRecords(ctx, seq, []objects.Record{seq, {Name: "seq"}}), "repeated")
	require.NoError(t, f.CommitRecords(ctx, seq, []objects.Record{{Name: "user/000"}, {Name: "missing"}}))

	var all []objects.Record
	for after, more := "", true; more; after = all[len(all)-1].Name {
		page, hasMore, err := f.ScanRecords(ctx, "user/", after)
		require.NoError(t, err)
		require.Less(t, len(page), 300)
		all, more = append(all, page...), hasMore
	}
	require.Equal(t, users[1:], all)
}

func TestUsersAndPoliciesWaitForTheUpgrade(t *testing.T) {
	f := newFixture(t, func(c *cluster.Config) { c.AccountsAllowed = func() bool { return false } })
	require.Equal(t, objects.KindNeedsUpgrade, objects.KindOf(f.CommitRecords(ctx, objects.Record{Name: "seq"}, nil)))
	require.Equal(t, objects.KindNeedsUpgrade, objects.KindOf(f.PutSetting(ctx, objects.PutSetting{Bucket: "b", Name: objects.AccessSetting, Value: []byte("{}")})))
}

func TestAPolicyIsNotDroppedDuringTheUpgrade(t *testing.T) {
	calls := 0
	f := newFixture(t, func(c *cluster.Config) { c.AccountsAllowed = func() bool { calls++; return calls > 1 } })
	putErr := f.PutSetting(ctx, objects.PutSetting{Bucket: "b", Name: objects.AccessSetting, Value: []byte("{}")})
	s, err := f.Setting(ctx, "b", objects.AccessSetting)
	require.NoError(t, err)
	require.Equal(t, putErr == nil, len(s.Value) > 0, "it is stored exactly if it was acknowledged")
}

// Regression: a gateway with a stale map saw no accounts and no policies, so the first root adopted the buckets of others.
func TestLowFeatureLevelHidesNoRecords(t *testing.T) {
	upgraded := true
	allowed := func() bool { return upgraded }
	f := newFixture(t, func(c *cluster.Config) { c.AccountsAllowed, c.VersionsAllowed = allowed, allowed })
	records := []objects.Record{{Name: "account/1", Value: []byte("{}")}}
	require.NoError(t, f.CommitRecords(ctx, objects.Record{Name: "seq"}, records))
	require.NoError(t, f.PutSetting(ctx, objects.PutSetting{Bucket: "b", Name: objects.AccessSetting, Value: []byte("{}")}))
	upgraded = false
	page, _, err := f.ScanRecords(ctx, "", "")
	require.NoError(t, err)
	require.Equal(t, records, page)
	s, err := f.Setting(ctx, "b", objects.AccessSetting)
	require.NoError(t, err)
	require.NotEmpty(t, s.Value)
}

// olderTail does not know the queries for settings and identities.
type olderTail struct{ cluster.Index }

func (o olderTail) Query(ctx context.Context, owner []byte, q tablet.Query) (tablet.Result, error) {
	switch q.Ask.(type) {
	case tablet.AskIdentities, tablet.AskSetting:
		q.Ask = nil
	}
	return o.Index.Query(ctx, owner, q)
}

func TestOlderTailMeansNoRecordsOnlyBeforeTheUpgrade(t *testing.T) {
	for _, upgraded := range []bool{false, true} {
		allowed := func() bool { return upgraded }
		f := newFixture(t, func(c *cluster.Config) {
			c.Index, c.AccountsAllowed, c.VersionsAllowed = olderTail{c.Index}, allowed, allowed
		})
		_, _, err := f.ScanRecords(ctx, "", "")
		require.Equal(t, upgraded, err != nil, "%v", err)
		_, err = f.Setting(ctx, "b", objects.AccessSetting)
		require.Equal(t, upgraded, err != nil, "%v", err)
	}
}

// fullSettings refuses the identities and settings that a full store refuses.
type fullSettings struct{ cluster.Index }

func (x fullSettings) Do(ctx context.Context, owner []byte, c tablet.Command) (tablet.Answer, error) {
	if _, isBucket := c.Action.(*tablet.SetRecord); !isBucket && c.Creates() {
		return tablet.Answer{}, &chain.Refusal{Kind: chain.RefusedFull}
	}
	return x.Index.Do(ctx, owner, c)
}

func TestRevocationsDoNotWaitForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, func(c *cluster.Config) {
			c.Index, c.MakeRoom = fullSettings{c.Index}, func(context.Context) bool { return true }
		})
		records := []objects.Record{{Name: "user/1", Value: make([]byte, 400<<10)}}
		f.kind(objects.KindFull, f.CommitRecords(ctx, objects.Record{Name: "seq"}, records))
		require.NoError(t, f.CommitRecordsInReserve(ctx, objects.Record{Name: "seq"}, records))
		require.NoError(t, f.PutSetting(ctx, objects.PutSetting{Bucket: "b", Name: objects.AccessSetting, Value: make([]byte, 40<<10)}))
	})
}

func TestNewLifecycleRulesWaitForTheUpgrade(t *testing.T) {
	backend, _ := clustertest.NewBackend(clustertest.Config{}, func(c *cluster.Config) {
		c.Feature = func() uint32 { return chain.FeatureKeepVersions - 1 }
	})
	target := s3test.Serve(t, s3test.Options{Backend: backend})
	client, err := minio.New(strings.TrimPrefix(target.Endpoint, "http://"), &minio.Options{Creds: credentials.NewStaticV4(target.AccessKey, target.SecretKey, "")})
	require.NoError(t, err)
	require.NoError(t, client.MakeBucket(ctx, "bucket", minio.MakeBucketOptions{}))
	keep := func(e lifecycle.NoncurrentVersionExpiration) error {
		return client.SetBucketLifecycle(ctx, "bucket", &lifecycle.Configuration{Rules: []lifecycle.Rule{{Status: "Enabled", NoncurrentVersionExpiration: e}}})
	}
	require.NoError(t, keep(lifecycle.NoncurrentVersionExpiration{NoncurrentDays: 1, NewerNoncurrentVersions: 100}))
	require.ErrorContains(t, keep(lifecycle.NoncurrentVersionExpiration{NewerNoncurrentVersions: 3}), "catena upgrade")
}
