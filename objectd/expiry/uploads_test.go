package expiry

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/cluster/clustertest"
)

var testUpload = chain.ID128{1}

func (f *fixture) putPart(key string, number int) {
	blob := chain.BlobID{9, byte(number)}
	part := tablet.Part{Number: uint32(number), Blob: blob, Size: 5, Layout: tablet.Layout{Kind: tablet.LayoutInline, Blob: blob}}
	f.do(key, &tablet.PutPart{Upload: testUpload, Part: part, Bytes: []byte("bytes")})
}

func (f *fixture) setUploadRule(idle time.Duration) {
	_, err := NewUploads(f.mem).UpdateRule(f.t.Context(), func(UploadRule) UploadRule { return UploadRule{IdleMs: idle.Milliseconds()} })
	require.NoError(f.t, err)
}

func (f *fixture) uploadKeys(s Span) (keys []string) {
	require.NoError(f.t, NewUploads(f.mem).Walk(f.t.Context(), s, func(u tablet.UnfinishedUpload) bool {
		keys = append(keys, u.Key)
		return true
	}))
	return keys
}

func TestUploadsExpireOnlyWithARuleAndWithoutActivity(t *testing.T) {
	inBubble(t, tablet.Unversioned, func(t *testing.T, f *fixture) {
		f.do("forgotten", &tablet.CreateUpload{ID: testUpload})
		w, _ := f.start(Config{})
		wait(3 * RealDay)
		require.Equal(t, []string{"forgotten"}, f.uploadKeys(Span{}), "there is no rule")

		f.do("slow", &tablet.CreateUpload{ID: testUpload})
		f.setUploadRule(RealDay)
		for number := range 3 {
			wait(RealDay - time.Second)
			f.putPart("slow", number+1)
		}
		wait(RealDay - time.Second)
		require.Equal(t, []string{"slow"}, f.uploadKeys(Span{}))
		wait(time.Hour + 2*time.Minute)
		require.Empty(t, f.uploadKeys(Span{}))
		require.Equal(t, Status{Counts: Counts{Uploads: 2}}, w.Status())
	})
}

func TestPartBetweenQueryAndAbortKeepsTheUpload(t *testing.T) {
	inBubble(t, tablet.Unversioned, func(t *testing.T, f *fixture) {
		f.do("k", &tablet.CreateUpload{ID: testUpload})
		f.setUploadRule(time.Hour)
		wait(2 * time.Hour)
		f.mem.Fate = func(c tablet.Command) clustertest.Fate {
			if _, ok := c.Action.(*tablet.AbortIdle); ok {
				f.putPart("k", 1)
			}
			return clustertest.Arrives
		}
		require.NoError(t, f.worker(Config{}).sweepUploads(t.Context()))
		require.NotZero(t, f.mem.Arrived("AbortIdle"))
		require.Equal(t, []string{"k"}, f.uploadKeys(Span{}))
	})
}

func TestUploadsOfAMigrationStay(t *testing.T) {
	inBubble(t, tablet.Unversioned, func(t *testing.T, f *fixture) {
		for _, state := range []tablet.MigrationState{tablet.MigrationStarting, tablet.MigrationRunning} {
			f.rec.Generation, f.rec.Migration = f.rec.Generation+1, tablet.Migration{State: state, Run: 1}
			f.do("", &tablet.SetBucket{Row: f.rec.Row()})
		}
		f.send(tablet.Command{Bucket: f.rec.ID, BucketGen: f.rec.Generation, Key: "k", Run: 1, Action: &tablet.CreateUpload{ID: testUpload}})
		f.setUploadRule(time.Hour)
		w, _ := f.start(Config{})
		wait(3 * time.Hour)
		require.Equal(t, Status{}, w.Status())

		unaware := tablet.UnfinishedUpload{Bucket: f.rec.ID, BucketGen: f.rec.Generation, Key: "k", ID: testUpload}
		_, err := NewUploads(f.mem).Abort(t.Context(), unaware, 0)
		require.Error(t, err, "the head refuses it too")
		require.Equal(t, []string{"k"}, f.uploadKeys(Span{}))
	})
}

func TestWalkCostsAQueryForEachTabletAndNotForEachBucket(t *testing.T) {
	inBubble(t, tablet.Unversioned, func(t *testing.T, f *fixture) {
		var all []string
		for b := range byte(100) {
			f.rec.ID = chain.BucketID{10 + 2*b}
			f.do("", &tablet.SetBucket{Row: f.rec.Row()})
			for _, key := range []string{fmt.Sprint("a", b), fmt.Sprint("z", b)} {
				f.do(key, &tablet.CreateUpload{ID: testUpload})
				all = append(all, key)
			}
		}
		f.mem.Split(chain.OwnerKey(chain.BucketID{12}, "m"))
		queries := 0
		f.mem.OnQuery = func(tablet.Query) error { queries++; return nil }
		require.Equal(t, all, f.uploadKeys(Span{}))
		require.Equal(t, len(f.mem.Tablets()), queries)
		require.Equal(t, []string{"a1", "z1"}, f.uploadKeys(Span{Start: chain.OwnerKey(chain.BucketID{12}, ""), OneBucket: true}))
		var byTablet []string
		for _, part := range f.mem.Tablets() {
			byTablet = append(byTablet, f.uploadKeys(Span{Start: part.Start, End: part.End})...)
		}
		require.Equal(t, all, byTablet)
	})
}

func TestFailedSweepShowsAndIsRetried(t *testing.T) {
	inBubble(t, tablet.Unversioned, func(t *testing.T, f *fixture) {
		f.do("k", &tablet.CreateUpload{ID: testUpload})
		f.setUploadRule(RealDay)
		wait(RealDay)
		mended := time.Now().Add(90 * time.Second)
		f.mem.OnQuery = func(q tablet.Query) error {
			if _, ok := q.Ask.(tablet.AskUnfinished); ok && time.Now().Before(mended) {
				return errors.New("tail is down")
			}
			return nil
		}
		w, _ := f.start(Config{})
		wait(90 * time.Second)
		require.Contains(t, w.Status().UploadError, "tail is down")
		wait(time.Minute)
		require.Empty(t, w.Status().UploadError)
		require.Empty(t, f.uploadKeys(Span{}))
	})
}

// olderIndex lacks the query, like the tail of an earlier release.
type olderIndex struct{ Index }

func (o olderIndex) Query(ctx context.Context, owner []byte, q tablet.Query) (tablet.Result, error) {
	q.Ask = nil
	return o.Index.Query(ctx, owner, q)
}

func TestWalkRecognizesAnEarlierRelease(t *testing.T) {
	err := NewUploads(olderIndex{clustertest.New(clustertest.Config{})}).Walk(t.Context(), Span{}, nil)
	require.ErrorIs(t, err, ErrOlderRelease)
}

func TestUnreadableUploadRuleAbortsNothing(t *testing.T) {
	for _, value := range []string{"{", `{"format":2,"idle_ms":1}`, `{"format":1,"idle_ms":-1}`, `{"format":1,"idle_ms":18446744073710}`} {
		inBubble(t, tablet.Unversioned, func(t *testing.T, f *fixture) {
			f.do("k", &tablet.CreateUpload{ID: testUpload})
			record := tablet.NamedValue{Name: ruleRecord, Value: []byte(value)}
			f.send(tablet.Command{Key: tablet.IdentitiesKey, Action: &tablet.SetIdentities{Changes: []tablet.NamedValue{record}}})
			f.start(Config{})
			wait(time.Hour)
			_, err := NewUploads(f.mem).Rule(t.Context())
			require.Error(t, err, value)
			require.Equal(t, []string{"k"}, f.uploadKeys(Span{}), value)
		})
	}
}
