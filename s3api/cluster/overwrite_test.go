package cluster_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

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

// Regression: an account with a small quota toggled the public access blocks of 14 buckets with large policies. That filled the
// disks, and then used up the reserve, so that nobody could delete any more.
func TestChangesOfBucketsAreLimitedForEachAccount(t *testing.T) {
	for nearlyFull, want := range map[bool]int64{false: 512 << 10, true: 128 << 10} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, func(c *cluster.Config) { c.NearlyFull = func() bool { return nearlyFull } })
			put := func(bucket string, size int) error {
				return f.PutSetting(ctx, objects.PutSetting{Bucket: bucket, Name: objects.AccessSetting, Value: make([]byte, size)})
			}
			create := func(bucket, owner string) {
				_, err := f.CreateBucket(ctx, objects.Bucket{Name: bucket, Owner: owner})
				require.NoError(t, err)
			}
			var written atomic.Int64
			var wg sync.WaitGroup
			end := time.Now().Add(time.Minute)
			flood := func(bucket, owner string) {
				create(bucket, owner)
				wg.Go(func() {
					for ; time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
						if put(bucket, 60<<10) == nil && owner == "hostile" {
							written.Add(60 << 10)
						}
					}
				})
			}
			for i := range 14 {
				flood(fmt.Sprint("hostile-", i), "hostile")
			}
			flood("single", "shared")
			create("sibling", "shared")
			time.Sleep(30 * time.Second)
			began := time.Now()
			require.NoError(t, put("b", 1), "another account")
			require.NoError(t, put("sibling", 1), "another bucket of an account with one flood")
			require.NoError(t, put("hostile-0", 0), "a removal")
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
			require.NoError(t, f.SetVersioning(ctx, "b", objects.VersioningEnabled))
		}
		require.InDelta(t, 200/8-16, time.Since(began).Seconds(), 0.2)
	})
}
