package settings

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/objects"
	"catena/s3api/s3test/model"
)

// fixture is a Backend whose answers to Setting are late, with a Cache.
type fixture struct {
	*model.Model
	t     *testing.T
	cache *Cache[string]
	delay time.Duration
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{Model: model.New(model.Config{}), t: t}
	f.cache = NewCache(Config[string]{Backend: f, Name: "s", Parse: func(s objects.Setting) (string, error) { return string(s.Value), nil }})
	_, err := f.cache.Get(t.Context(), "b")
	require.Equal(t, objects.KindNoSuchBucket, objects.KindOf(err))
	require.Empty(t, f.cache.entries, "absence is not cached")
	_, err = f.CreateBucket(t.Context(), objects.Bucket{Name: "b"})
	require.NoError(t, err)
	f.set("old")
	return f
}

func (f *fixture) Setting(ctx context.Context, bucket, name string) (objects.Setting, error) {
	s, err := f.Model.Setting(ctx, bucket, name)
	select {
	case <-time.After(f.delay):
		return s, err
	case <-ctx.Done():
		return objects.Setting{}, ctx.Err()
	}
}

func (f *fixture) set(value string) {
	require.NoError(f.t, f.PutSetting(f.t.Context(), objects.PutSetting{Bucket: "b", Name: "s", Value: []byte(value)}))
}

func (f *fixture) get() string {
	value, err := f.cache.Get(f.t.Context(), "b")
	require.NoError(f.t, err)
	return value
}

func TestALateReadDoesNotUndoForget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.delay = time.Millisecond
		go f.get()
		synctest.Wait()
		f.set("new")
		f.cache.Forget("b")
		time.Sleep(time.Second)
		require.Equal(t, "new", f.get())
	})
}

func TestABusyBucketNeverWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.get()
		f.delay = time.Hour
		time.Sleep(freshFor)
		start := time.Now()
		for range 50 {
			require.Equal(t, "old", f.get())
			time.Sleep(time.Second)
		}
		require.Equal(t, 50*time.Second, time.Since(start))
		time.Sleep(refreshTimeout)
	})
}

func TestTheParsedSizeCountsAgainstTheLimit(t *testing.T) {
	f := newFixture(t)
	f.cache.cfg.Size = func(string) int { return maxBytes }
	require.Equal(t, "old", f.get())
	require.Empty(t, f.cache.entries)
	require.Zero(t, f.cache.bytes)
}

func TestAPauseOfTheProcessIsNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		var paused atomic.Int64
		f.cache.cfg.Now = func() time.Time { return time.Now().Add(time.Duration(paused.Load())) }
		f.get()
		f.delay = time.Hour
		time.Sleep(freshFor)
		f.get()
		synctest.Wait()
		f.set("new")
		f.delay = 0
		paused.Store(int64(10 * time.Second))
		require.Equal(t, "new", f.get())
	})
}

// Regression: random eviction let one tenant take the grace period from the buckets of the others.
func TestATenantEvictsOnlyItsOwnSettings(t *testing.T) {
	f := newFixture(t)
	load := func(owner string, buckets, size int) {
		f.cache.cfg.Size = func(string) int { return size }
		for i := range buckets {
			name := fmt.Sprint(owner, i)
			_, err := f.CreateBucket(t.Context(), objects.Bucket{Name: name, Owner: owner})
			require.NoError(t, err)
			_, err = f.cache.Get(t.Context(), name)
			require.NoError(t, err)
		}
	}
	load("early", 4, maxBytes/16)
	load("greedy", 500, maxBytes/32)
	load("late", 4, maxBytes/16)
	require.LessOrEqual(t, f.cache.bytes, maxBytes)
	for i := range 4 {
		require.NotNil(t, f.cache.entries[fmt.Sprint("early", i)])
		require.NotNil(t, f.cache.entries[fmt.Sprint("late", i)])
	}
}

// Regression: anonymous requests for more large policies than the cache holds kept all processors busy with parsing.
func TestLargeSettingsAreParsedInTurns(t *testing.T) {
	f := newFixture(t)
	f.cache.cfg.Turn = func(context.Context) (func(), error) { return nil, context.Canceled }
	require.Equal(t, "old", f.get())
	f.set(string(make([]byte, smallSetting+1)))
	_, err := f.cache.Load(t.Context(), "b")
	require.ErrorIs(t, err, context.Canceled)
	_, ok := f.cache.Cached("b")
	require.False(t, ok, "the old value is outdated")
}
