package standby

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"catena/chain/tablet"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/objects"
)

// failedOver returns a source and its promoted standby, which keeps versions for an hour. prepare writes what both have.
func failedOver(t *testing.T, prepare func(a *site)) (a, b *site) {
	t.Parallel()
	a, b = newSite(t, "a"), newSite(t, "b")
	prepare(a)
	b.pairWith(a, time.Hour, false)
	b.promote(adminapi.PromoteRequest{})
	var err error
	b.s3, err = minio.New(b.s3.EndpointURL().Host, &minio.Options{Creds: credentials.NewStaticV4(a.admin.ID, a.admin.Secret, ""), Region: "us-east-1"})
	require.NoError(t, err)
	return a, b
}

// forget removes all that the site has kept, so that what has been deleted looks lost.
func (s *site) forget() {
	for q := (adminapi.KeptRequest{Action: adminapi.DiscardKept}); ; {
		page, err := s.Kept(s.t.Context(), q)
		require.NoError(s.t, err)
		if q.After = page.Next; q.After.Bucket == "" {
			return
		}
	}
}

func (s *site) removeNewest(bucket, key string) {
	page, err := s.cfg.Backend.ListVersions(s.t.Context(), objects.ListVersions{Bucket: bucket, Prefix: key, Max: 1})
	require.NoError(s.t, err)
	o := minio.RemoveObjectOptions{VersionID: page.Versions[0].VersionID, GovernanceBypass: true}
	require.NoError(s.t, s.s3.RemoveObject(s.t.Context(), bucket, key, o))
}

func (s *site) lockOf(bucket, key string) (lock tablet.Lock) {
	for it, err := range s.cfg.Backend.VersionRows(s.t.Context(), bucket) {
		require.NoError(s.t, err)
		if it.Key == key {
			return it.Row.Meta.Lock
		}
	}
	require.Fail(s.t, "no version", key)
	return lock
}

func TestGoingBackTellsLossesFromDeletions(t *testing.T) {
	a, b := failedOver(t, func(a *site) {
		a.fill("data", "deleted", "lost", "replaced", "reverted", "stays")
		a.fill("history")
		require.NoError(t, a.s3.EnableVersioning(t.Context(), "history"))
		for _, key := range []string{"deleted", "deleted", "lost", "lost"} {
			a.put("history", key)
		}
	})
	b.remove("data", "lost")
	b.put("data", "reverted")
	b.removeNewest("history", "lost")
	b.forget()
	b.remove("data", "deleted")
	b.put("data", "replaced")
	b.removeNewest("history", "deleted")

	a.goBack(b)
	b.remove("data", "stays")
	a.awaitCopy(b)
	require.Equal(t, b.contents(), a.contents())
	require.Equal(t, []string{"data/lost", "data/reverted", "history/lost"}, a.onlyCopies())
}

func TestWhatASourceLosesWhileItIsPairedIsAnOnlyCopy(t *testing.T) {
	a, b := newPair(t, "deleted", "lost", "replaced")
	a.remove("data", "deleted")
	a.put("data", "replaced")
	b.awaitCopy(a)
	require.NoError(t, a.cfg.Replications.SetPaused(t.Context(), "data", "", true))
	a.remove("data", "lost")
	require.NoError(t, a.cfg.Backend.ChangeSubscribers(t.Context(), "data", func([]tablet.Subscriber) ([]tablet.Subscriber, error) { return nil, nil }))
	require.NoError(t, a.cfg.Replications.SetPaused(t.Context(), "data", "", false))
	a.sendUntil(func() bool { return len(b.keys("data")) == 1 })
	require.Equal(t, []string{"data/lost"}, b.onlyCopies())
}

func TestAVersionWhoseSuccessorIsUnreadableStays(t *testing.T) {
	a, b := failedOver(t, func(a *site) { a.fill("data", "large") })
	b.fillLarge()
	b.giveUpChunks()
	a.replaceAdmin()
	a.follow(b)
	b.sendUntil(func() bool {
		except := a.status().Standby.Except
		return except != nil && strings.Contains(except.String(), "data/large")
	})
	require.EqualValues(t, len("large"), a.readable("data")[0][2])
}

func TestGoingBackWeakensOnlyTheLocksThatClientsHaveWeakened(t *testing.T) {
	ctx, until := t.Context(), time.Now().Add(time.Hour).Truncate(time.Second)
	hold := func(s *site, key string, status minio.LegalHoldStatus) {
		require.NoError(t, s.s3.PutObjectLegalHold(ctx, "vault", key, minio.PutObjectLegalHoldOptions{Status: &status}))
	}
	retain := func(s *site, key string, mode minio.RetentionMode, until time.Time) {
		require.NoError(t, s.s3.PutObjectRetention(ctx, "vault", key, minio.PutObjectRetentionOptions{Mode: &mode, RetainUntilDate: &until, GovernanceBypass: true}))
	}
	a, b := failedOver(t, func(a *site) {
		require.NoError(t, a.s3.MakeBucket(ctx, "vault", minio.MakeBucketOptions{ObjectLocking: true}))
		for _, key := range strings.Fields("held lifted later governed shortened complies held-deleted governed-deleted complies-deleted") {
			_, err := a.s3.PutObject(ctx, "vault", key, bytes.NewReader(nil), 0, minio.PutObjectOptions{SendContentMd5: true})
			require.NoError(t, err)
		}
		hold(a, "lifted", minio.LegalHoldEnabled)
		hold(a, "later", minio.LegalHoldEnabled)
		retain(a, "shortened", minio.Governance, until.Add(time.Hour))
	})
	for _, suffix := range []string{"", "-deleted"} {
		hold(a, "held"+suffix, minio.LegalHoldEnabled)
		retain(a, "governed"+suffix, minio.Governance, until)
		retain(a, "complies"+suffix, minio.Compliance, until)
	}
	hold(b, "lifted", minio.LegalHoldDisabled)
	retain(b, "shortened", minio.Governance, until)
	b.removeNewest("vault", "governed-deleted")

	a.goBack(b)
	hold(b, "later", minio.LegalHoldDisabled)
	retain(b, "complies", minio.Governance, until.Add(-time.Minute))
	b.removeNewest("vault", "held-deleted")
	b.removeNewest("vault", "complies-deleted")
	a.awaitCopy(b) // so no key has failed

	governed := tablet.Lock{Retention: tablet.Retention{Mode: tablet.Governance, Until: until.UnixMilli()}}
	complies := tablet.Lock{Retention: tablet.Retention{Mode: tablet.Compliance, Until: until.UnixMilli()}}
	for key, want := range map[string]tablet.Lock{
		"held": {Hold: tablet.HoldOn}, "lifted": {Hold: tablet.HoldOff}, "later": {Hold: tablet.HoldOff},
		"governed": governed, "shortened": governed, "complies": complies, "complies-deleted": complies,
	} {
		require.Equal(t, want, a.lockOf("vault", key), key)
	}
	require.Equal(t, []string{"vault/governed-deleted", "vault/held-deleted"}, a.onlyCopies())

	// The locks reach the other site with the next switch.
	a.promote(adminapi.PromoteRequest{})
	b.goBack(a)
	require.Equal(t, tablet.HoldOn, b.lockOf("vault", "held").Hold)
	require.Equal(t, complies, b.lockOf("vault", "complies"))
}
