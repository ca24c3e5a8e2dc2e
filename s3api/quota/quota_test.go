package quota

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/objects"
	"catena/s3api/s3err"
)

const mib = 1 << 20

// fakeStore has one bucket "b". Its measurements can be slow or fail.
type fakeStore struct {
	mu sync.Mutex
	// bytes includes those of the rows. parts is the size of the only part of the only upload, or 0.
	bytes, parts int64
	delay        time.Duration
	err          error
	reads        int
	// beforeUploads is called once, between the reads of a measurement.
	beforeUploads func()
}

func (s *fakeStore) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *fakeStore) ListBuckets(context.Context, objects.ListBuckets) (objects.BucketPage, error) {
	return objects.BucketPage{Buckets: []objects.Bucket{{Name: "b"}}}, nil
}

func (s *fakeStore) Usage(context.Context, string) (u objects.Usage, err error) {
	var delay time.Duration
	s.change(func() { u.Bytes, err, delay = s.bytes, s.err, s.delay; s.reads++ })
	time.Sleep(delay)
	return u, err
}

func (s *fakeStore) ListUploads(context.Context, objects.ListUploads) (page objects.UploadPage, err error) {
	s.change(func() {
		if s.beforeUploads != nil {
			s.beforeUploads()
			s.beforeUploads = nil
		}
		if s.parts > 0 {
			page.Uploads = []objects.Upload{{}}
		}
	})
	return page, nil
}

func (s *fakeStore) ListParts(context.Context, objects.ListParts) (page objects.PartPage, err error) {
	s.change(func() { page.Parts = []objects.Part{{Size: s.parts}} })
	return page, nil
}

type gateway struct {
	*Enforcer
	store *fakeStore
}

func newGateway(t *testing.T, s *fakeStore, ofAccount, ofBucket int64) gateway {
	e, err := New(Config{
		Store: s, Limits: func(_, _ string) (int64, int64) { return ofAccount, ofBucket }, AccountName: func(owner string) string { return owner },
	})
	require.NoError(t, err)
	return gateway{e, s}
}

// inBubble runs a test, and then lets scheduled measurements end.
func inBubble(t *testing.T, test func(*testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Hour)
		test(t)
	})
}

// put stores an object that takes n bytes of the quota, and returns the code of the refusal, if any.
func (g gateway) put(n int64) s3err.Code {
	c := g.Begin("me", "b")
	defer c.End()
	if err := c.Commit(context.Background(), n-RowBytes, true); err != nil {
		return s3err.From(err).Code
	}
	g.store.change(func() { g.store.bytes += n })
	return ""
}

func TestAQuotaCanBeFilledExactly(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := newGateway(t, &fakeStore{bytes: mib}, 0, 4*mib)
		require.Equal(t, s3err.QuotaExceeded, g.put(3*mib+1))
		require.Empty(t, g.put(2*mib))
		require.Empty(t, g.put(mib))
		require.Equal(t, s3err.QuotaExceeded, g.put(RowBytes))
		g.store.change(func() { g.store.bytes -= mib })
		require.Empty(t, g.put(mib), "a delete makes room at once")
	})
}

func TestNoQuotaHasNoClaim(t *testing.T) {
	require.Nil(t, newGateway(t, &fakeStore{}, 0, 0).Begin("me", "b"))
}

func TestConcurrentWritesNeverExceedAQuota(t *testing.T) {
	for _, delay := range []time.Duration{0, 3 * time.Millisecond, 400 * time.Millisecond} {
		inBubble(t, func(t *testing.T) {
			const limit = 20 * mib
			s := &fakeStore{delay: delay}
			g, most := newGateway(t, s, 0, limit), int64(0)
			var wg sync.WaitGroup
			for seed := range uint64(16) {
				wg.Go(func() {
					r := rand.New(rand.NewPCG(seed, 0))
					for range 100 {
						time.Sleep(time.Duration(r.IntN(50)) * time.Millisecond)
						g.put(RowBytes + r.Int64N(mib))
						s.change(func() { most, s.bytes = max(most, s.bytes), max(s.bytes-r.Int64N(mib/8), 0) })
					}
				})
			}
			wg.Wait()
			require.LessOrEqual(t, most, int64(limit))
			require.Greater(t, most, int64(limit*3/4))
		})
	}
}

func TestUploadsInProgressCount(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := newGateway(t, &fakeStore{}, 0, 10*mib)
		held := g.Begin("me", "b")
		require.NoError(t, held.Check(t.Context(), 9*mib))
		require.Empty(t, g.put(2*mib), "an announced size holds nothing")
		require.NoError(t, held.Reserve(t.Context(), 7*mib))
		require.Equal(t, s3err.SlowDown, g.put(2*mib), "the other upload may fail, so this one should be retried")
		require.True(t, s3err.Is(held.Reserve(t.Context(), 2*mib), s3err.QuotaExceeded))
		held.End()
		require.Empty(t, g.put(8*mib))
	})
}

func TestARefusalByTheAccountHoldsNothingOfTheBucket(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := newGateway(t, &fakeStore{}, BucketBytes+2*mib, 3*mib)
		require.Equal(t, s3err.QuotaExceeded, g.put(3*mib))
		require.Empty(t, g.put(2*mib))
	})
}

func TestAnUploadThatIsCompletedDuringAMeasurementCounts(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := &fakeStore{parts: 6 * mib}
		s.beforeUploads = func() { s.bytes, s.parts = s.parts, 0 }
		require.Equal(t, s3err.QuotaExceeded, newGateway(t, s, 0, 10*mib).put(6*mib))
	})
}

func TestWritesOfOtherGatewaysCountSoon(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := &fakeStore{}
		a, b := newGateway(t, s, 0, 10*mib), newGateway(t, s, 0, 10*mib)
		require.Empty(t, a.put(mib))
		require.Empty(t, b.put(9*mib))
		time.Sleep(refreshAfter)
		a.put(RowBytes)
		synctest.Wait()
		require.Equal(t, s3err.QuotaExceeded, a.put(RowBytes))
	})
}

func TestWritesGoOnWithinTheQuotaIfItCannotBeMeasured(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := newGateway(t, &fakeStore{delay: 10 * time.Second, err: errors.New("tablet is down")}, 0, 10*mib)
		began := time.Now()
		for range 10 {
			require.Empty(t, g.put(mib))
		}
		require.Equal(t, maxWait, time.Since(began), "only the first write waits")
		time.Sleep(time.Minute)
		require.Equal(t, s3err.SlowDown, g.put(mib))
	})
}

func TestAFloodOfRefusalsCausesFewMeasurements(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := &fakeStore{bytes: mib, delay: 10 * time.Millisecond}
		g, began := newGateway(t, s, 0, mib), time.Now()
		var wg sync.WaitGroup
		for range 100 {
			wg.Go(func() {
				for range 20 {
					g.put(mib)
				}
			})
		}
		wg.Wait()
		s.change(func() { require.LessOrEqual(t, time.Duration(s.reads)*s.delay, time.Since(began)/restFactor) })
	})
}

// Deleted chunks keep their space for the grace, so a client could fill the disks by overwriting one object.
func TestOverwritesAreLimitedWithinTheGrace(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const limit = 1 << 30
		g := newGateway(t, &fakeStore{}, 0, limit)
		overwrite := func() s3err.Code {
			g.store.change(func() { g.store.bytes = 0 })
			return g.put(limit)
		}
		require.Empty(t, overwrite())
		require.Empty(t, overwrite())
		time.Sleep(g.cfg.ReleaseGrace - time.Second)
		require.Equal(t, s3err.SlowDown, overwrite())
		small := g.Begin("me", "b")
		require.NoError(t, small.Commit(t.Context(), 64<<10, false), "compaction frees the space of small objects without a grace")
		small.End()
		time.Sleep(g.cfg.ReleaseGrace / 8)
		require.Empty(t, overwrite())
	})
}

func TestMarkersMayUseTwiceTheQuota(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newGateway(t, &fakeStore{bytes: mib}, 0, mib).Begin("me", "b")
		defer c.End()
		require.NoError(t, c.CommitMarkers(t.Context(), mib/RowBytes))
		require.True(t, s3err.Is(c.CommitMarkers(t.Context(), 1), s3err.QuotaExceeded))
	})
}
