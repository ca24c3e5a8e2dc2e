package cluster_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// Regression: on a nearly full disk, one client overwrote a small object faster than compaction freed its space. Others
// waited for seconds, or got 507.
func TestOverwritesAreLimitedOnANearlyFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var nearlyFull atomic.Bool
		f := newFixture(t, func(c *cluster.Config) {
			c.Inline, c.NearlyFull = 64<<10, nearlyFull.Load
		})
		// putAll writes n objects at once.
		putAll := func(n int, key func(int) string) (took time.Duration, refused int64) {
			var slowDowns atomic.Int64
			var wg sync.WaitGroup
			began := time.Now()
			for i := range n {
				wg.Go(func() {
					_, err := f.Put(ctx, objects.Put{Bucket: "b", Key: key(i)}, newBody(make([]byte, 64<<10)))
					if err != nil {
						f.kind(objects.KindSlowDown, err)
						slowDowns.Add(1)
					}
				})
			}
			wg.Wait()
			return time.Since(began), slowDowns.Load()
		}
		sameKey := func(int) string { return "hot" }
		took, refused := putAll(100, sameKey)
		require.Zero(t, took, "the disks have room")
		require.Zero(t, refused)

		nearlyFull.Store(true)
		took, refused = putAll(1100, func(i int) string { return fmt.Sprint(i) }) // enough for a sweep
		require.Zero(t, took, "different keys do not wait")
		require.Zero(t, refused)

		took, refused = putAll(100, sameKey)
		require.Equal(t, time.Second/4, took, "waiting requests kept the slots of others for seconds")
		require.EqualValues(t, 100-3, refused)

		began := time.Now()
		for range 80 {
			_, refused = putAll(1, sameKey)
			require.Zero(t, refused, "one request at a time")
		}
		require.Equal(t, 10*time.Second, time.Since(began), "eight a second")
	})
}

// callerGuard allows everything for a caller.
type callerGuard struct {
	objects.Guard
	caller objects.Caller
}

func (g callerGuard) Caller() *objects.Caller { return &g.caller }

func from(caller objects.Caller) context.Context {
	return objects.WithGuard(ctx, callerGuard{objects.GuardOf(ctx), caller})
}

// Regression: an account with a small quota toggled the public access blocks of 14 buckets with large policies. That filled the
// disks, and then used up the reserve, so that nobody could delete any more. With a limit for each bucket, a grantee then
// kept the owner from revoking its grant.
func TestChangesOfBucketsAreLimitedForEachCaller(t *testing.T) {
	longtest.Skip(t)
	for nearlyFull, want := range map[bool]int64{false: 512 << 10, true: 128 << 10} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, func(c *cluster.Config) { c.NearlyFull = func() bool { return nearlyFull } })
			put := func(ctx context.Context, size int) error {
				return f.PutSetting(ctx, objects.PutSetting{Bucket: "b", Name: objects.AccessSetting, Value: make([]byte, size)})
			}
			var written atomic.Int64
			var wg sync.WaitGroup
			end := time.Now().Add(time.Minute)
			flood := func(account, key string) {
				for ; time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
					if put(from(objects.Caller{Account: account, Identity: key}), 60<<10) == nil && account == "hostile" {
						written.Add(60 << 10)
					}
				}
			}
			for i := range 14 {
				wg.Go(func() { flood("hostile", fmt.Sprint(i)) })
				wg.Go(func() { flood("shared", "tenant") })
			}
			time.Sleep(30 * time.Second)
			began := time.Now()
			require.NoError(t, put(from(objects.Caller{Account: "owner"}), 1), "another account")
			require.NoError(t, put(from(objects.Caller{Account: "shared", Identity: "admin"}), 1), "another user beside one that floods")
			require.NoError(t, put(from(objects.Caller{Account: "hostile", IsRoot: true}), 1), "the root beside many")
			require.NoError(t, put(from(objects.Caller{Account: "hostile", Identity: "0"}), 0), "a removal")
			require.NoError(t, put(ctx, 1), "the server itself")
			require.Zero(t, time.Since(began))
			wg.Wait()
			require.InEpsilon(t, (60+16)*want, written.Load(), 0.1, "a minute and the burst")
		})
	}
}

func TestVersioningCannotBeToggledAtAnyRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, began := newFixture(t), time.Now()
		for range 200 {
			require.NoError(t, f.SetVersioning(from(objects.Caller{Identity: "user"}), "b", objects.VersioningEnabled))
		}
		require.InDelta(t, 200/8-16, time.Since(began).Seconds(), 0.2)
	})
}
