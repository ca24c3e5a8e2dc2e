package standby

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"catena/chain/tablet"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/replica"
)

// promotedAfterDeletion returns a promoted site whose source has deleted the bucket "gone", and a time at which it had that and "data".
// Its client has the keys of the source.
func promotedAfterDeletion(t *testing.T) (b *site, before time.Time) {
	t.Parallel()
	a, b := newSite(t, "a"), newSite(t, "b")
	a.fill("data", "key")
	a.fill("gone", "old")
	b.follow(a)
	_, err := inboundRecord.update(t.Context(), b.records, func(in *inbound) (*inbound, error) {
		in.Keep = time.Hour
		return in, nil
	})
	require.NoError(t, err)
	b.awaitCopy(a)
	before = now()
	time.Sleep(10 * time.Millisecond)

	require.NoError(t, a.cfg.Replications.SetPaused(t.Context(), "gone", "", true)) // the standby hides the bucket with its object
	a.remove("gone", "old")
	require.NoError(t, a.s3.RemoveBucket(t.Context(), "gone"))
	a.sendUntil(func() bool { return b.contents()["gone"] == nil })
	b.promote(adminapi.PromoteRequest{})
	b.s3, err = minio.New(b.s3.EndpointURL().Host, &minio.Options{Creds: credentials.NewStaticV4(a.admin.ID, a.admin.Secret, ""), Region: "us-east-1"})
	require.NoError(t, err)
	return b, before
}

// contents returns the keys of each visible bucket.
func (s *site) contents() map[string][]string {
	records, err := s.cfg.Backend.AllBuckets(s.t.Context())
	require.NoError(s.t, err)
	all := map[string][]string{}
	for name := range records {
		if !isDeletedBucket(name) {
			all[name] = append([]string{}, s.keys(name)...)
		}
	}
	return all
}

func (s *site) promotionProblems(q adminapi.PromoteRequest) []string {
	s.t.Helper()
	for {
		p, err := s.Promote(s.t.Context(), q)
		require.NoError(s.t, err)
		if p.IsDone {
			return p.Problems
		}
	}
}

func TestPromotingAgainUndoesAllThatWasAddedSince(t *testing.T) {
	tests := map[string]struct {
		change     func(b *site, before time.Time)
		onlyCopies []string
	}{
		"a new bucket": {
			change:     func(b *site, _ time.Time) { b.fill("door", "new") },
			onlyCopies: []string{"door"},
		},
		"a new bucket with an old name": {
			change:     func(b *site, _ time.Time) { b.fill("gone", "new") },
			onlyCopies: []string{"gone"},
		},
		"a restored bucket": {
			change: func(b *site, _ time.Time) {
				records, err := b.cfg.Backend.AllBuckets(b.t.Context())
				require.NoError(b.t, err)
				names := slices.Collect(maps.Keys(records))
				_, err = b.Kept(b.t.Context(), adminapi.KeptRequest{Action: adminapi.RestoreKept, Bucket: names[slices.IndexFunc(names, isDeletedBucket)]})
				require.NoError(b.t, err)
				b.put("gone", "new")
			},
			onlyCopies: []string{"gone/new"},
		},
		"a single replica": {
			change: func(b *site, _ time.Time) {
				client, closeAll, err := connect(&outbound{Endpoint: b.endpoint, AccessKey: b.admin.ID}, b.admin.Secret)
				require.NoError(b.t, err)
				defer closeAll()
				_, err = client.Call(b.t.Context(), replica.OpOpen, replica.Call{Bucket: replica.Bucket{Name: "copy", Source: "other"}})
				require.NoError(b.t, err)
			},
		},
		"writes after a return to the same time": {
			change: func(b *site, before time.Time) {
				b.promote(adminapi.PromoteRequest{At: before, Again: true})
				b.put("data", "new")
				b.fill("door", "new")
			},
			onlyCopies: []string{"data/new", "door"},
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			b, before := promotedAfterDeletion(t)
			test.change(b, before)
			require.Empty(t, b.promotionProblems(adminapi.PromoteRequest{At: before, Again: true}))
			require.Equal(t, map[string][]string{"data": {"key"}, "gone": {"old"}}, b.contents())
			require.Equal(t, test.onlyCopies, b.onlyCopies())
			b.put("gone", "writable")
		})
	}
}

func TestABucketThatAPromotionHasHiddenCanBeRestored(t *testing.T) {
	b, before := promotedAfterDeletion(t)
	b.fill("later", "new")
	b.promote(adminapi.PromoteRequest{At: before, Again: true})
	_, err := b.Kept(t.Context(), adminapi.KeptRequest{Action: adminapi.RestoreKept, OnlyCopies: true})
	require.NoError(t, err)
	b.put("later", "writable")
	require.Equal(t, []string{"new", "writable"}, b.keys("later"))
}

func TestAPromotionReportsItsProblemsUntilItHasSolvedThem(t *testing.T) {
	b, before := promotedAfterDeletion(t)
	migrating := tablet.Record{Name: "gone", Owner: b.cfg.FirstAccount, Created: 1, Migration: tablet.Migration{State: tablet.MigrationRunning, Run: 1}}
	require.NoError(t, b.cfg.Backend.CreateReplica(t.Context(), migrating))
	again := adminapi.PromoteRequest{At: before, Again: true}
	for _, q := range []adminapi.PromoteRequest{again, again, {At: before}, {}} {
		problems := b.promotionProblems(q)
		require.NotEmpty(t, problems, "%+v", q)
		require.Contains(t, problems[0], "catena migrate finish")
	}

	require.NoError(t, b.cfg.Backend.ChangeReplica(t.Context(), "gone", func(rec *tablet.Record) error {
		rec.Migration.State = tablet.MigrationFinished
		return nil
	}))
	require.Empty(t, b.promotionProblems(again))
	require.Empty(t, b.promotionProblems(adminapi.PromoteRequest{At: before}))
	require.Equal(t, []string{"old"}, b.keys("gone"))
}

func TestPromotingAgainNeedsATimeThatIsStillKept(t *testing.T) {
	b, before := promotedAfterDeletion(t)
	b.promote(adminapi.PromoteRequest{At: before, Again: true})
	_, err := b.Promote(t.Context(), adminapi.PromoteRequest{Again: true})
	require.ErrorContains(t, err, "pass --at")

	_, err = b.Kept(t.Context(), adminapi.KeptRequest{Action: adminapi.DiscardKept})
	require.NoError(t, err)
	_, err = b.Promote(t.Context(), adminapi.PromoteRequest{At: before, Again: true})
	require.ErrorContains(t, err, "no earlier states")
	b.put("data", "writable")
}

// A version whose data was lost replaced a readable one, which then began to expire.
func TestAKeptVersionIsRestoredOnlyIfItCanBeRead(t *testing.T) {
	for _, isLost := range []bool{false, true} {
		t.Run(fmt.Sprint("lost ", isLost), func(t *testing.T) {
			_, b := failedOver(t, func(a *site) {
				a.fill("data")
				a.fillLarge()
			})
			if isLost {
				b.removeChunks()
			}
			b.put("data", "large")
			page, err := b.Kept(t.Context(), adminapi.KeptRequest{Action: adminapi.ListKept, Bucket: "data"})
			require.NoError(t, err)
			require.Len(t, page.Versions, 1)

			_, err = b.Kept(t.Context(), adminapi.KeptRequest{Action: adminapi.RestoreKept, Bucket: "data", Key: "large", ID: page.Versions[0].ID})
			size := b.readable("data")[0][2]
			if isLost {
				require.ErrorContains(t, err, "cannot be read")
				require.EqualValues(t, len("large"), size)
			} else {
				require.NoError(t, err)
				require.EqualValues(t, len(large), size)
			}
		})
	}
}
