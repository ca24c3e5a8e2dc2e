package cluster_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/cluster"
	"catena/s3api/objects"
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
