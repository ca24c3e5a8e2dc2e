package standby

import (
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/replica"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/objects"
)

func TestAResumedSourceLeavesWhatItLostAsOnlyCopies(t *testing.T) {
	a, b := newPair(t, "kept", "lost", "replaced")
	ctx, engine := t.Context(), a.cfg.Replications
	a.fill("history")
	require.NoError(t, a.s3.EnableVersioning(ctx, "history"))
	a.put("history", "key")
	a.put("history", "key")
	a.fill("gone", "key")
	b.awaitCopy(a)

	// The source loses a key, a version and a bucket, and no row records that.
	require.NoError(t, engine.HoldReplications(ctx))
	a.remove("data", "lost")
	a.put("data", "replaced")
	page, err := a.cfg.Backend.ListVersions(ctx, objects.ListVersions{Bucket: "history", Max: 1})
	require.NoError(t, err)
	require.NoError(t, a.s3.RemoveObject(ctx, "history", "key", minio.RemoveObjectOptions{VersionID: page.Versions[0].VersionID}))
	a.remove("gone", "key")
	for _, bucket := range []string{"data", "history", "gone"} {
		require.NoError(t, a.cfg.Backend.ChangeSubscribers(ctx, bucket, func([]tablet.Subscriber) ([]tablet.Subscriber, error) { return nil, nil }))
	}
	require.NoError(t, a.s3.RemoveBucket(ctx, "gone"))
	a.sender.step(ctx)
	require.Equal(t, []string{"gone"}, a.status().Source.LostBuckets)

	for _, bucket := range []string{"data", "history", "gone"} {
		require.NoError(t, engine.ResumeAndOverwrite(ctx, bucket, ""))
	}
	b.awaitCopy(a)
	require.Equal(t, []string{"kept", "replaced"}, b.keys("data"))
	require.Equal(t, []string{"key"}, b.keys("history"))
	require.ElementsMatch(t, []string{"data/lost", "data/replaced", "history/key", "gone"}, b.onlyCopies())
	require.NoError(t, b.recount(ctx))
	a.sender.step(ctx)
	require.Empty(t, a.status().Source.LostBuckets)
	require.EqualValues(t, 4, a.status().Source.StandbyOnlyCopies)

	windows, err := windowsRecord.read(ctx, b.records)
	require.NoError(t, err)
	require.NotZero(t, lastWindow(windows).Until, "later deletions must expire")
}

func TestASourceThatHasForgottenItsStandbyLeavesWhatItLostAsOnlyCopies(t *testing.T) {
	a, b := newPair(t, "kept", "lost")
	ctx := t.Context()
	a.fill("gone", "key")
	b.awaitCopy(a)

	// The source loses its records, a key and a bucket.
	require.NoError(t, a.forgetStandby(ctx))
	a.remove("data", "lost")
	a.remove("gone", "key")
	require.NoError(t, a.s3.RemoveBucket(ctx, "gone"))

	_, err := b.accept(a.status().Identity, false)
	require.ErrorContains(t, err, "run `catena replicate promote` here instead")
	b.followAgain(a)
	b.awaitCopy(a)
	require.Equal(t, []string{"kept"}, b.keys("data"))
	require.ElementsMatch(t, []string{"data/lost", "gone"}, b.onlyCopies())

	windows, err := windowsRecord.read(ctx, b.records)
	require.NoError(t, err)
	require.NotZero(t, lastWindow(windows).Until, "later deletions must expire")
	b.follow(a) // a source that knows its standby needs no consent
}

func TestASourceThatIsRestoredBeforeItsFirstCatalogLeavesOnlyCopies(t *testing.T) {
	a, b := failedOver(t, func(a *site) { a.fill("gone", "key") })
	a.replaceAdmin()
	promoted := b.status().Identity
	for range 2 { // an interrupted pairing can be repeated
		_, err := a.accept(promoted, false)
		require.NoError(t, err)
	}

	// The source returns to a state from before it had the bucket.
	b.remove("gone", "key")
	b.forget()
	require.NoError(t, b.s3.RemoveBucket(t.Context(), "gone"))
	restored := promoted
	restored.PromotedFrom, restored.Shared = "", time.Time{}
	_, err := a.accept(restored, false)
	require.ErrorContains(t, err, "run `catena replicate promote` here instead")

	keys, err := a.accept(restored, true)
	require.NoError(t, err)
	require.NoError(t, b.Pair(t.Context(), adminapi.Pairing{Endpoint: a.endpoint, Keys: keys}))
	a.awaitCopy(b)
	require.Equal(t, []string{"gone"}, a.onlyCopies())
}

func TestAWindowCoversOnlyWhatTheSourceMayHaveLost(t *testing.T) {
	const hour = int64(time.Hour / time.Millisecond)
	ended := riskWindow{From: millis(10 * hour), Arrived: millis(10 * hour), Until: millis(12 * hour)}
	open := riskWindow{From: ended.From, Arrived: ended.Arrived}
	tests := []struct {
		name                    string
		window                  riskWindow
		arrived, hidden, locked int64
		want                    bool
	}{
		{name: "hidden before", window: ended, arrived: 1, hidden: 9},
		{name: "hidden within", window: ended, arrived: 1, hidden: 11, want: true},
		{name: "written within", window: ended, arrived: 11, hidden: 11},
		{name: "hidden after", window: ended, arrived: 1, hidden: 13},
		{name: "no end yet", window: open, arrived: 1, hidden: 13, want: true},
		{name: "locked within", window: ended, arrived: 1, hidden: 20, locked: 15, want: true},
		{name: "unlocked before", window: ended, arrived: 1, hidden: 20, locked: 5},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			o := &tablet.Object{Trace: tablet.Trace{Arrived: test.arrived * hour}}
			if test.locked != 0 {
				o.Meta.Lock.Retention = tablet.Retention{Mode: tablet.Compliance, Until: test.locked * hour}
			}
			require.Equal(t, test.want, test.window.covers(o, test.hidden*hour))
		})
	}
}

func TestASourceThatMarksNothingOpensAWindowForItsFirstComparison(t *testing.T) {
	a, b := failedOver(t, func(a *site) { a.fill("data", "key") })
	a.replaceAdmin()
	keys, err := a.accept(b.status().Identity, false)
	require.NoError(t, err)
	client, closeAll, err := connect(&outbound{Endpoint: a.endpoint, AccessKey: keys.AccessKey}, keys.SecretKey)
	require.NoError(t, err)
	defer closeAll()
	rec, err := a.cfg.Backend.BucketRecord(t.Context(), "data")
	require.NoError(t, err)
	run, err := client.Open(t.Context(), replica.Bucket{Name: "data", Created: millis(rec.Created)}) // like release 0.4
	require.NoError(t, err)
	require.NoError(t, run.Remove(t.Context(), "key", tablet.NullVersion))
	require.Equal(t, []string{"data/key"}, a.onlyCopies())
}

// A head of release 0.4 ignores the mark, so the standby must not rely on it. It then keeps even what a client has deleted.
func TestAStandbyThatAwaitsItsUpgradeOpensAWindowForItsFirstComparison(t *testing.T) {
	a, b := failedOver(t, func(a *site) { a.fill("data", "deleted", "stays") })
	b.remove("data", "deleted")
	a.feature.Store(chain.FeatureWebsites)
	a.goBack(b)
	require.Equal(t, []string{"data/deleted"}, a.onlyCopies())
}

func TestGoingBackKeepsABucketThatTheSourceHasLost(t *testing.T) {
	a, b := failedOver(t, func(a *site) { a.fill("data", "key") })
	b.remove("data", "key")
	b.forget()
	require.NoError(t, b.s3.RemoveBucket(t.Context(), "data"))
	a.goBack(b)
	require.Equal(t, []string{"data"}, a.onlyCopies())
}

func TestASourceThatHasGoneBackToNoBucketsLeavesThemAsOnlyCopies(t *testing.T) {
	a, b := newPair(t, "key")
	old, err := confirmedRecord.read(t.Context(), a.records)
	require.NoError(t, err)
	a.sender.step(t.Context())
	a.sender.step(t.Context())
	require.NoError(t, a.removeReplications(t.Context(), func(*rule.Replication) bool { return true }))
	a.remove("data", "key")
	require.NoError(t, a.s3.RemoveBucket(t.Context(), "data"))
	require.NoError(t, confirmedRecord.write(t.Context(), a.records, old))
	b.awaitCopy(a)
	require.Equal(t, []string{"data"}, b.onlyCopies())
}
