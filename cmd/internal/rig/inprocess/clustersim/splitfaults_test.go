package clustersim

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/s3api/objects"
)

func putSmall(ctx context.Context, p *Process, bucket, key string) error {
	_, err := p.Put(ctx, bucket, key, Content(1, 16), objects.Condition{})
	return err
}

// splitBetween returns as soon as the stores know of a split between the keys "a" and "z".
func (f *fleetTest) splitBetween(p *Process, stores []*Cluster, bucket string) {
	ctx := f.within(time.Minute)
	require.NoError(f.t, p.BeginSplit(ctx, bucket, "m"))
	for _, s := range stores {
		for len(s.Process().Map().Splits) == 0 {
			require.NoError(f.t, ctx.Err())
			time.Sleep(time.Millisecond)
		}
	}
}

// stallSplit is like splitBetween, but kills the masters before the split can end.
func (f *fleetTest) stallSplit(p *Process, masters, stores []*Cluster, bucket string) {
	f.Cut(stores, stores)
	f.splitBetween(p, stores, bucket)
	f.killAll(masters...)
	f.Net.Heal()
	time.Sleep(5 * time.Second)
}

// Regression: the bucket's new generation took down all of its keys. And each request for the child's keys held a slot for 30 s.
func TestAStalledSplitRefusesBucketChangesAndFailsFast(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		masters, stores, p := f.formWithSeparateMasters()
		ctx, bucket := f.within(time.Hour), f.l.Bucket()
		f.stallSplit(p, masters, stores, bucket)
		require.Equal(f.t, objects.KindUnavailable, objects.KindOf(p.Backend.SetVersioning(ctx, bucket, objects.VersioningEnabled)))
		_, err := p.Backend.Bucket(ctx, bucket)
		require.NoError(f.t, errors.Join(err, putSmall(ctx, p, bucket, "a")))

		for range 2 { // these wait until the split counts as stalled
			require.Error(f.t, putSmall(ctx, p, bucket, "z"))
		}
		began := time.Now()
		require.Equal(f.t, objects.KindUnavailable, objects.KindOf(putSmall(ctx, p, bucket, "z")))
		require.Less(f.t, time.Since(began), time.Second)
	})
}

// Regression: both halves served, so a change of the bucket began. The parent refused it, and then refused its own keys.
func TestASplitThatStallsAfterItsChildIsPublishedSparesAllKeys(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		masters, stores, p := f.formWithSeparateMasters()
		ctx, bucket, n := f.within(time.Hour), f.l.Bucket(), len(p.Map().Tablets)
		require.NoError(f.t, p.BeginSplit(ctx, bucket, "m"))
		for _, s := range stores {
			for len(s.Process().Map().Tablets) == n {
				require.NoError(f.t, ctx.Err())
				time.Sleep(100 * time.Microsecond)
			}
		}
		f.killAll(masters...)
		time.Sleep(10 * time.Second)
		require.NotEqual(f.t, objects.KindUnknown, objects.KindOf(p.Backend.SetVersioning(ctx, bucket, objects.VersioningEnabled)))
		_, err := p.Backend.Bucket(ctx, bucket)
		require.NoError(f.t, errors.Join(err, putSmall(ctx, p, bucket, "a"), putSmall(ctx, p, bucket, "z")))
	})
}

// Regression: the status implied that everything still served.
func TestAStatusWithoutALeaderNamesAStalledSplit(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		masters, stores, p := f.formWithSeparateMasters()
		f.Cut(stores, stores)
		f.splitBetween(p, stores, f.l.Bucket())
		time.Sleep(500 * time.Millisecond) // all masters learn of it
		f.killAll(masters[1:]...)
		time.Sleep(10 * time.Second)
		require.Contains(f.t, fmt.Sprint(masters[0].Process().Masters.Status().Notable), "FAIL until the masters have a leader")
	})
}

// Regression: requests for the child's keys made the parent look down, and a gateway could not confirm the settings of a bucket.
func TestAStalledSplitSparesTheKeysOfTheParent(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		masters, stores, first := f.formWithSeparateMasters()
		ctx, second := f.within(time.Hour), f.add(chain.RoleGateway, 1).Process()
		_, err := first.Backend.CreateBucket(ctx, objects.Bucket{Name: "versions", Versioning: objects.VersioningEnabled})
		require.NoError(f.t, err)
		require.NoError(f.t, errors.Join(putSmall(ctx, first, "versions", "a"), putSmall(ctx, first, "versions", "z")))
		f.stallSplit(first, masters, stores, "versions")
		_, err = second.Backend.Bucket(ctx, "versions")
		require.NoError(f.t, err)
		for range 3 {
			_, _, err := first.Get(ctx, "versions", "z")
			require.Equal(f.t, objects.KindUnavailable, objects.KindOf(err))
		}
		var readers sync.WaitGroup
		errs := make([]error, 20)
		for i := range errs {
			readers.Go(func() { _, _, errs[i] = first.Get(ctx, "versions", "a") })
		}
		readers.Wait()
		require.NoError(f.t, errors.Join(errs...))
	})
}

// Regression: the gateway lost both halves.
func TestAGatewayWithoutMastersFindsTheChildOfASplit(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		masters, stores, first := f.formWithSeparateMasters()
		ctx, cut := f.within(time.Hour), f.add(chain.RoleGateway, 1)
		require.NoError(f.t, putSmall(ctx, cut.Process(), f.l.Bucket(), "z"))
		f.Cut([]*Cluster{cut}, masters)
		f.Cut(masters, []*Cluster{cut})
		f.splitBetween(first, stores, f.l.Bucket())
		time.Sleep(5 * time.Second)
		for _, key := range []string{"a", "z"} {
			require.NoError(f.t, putSmall(ctx, cut.Process(), f.l.Bucket(), key))
		}
	})
}

// Other files take all space of some disks just after the masters have asked for a split.
func TestASplitOnFullDisks(t *testing.T) {
	longtest.Skip(t)
	for full, readable := range map[int][]string{1: {"a", "z"}, 3: {"a"}} {
		t.Run(fmt.Sprint(full), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				ctx, c := testContext(t), build(t, Config{Tablets: 1, DataChains: 1})
				l, _ := startCluster(t, c, 1)
				p, bucket := c.Process(), l.Bucket()
				require.NoError(t, errors.Join(putSmall(ctx, p, bucket, "a"), putSmall(ctx, p, bucket, "z"), p.BeginSplit(ctx, bucket, "m")))
				for _, d := range c.Disks()[:full] {
					d.Fill(256 << 10)
				}
				time.Sleep(time.Minute)
				for _, key := range readable {
					_, _, err := p.Get(ctx, bucket, key)
					require.NoError(t, err, key)
				}
				for _, d := range c.Disks() {
					d.Fill(-1)
				}
				awaitTablets(t, p, 3)
				time.Sleep(time.Minute)
				require.NoError(t, errors.Join(p.WaitReplicated(ctx), p.Same(ctx, bucket), c.Stop(), c.Close()))
			})
		})
	}
}
