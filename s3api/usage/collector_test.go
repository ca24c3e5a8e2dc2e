package usage

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"catena/s3api/objects"
)

// fakeStore has buckets with sorted names.
type fakeStore struct {
	names []string
	calls atomic.Int64
	// down makes the buckets whose names start with "down" hang, and listDown the listing.
	down, listDown, isOld atomic.Bool
}

func (s *fakeStore) ListBuckets(ctx context.Context, l objects.ListBuckets) (page objects.BucketPage, err error) {
	s.calls.Add(1)
	if s.listDown.Load() {
		<-ctx.Done()
		return page, ctx.Err()
	}
	for _, name := range s.names[:min(l.Max, len(s.names))] {
		page.Buckets = append(page.Buckets, objects.Bucket{Name: name})
	}
	if len(s.names) > l.Max {
		page.Next = s.names[l.Max-1]
	}
	return page, nil
}

func (s *fakeStore) Usage(ctx context.Context, bucket string) (objects.Usage, error) {
	s.calls.Add(1)
	switch {
	case s.isOld.Load():
		return objects.Usage{}, &objects.Error{Kind: objects.KindNeedsUpgrade}
	case s.down.Load() && strings.HasPrefix(bucket, "down"):
		<-ctx.Done()
		return objects.Usage{}, ctx.Err()
	}
	return objects.Usage{Objects: 1, Bytes: 2, Versions: 3, VersionBytes: 4, Markers: 5}, nil
}

// simulate runs a test with a collector. scrape returns its series, such as "objects/b".
func simulate(t *testing.T, s *fakeStore, test func(t *testing.T, scrape func() map[string]float64)) {
	synctest.Test(t, func(t *testing.T) {
		c, reg := NewCollector(s), prometheus.NewPedanticRegistry()
		defer c.Close()
		reg.MustRegister(c)
		test(t, func() map[string]float64 {
			began := time.Now()
			families, err := reg.Gather()
			require.NoError(t, err)
			require.LessOrEqual(t, time.Since(began), grace)
			series := map[string]float64{}
			for _, f := range families {
				for _, m := range f.Metric {
					name := strings.TrimPrefix(f.GetName(), "catena_s3_bucket_")
					for _, l := range m.Label {
						name += "/" + l.GetValue()
					}
					series[name] = m.Gauge.GetValue()
				}
			}
			return series
		})
	})
}

func TestOnlyScrapesCauseWork(t *testing.T) {
	s := &fakeStore{names: []string{"b"}}
	simulate(t, s, func(t *testing.T, scrape func() map[string]float64) {
		require.Equal(t, map[string]float64{
			"objects/b": 1, "bytes/b": 2, "noncurrent_versions/b": 3, "noncurrent_bytes/b": 4, "delete_markers/b": 5,
			"usage_age_seconds/b": 0, "usage_complete": 1, "usage_needs_upgrade": 0,
		}, scrape())
		time.Sleep(3 * time.Second)
		require.EqualValues(t, 3, scrape()["usage_age_seconds/b"])
		time.Sleep(time.Hour)
		require.EqualValues(t, 2, s.calls.Load())
		s.names = []string{"other"}
		require.NotContains(t, scrape(), "objects/b")
	})
}

func TestBucketsThatHangLoseTheirFiguresAndDelayNoOthers(t *testing.T) {
	s := &fakeStore{}
	for i := range 2 * parallel {
		s.names = append(s.names, fmt.Sprint("down", i))
	}
	s.names = append(s.names, "up")
	simulate(t, s, func(t *testing.T, scrape func() map[string]float64) {
		require.EqualValues(t, 1, scrape()["usage_complete"])
		s.down.Store(true)
		var got map[string]float64
		for range 4 {
			time.Sleep(15 * time.Second)
			got = scrape()
		}
		require.Len(t, got, 6+2)
		require.Zero(t, got["usage_complete"])
		require.Contains(t, got, "objects/up")
		require.Less(t, got["usage_age_seconds/up"], 1.0)

		s.listDown.Store(true)
		time.Sleep(maxAge)
		require.Equal(t, map[string]float64{"usage_complete": 0, "usage_needs_upgrade": 0}, scrape())
	})
}

func TestSeriesAreBounded(t *testing.T) {
	s := &fakeStore{}
	for i := range maxBuckets + 1 {
		s.names = append(s.names, fmt.Sprintf("b%04d", i))
	}
	simulate(t, s, func(t *testing.T, scrape func() map[string]float64) {
		got := scrape()
		require.Len(t, got, 6*maxBuckets+2)
		require.Zero(t, got["usage_complete"])
	})
}

func TestAnOldFeatureLevelIsReported(t *testing.T) {
	s := &fakeStore{names: []string{"b"}}
	s.isOld.Store(true)
	simulate(t, s, func(t *testing.T, scrape func() map[string]float64) {
		require.Equal(t, map[string]float64{"usage_complete": 0, "usage_needs_upgrade": 1}, scrape())
		s.isOld.Store(false)
		time.Sleep(minInterval)
		require.Zero(t, scrape()["usage_needs_upgrade"])
	})
}
