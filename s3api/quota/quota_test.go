package quota

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/objects"
	"catena/s3api/s3err"
)

const mib = 1 << 20

// fakeBackend has one bucket "b". Its measurements can be slow or fail.
type fakeBackend struct {
	mu sync.Mutex
	// bytes includes those of the rows. parts is the size of the only part of the only upload, or 0.
	bytes, parts, markers int64
	delay                 time.Duration
	err                   error
	reads                 int
	// buckets is how often listings repeat the bucket, if more than once.
	buckets int
	// beforeUploads is called once, between the reads of a measurement.
	beforeUploads func()
}

func (s *fakeBackend) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *fakeBackend) ListBuckets(context.Context, objects.ListBuckets) (objects.BucketPage, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return objects.BucketPage{Buckets: slices.Repeat([]objects.Bucket{{Name: "b"}}, max(s.buckets, 1))}, nil
}

func (s *fakeBackend) Usage(context.Context, string) (u objects.Usage, err error) {
	var delay time.Duration
	s.change(func() { u.Bytes, u.Markers, err, delay = s.bytes, s.markers, s.err, s.delay; s.reads++ })
	time.Sleep(delay)
	return u, err
}

func (s *fakeBackend) ListUploads(context.Context, objects.ListUploads) (page objects.UploadPage, err error) {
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

func (s *fakeBackend) ListParts(context.Context, objects.ListParts) (page objects.PartPage, err error) {
	s.change(func() { page.Parts = []objects.Part{{Size: s.parts}} })
	return page, nil
}

type gateway struct {
	*Enforcer
	store *fakeBackend
}

func newGateway(t *testing.T, s *fakeBackend, accountLimit, bucketLimit int64) gateway {
	e, err := New(Config{
		Backend: s, ReleaseGrace: 15 * time.Minute,
		Limits: func(_, _ string) (int64, int64) { return accountLimit, bucketLimit }, AccountName: func(owner string) string { return owner },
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
	if err := c.Charge(context.Background(), Write{Size: n - RowBytes, Chunks: n - RowBytes}); err != nil {
		return s3err.From(err).Code
	}
	g.store.change(func() { g.store.bytes += n })
	return ""
}

func TestAQuotaCanBeFilledExactly(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := newGateway(t, &fakeBackend{bytes: mib}, 0, 4*mib)
		require.Equal(t, s3err.QuotaExceeded, g.put(3*mib+1))
		require.Empty(t, g.put(2*mib))
		require.Empty(t, g.put(mib))
		require.Equal(t, s3err.QuotaExceeded, g.put(RowBytes))
		g.store.change(func() { g.store.bytes -= mib })
		require.Empty(t, g.put(mib), "a delete makes room at once")
	})
}

func TestNoQuotaHasNoClaim(t *testing.T) {
	require.Nil(t, newGateway(t, &fakeBackend{}, 0, 0).Begin("me", "b"))
}

func TestConcurrentWritesNeverExceedAQuota(t *testing.T) {
	for _, delay := range []time.Duration{0, 3 * time.Millisecond, 400 * time.Millisecond} {
		inBubble(t, func(t *testing.T) {
			const limit = 20 * mib
			s := &fakeBackend{delay: delay}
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
		g := newGateway(t, &fakeBackend{}, 0, 10*mib)
		held := g.Begin("me", "b")
		require.NoError(t, held.Check(t.Context(), Write{Size: 9 * mib}))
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
		g := newGateway(t, &fakeBackend{}, BucketBytes+2*mib, 3*mib)
		require.Equal(t, s3err.QuotaExceeded, g.put(3*mib))
		require.Empty(t, g.put(2*mib))
	})
}

func TestAnUploadThatIsCompletedDuringAMeasurementCounts(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := &fakeBackend{parts: 6 * mib}
		s.beforeUploads = func() { s.bytes, s.parts = s.parts, 0 }
		require.Equal(t, s3err.QuotaExceeded, newGateway(t, s, 0, 10*mib).put(6*mib))
	})
}

func TestWritesOfOtherGatewaysCountSoon(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := &fakeBackend{}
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
		g := newGateway(t, &fakeBackend{delay: 10 * time.Second, err: errors.New("tablet is down")}, 0, 10*mib)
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
		s := &fakeBackend{bytes: mib, delay: 10 * time.Millisecond}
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
		s.change(func() { require.LessOrEqual(t, time.Duration(s.reads)*s.delay, time.Since(began)/backoffFactor) })
	})
}

// Deleted chunks keep their space for the grace, so a client could fill the disks by overwriting one object.
func TestOverwritesAreLimitedWithinTheGrace(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const limit = 1 << 30
		g := newGateway(t, &fakeBackend{}, 0, limit)
		overwrite := func() s3err.Code {
			g.store.change(func() { g.store.bytes = 0 })
			return g.put(limit)
		}
		require.Empty(t, overwrite())
		require.Empty(t, overwrite())
		time.Sleep(g.cfg.ReleaseGrace - time.Second)
		require.Equal(t, s3err.SlowDown, overwrite())
		small := g.Begin("me", "b")
		require.NoError(t, small.Charge(t.Context(), Write{Size: mib}), "clones and small objects have no new chunks")
		small.End()
		time.Sleep(g.cfg.ReleaseGrace / 8)
		require.Empty(t, overwrite())
	})
}

func TestAFailedWriteKeepsNoSpaceForTheGrace(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := newGateway(t, &fakeBackend{}, 0, 1<<30)
		for range 10 {
			c := g.Begin("me", "b")
			require.NoError(t, c.Reserve(t.Context(), 1<<29))
			require.NoError(t, c.Charge(t.Context(), Write{Size: 1 << 29, Chunks: 1 << 29}))
			c.Refund()
			c.End()
			time.Sleep(compactionWindow / 2)
		}
	})
}

func TestOnlyMarkersCountAgainstMarkers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newGateway(t, &fakeBackend{bytes: 10 * mib, markers: 1}, 0, mib).Begin("me", "b")
		defer c.End()
		require.NoError(t, c.ChargeMarkers(t.Context(), mib/RowBytes-1))
		require.True(t, s3err.Is(c.ChargeMarkers(t.Context(), 1), s3err.QuotaExceeded))
	})
}

// Regression: after a delete, clients got a final refusal until the next slow measurement had ended.
func TestAnOldMeasurementCausesNoFinalRefusal(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := newGateway(t, &fakeBackend{bytes: 2 * mib, delay: 400 * time.Millisecond}, 0, 2*mib)
		require.Equal(t, s3err.SlowDown, g.put(mib))
		g.store.change(func() { g.store.bytes = 0 })
		require.Equal(t, s3err.SlowDown, g.put(mib))
		require.Equal(t, s3err.QuotaExceeded, g.put(3*mib), "it can never fit")
		time.Sleep(5 * time.Second)
		require.Empty(t, g.put(mib))
	})
}

// Regression: a gateway that had been idle used a measurement of any age.
func TestAnIdleGatewayMeasuresBeforeItAdmits(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := newGateway(t, &fakeBackend{delay: time.Millisecond}, 0, 10*mib)
		require.Empty(t, g.put(mib))
		g.store.change(func() { g.store.bytes = 10 * mib })
		time.Sleep(staleAfter)
		require.Equal(t, s3err.QuotaExceeded, g.put(mib))
	})
}

// Regression: clients within their quota filled the disks with dead records, or with the chunks of uploads that failed.
func TestWritesThatLeaveDeadBytesAreLimited(t *testing.T) {
	for name, c := range map[string]struct {
		write func(*Claim) error
		bytes int64
	}{
		"small object": {func(c *Claim) error { return c.Charge(context.Background(), Write{Size: 40 << 10, Inline: 40 << 10}) }, 40<<10 + RowBytes},
		"failed chunk": {func(c *Claim) error { return c.Reserve(context.Background(), 8*mib) }, 8 * mib},
		"setting":      {func(c *Claim) error { return c.ChargeRewrite(8 << 10) }, 8<<10 + RowBytes},
	} {
		inBubble(t, func(t *testing.T) {
			g := newGateway(t, &fakeBackend{}, 0, 40*mib)
			write := func() error {
				claim := g.Begin("me", "b")
				defer claim.End()
				return c.write(claim)
			}
			for range 80 * mib / c.bytes {
				require.NoError(t, write(), name)
			}
			require.ErrorIs(t, write(), ErrBusy, name)
			time.Sleep(2 * compactionWindow)
			require.NoError(t, write(), name)
		})
	}
}

// Regression: small parts of aborted uploads counted for a minute, but kept their space for the whole release grace.
func TestSmallPartsCountForTheReleaseGrace(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := newGateway(t, &fakeBackend{}, 0, 128*mib)
		write := func() error {
			claim := g.Begin("me", "b")
			defer claim.End()
			return claim.Charge(t.Context(), Write{Size: 40 << 10, Inline: 40 << 10, IsPart: true})
		}
		for range 256 * mib / (40<<10 + RowBytes) {
			require.NoError(t, write())
		}
		time.Sleep(2 * compactionWindow)
		require.ErrorIs(t, write(), ErrBusy)
	})
}

// Regression: 45,000 empty buckets fitted into a quota, and slowed down the listings of all accounts.
func TestAnAccountWithAQuotaHasLimitedBuckets(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := &fakeBackend{buckets: MaxBuckets}
		g := newGateway(t, s, Max, 0)
		create := func() error {
			c := g.Begin("me", "")
			defer c.End()
			return c.ChargeBucket(t.Context())
		}
		require.Equal(t, s3err.TooManyBuckets, s3err.From(create()).Code)
		require.Empty(t, g.put(mib))
		time.Sleep(time.Millisecond)
		s.change(func() { s.buckets-- })
		require.NoError(t, create())
	})
}

// Regression: an account slowed down its own measurement, and created 26,000 buckets meanwhile.
func TestBucketsAreLimitedDuringASlowMeasurement(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g, created := newGateway(t, &fakeBackend{delay: 20 * time.Minute}, Max, 0), 0
		for range MaxBuckets + 10 {
			c := g.Begin("me", "")
			if c.ChargeBucket(t.Context()) == nil {
				created++
			}
			c.End()
		}
		require.Equal(t, MaxBuckets, created)
	})
}
