package standby

import (
	"net/http"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/chain/tablet"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/replica"
	"catena/s3api/bucketsetting"
	"catena/s3api/iam"
	"catena/s3api/objects"
)

func TestGoingBackKeepsOldDatesThatNeverLeft(t *testing.T) {
	t.Parallel()
	a, b := newSite(t, "a"), newSite(t, "b")
	a.fill("data", "old", "deleted")
	a.fill("restored")
	b.follow(a)
	b.awaitCopy(a)
	b.promote(adminapi.PromoteRequest{})
	_, err := b.cfg.Backend.Delete(t.Context(), objects.Delete{Bucket: "data", Key: "deleted"})
	require.NoError(t, err)
	a.put("data", "late")
	require.NoError(t, a.cfg.Backend.Revive(t.Context(), objects.Revive{Bucket: "data", Key: "old", Version: tablet.NullVersion, Into: "restored"}))
	a.goBack(b)
	require.Equal(t, []string{"data/late", "restored/old"}, a.onlyCopies())
}

func TestGoingBackKeepsCopiesThatARebuiltSiteLacks(t *testing.T) {
	t.Parallel()
	a, b, rebuilt := newSite(t, "a"), newSite(t, "b"), newSite(t, "rebuilt")
	a.fill("data", "key")
	b.follow(a)
	b.awaitCopy(a)
	b.promote(adminapi.PromoteRequest{})
	rebuilt.follow(b)
	rebuilt.promote(adminapi.PromoteRequest{}) // before the first round
	rebuilt.fill("other", "key")
	b.goBack(rebuilt)
	require.Equal(t, []string{"data"}, b.onlyCopies())
}

func TestAHiddenBucketKeepsItsOnlyCopiesAcrossSwitches(t *testing.T) {
	a, b := newPair(t, "key")
	b.promote(adminapi.PromoteRequest{})
	a.fill("unsent", "key")
	a.goBack(b)
	a.promote(adminapi.PromoteRequest{})
	b.goBack(a)
	b.promote(adminapi.PromoteRequest{})
	a.goBack(b)
	require.Equal(t, []string{"unsent"}, a.onlyCopies())
}

func TestAStandbyRefusesAdminCredentialsThatItsSourceKnows(t *testing.T) {
	a, b := newPair(t)
	b.promote(adminapi.PromoteRequest{})
	for _, takeOver := range []bool{false, true} {
		_, err := a.accept(b.status().Identity, takeOver)
		require.ErrorContains(t, err, "secrets replace admin-credentials")
	}
	a.put("data", "still writable")

	old, next := newSite(t, "old"), newSite(t, "next")
	require.NoError(t, next.cfg.Directory.Update(t.Context(), nil, func(tx *iam.Tx) error {
		_, err := tx.CreateKeyWith(tx.ByID(iam.AccountID(next.cfg.FirstAccount)).Clone(), old.admin, iam.KeyOptions{}, now())
		return err
	}))
	_, err := old.accept(next.status().Identity, true)
	require.ErrorContains(t, err, "secrets replace admin-credentials")
	old.replaceAdmin()
	_, err = old.accept(next.status().Identity, true)
	require.NoError(t, err)
}

func TestDeletionsWithoutARecordReachTheStandby(t *testing.T) {
	a, b := newPair(t, "dropped 1", "dropped 2", "dropped 3", "stays", "unpaired")
	require.NoError(t, a.ChangeSource(t.Context(), adminapi.ChangeSource{Action: adminapi.Unpair}))
	a.remove("data", "unpaired")
	b.followAgain(a)
	b.awaitCopy(a)
	require.Equal(t, a.keys("data"), b.keys("data"))

	require.NoError(t, a.cfg.Replications.SetPaused(t.Context(), "data", "", true))
	require.NoError(t, a.cfg.Backend.ChangeSubscribers(t.Context(), "data", func(all []tablet.Subscriber) ([]tablet.Subscriber, error) {
		all[0].MaxRows = 1
		return all, nil
	}))
	for _, key := range a.keys("data")[:3] {
		a.remove("data", key)
	}
	require.NoError(t, a.cfg.Replications.SetPaused(t.Context(), "data", "", false))
	b.awaitCopy(a)
	require.Equal(t, []string{"stays"}, b.keys("data"))
}

func TestARecoveryDestroysNothingAtTheStandby(t *testing.T) {
	a, b := newPair(t, "lost", "stays")
	a.recoveries.Add(1)
	a.remove("data", "lost")
	require.NoError(t, a.cfg.Backend.ChangeSubscribers(t.Context(), "data", func([]tablet.Subscriber) ([]tablet.Subscriber, error) { return nil, nil }))
	require.NoError(t, a.cfg.Replications.ResumeAndOverwrite(t.Context(), "data", ""))
	b.awaitCopy(a)
	require.Equal(t, []string{"stays"}, b.keys("data"))
	require.Equal(t, []string{"data/lost"}, b.onlyCopies())
}

func TestASourceCannotClaimToBeAFormerStandby(t *testing.T) {
	t.Parallel()
	a, used, empty := newSite(t, "a"), newSite(t, "used"), newSite(t, "empty")
	used.fill("own", "key")
	source := a.status().Identity
	source.PromotedFrom = "used"
	_, err := used.accept(source, false)
	require.ErrorContains(t, err, "--take-over")

	source.PromotedFrom = "empty"
	_, err = empty.accept(source, false)
	require.NoError(t, err)
	empty.promote(adminapi.PromoteRequest{})
	require.Empty(t, empty.status().Identity.FirstAs, "the source controls the first account")
}

func TestASingleReplicaAnswersOnlyItsOwnUser(t *testing.T) {
	t.Parallel()
	s := newSite(t, "a")
	call := func(k iam.Key, op replica.Op) error {
		client := replica.NewClient(s.endpoint, k.ID, k.Secret, &http.Transport{DisableKeepAlives: true})
		_, err := client.Call(t.Context(), op, replica.Call{Bucket: replica.Bucket{Name: "copy", Source: "data"}, Key: "key", Version: "null"})
		return err
	}
	own, other := s.addUser("own"), s.addUser("other")
	for _, k := range []iam.Key{own, s.admin} {
		require.NoError(t, call(k, replica.OpOpen))
		require.NoError(t, call(k, replica.OpList))
	}
	for _, op := range []replica.Op{replica.OpCheck, replica.OpOpen, replica.OpList, replica.OpGet} {
		require.ErrorContains(t, call(other, op), "another user", op)
	}
}

func TestGoingBackListsIdentitiesAndSurvivesDisabledKeys(t *testing.T) {
	a, b := newPair(t)
	b.promote(adminapi.PromoteRequest{})
	key := a.addUser("latecomer")
	a.goBack(b)
	require.Contains(t, a.overridden(), "the key "+key.ID+" of latecomer in the account root is removed")

	a.promote(adminapi.PromoteRequest{DisableKeys: true})
	b.sendUntil(func() bool { return b.status().Source.State == adminapi.SiteRetired })
	require.Equal(t, "SiteIsReadOnly", minio.ToErrorResponse(b.s3.MakeBucket(t.Context(), "late", minio.MakeBucketOptions{})).Code)
}

func TestALargeSettingHoldsUpNothingElse(t *testing.T) {
	a, b := newPair(t)
	rules := objects.PutSetting{Bucket: "data", Name: bucketsetting.Lifecycle.Stored, Value: []byte(strings.Repeat("x", 600<<10))}
	require.NoError(t, a.cfg.Backend.PutSetting(t.Context(), rules))
	a.fill("later", "key")
	complete := b.status().Standby.CompleteUpTo
	a.sendUntil(func() bool {
		_, err := b.cfg.Backend.BucketRecord(t.Context(), "later")
		return err == nil && len(b.keys("later")) == 1
	})
	require.Contains(t, strings.Join(a.status().Source.Problems, "\n"), "bucket data: the standby lacks its setting")

	promoted := b.promote(adminapi.PromoteRequest{})
	require.Zero(t, promoted.CompleteUpTo)
	require.Equal(t, complete, promoted.WasCompleteUpTo)
}

func FuzzCatalog(f *testing.F) {
	f.Add("bucket/data", []byte(`{"name":"data","created":1,"owner":"o","settings":{"tags":"eA=="}}`))
	f.Add("bucket/data~1", []byte(`{"name":"data~1","created":1,"owner":"o"}`))
	f.Add("entity/AIDA", []byte(`{"id":"AIDA","entity":{},"secrets":{"k":"s"}}`))
	f.Add("key/1/k", []byte(`{"Account":"1","Name":"k"}`))
	f.Add("key/", []byte(`null`))
	f.Fuzz(func(t *testing.T, name string, item []byte) {
		var found problems
		c := catalog{name: item}.decode(&found)
		require.Equal(t, 1, len(found)+len(c.buckets)+len(c.entities)+len(c.keys)+len(c.targets), "an item is either taken or reported")
		for bucket := range c.buckets {
			require.Equal(t, name, bucketItem+bucket)
			require.False(t, isDeletedBucket(bucket))
		}
	})
}
