package clustersim

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/master"
	"catena/s3api/objects"

	"github.com/stretchr/testify/require"
)

// small is a set of buckets with small objects. A large one waits on a mutex while the disk hangs, which stops the clock.
type small struct{ c *Cluster }

const smallBuckets = 40

func (s small) create(t *testing.T, ctx context.Context) {
	for i := range smallBuckets {
		_, err := s.c.Process().Backend.CreateBucket(ctx, objects.Bucket{Name: fmt.Sprint("small", i), Owner: "clustersim", Created: time.Now()})
		require.NoError(t, err)
	}
	require.Len(t, s.put(ctx, "before"), smallBuckets)
}

// put writes an object to each bucket at the same time, and returns the buckets that accept it.
func (s small) put(ctx context.Context, key string) (written []int) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	errs := make([]error, smallBuckets)
	var puts sync.WaitGroup
	for i := range errs {
		puts.Go(func() {
			_, errs[i] = s.c.Process().Put(ctx, fmt.Sprint("small", i), key, []byte(key), objects.Condition{})
		})
	}
	puts.Wait()
	for i, err := range errs {
		if err == nil {
			written = append(written, i)
		}
	}
	return written
}

func (s small) requireObjects(t *testing.T, ctx context.Context, key string, buckets []int) {
	t.Helper()
	for _, i := range buckets {
		_, content, err := s.c.Process().Get(ctx, fmt.Sprint("small", i), key)
		require.NoError(t, err)
		require.Equal(t, key, string(content))
	}
}

// freezeTablet freezes all disks of a tablet, one of which has a voter, and others. It is not the system tablet,
// without which no bucket is found.
func freezeTablet(t *testing.T, c *Cluster, others ...*Disk) (thaw func()) {
	t.Helper()
	voters := c.Disks()[:master.MaxVoters]
	m := c.Process().Node.Map()
	for _, tablet := range m.Tablets[1:] {
		var disks []*Disk
		for _, r := range m.Chains[tablet.Chain].Serving {
			disks = append(disks, c.Disk(r.Store))
		}
		if !slices.Contains(disks, voters[0]) || slices.Contains(disks, voters[1]) || slices.Contains(disks, voters[2]) {
			continue
		}
		var thaws []func()
		for _, d := range append(disks, others...) {
			thaws = append(thaws, d.Freeze())
		}
		return func() {
			for _, f := range thaws {
				f()
			}
		}
	}
	t.Fatal("no tablet has exactly the first voter")
	return nil
}

// Three of nine disks hang, and have all replicas of a tablet. Because of that tablet, the server gave up none of them,
// and most buckets accepted no writes. After a restart, the tablet has its data.
func TestTabletOnDisksThatHangDoesNotStopTheOthers(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{Disks: 9, Tablets: 12})
		l, w := startCluster(t, c, seed(t))
		s := small{c}
		s.create(t, ctx)
		thaw := freezeTablet(t, c)
		s.put(ctx, "while they hang")
		time.Sleep(20 * time.Second)
		written := s.put(ctx, "after")
		require.Greater(t, len(written), smallBuckets/2) // their tablets are random
		require.NoError(t, c.Process().Ready(ctx))

		thaw()
		require.NoError(t, c.Kill()) // the failed stores keep their locks until the process ends
		require.NoError(t, c.Start(ctx))
		require.Len(t, s.put(ctx, "restarted"), smallBuckets)
		all := make([]int, smallBuckets)
		for i := range all {
			all[i] = i
		}
		s.requireObjects(t, ctx, "before", all)
		s.requireObjects(t, ctx, "after", written)
		finish(t, c, l, w)
	})
}

// While the disks of two of three masters hang, no chain can replace a member. Giving up disks would help nobody, and
// the tablet that has all its replicas there would need a restart.
func TestNoDiskIsGivenUpWhileTheMastersHang(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{Disks: 9, Tablets: 12})
		l, w := startCluster(t, c, seed(t))
		s := small{c}
		s.create(t, ctx)
		thaw := freezeTablet(t, c, c.Disks()[1])
		s.put(ctx, "while they hang")
		time.Sleep(time.Minute)
		require.Error(t, c.Process().Ready(ctx))
		thaw()
		time.Sleep(10 * time.Second)
		for _, d := range c.Disks() {
			require.NoError(t, c.Process().Node.Failure(d.ID))
		}
		require.Len(t, s.put(ctx, "after"), smallBuckets)
		finish(t, c, l, w)
	})
}
