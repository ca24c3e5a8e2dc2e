package clustersim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/master/state"
	"catena/s3api/objects"
)

// awaitTablets waits until a process knows at least this many tablets, and all have started.
func awaitTablets(t *testing.T, p *Process, n int) {
	t.Helper()
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		m := p.Map()
		if len(m.Tablets) >= n && len(m.Splits) == 0 && len(m.Started) == len(m.Chains) {
			return
		}
		require.Less(t, time.Since(began), 2*time.Minute, "%d of %d tablets, splits %v", len(m.Tablets), n, m.Splits)
	}
}

func TestALargeBucketSpreadsOverAllStores(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		limits := state.DefaultLimits()
		limits.SplitBytes = 512 << 10
		ctx, c := testContext(t), build(t, Config{Disks: 6, Tablets: 1, DataChains: 2, Limits: &limits})
		l := newLedger()
		require.NoError(t, c.Start(ctx))
		p := c.Process()
		require.NoError(t, l.Prepare(ctx, p))
		for i := range 600 {
			_, err := p.Put(ctx, l.Bucket(), numberedKey(i), Content(1, 8<<10), objects.Condition{})
			require.NoError(t, err)
			time.Sleep(200 * time.Millisecond)
			listed, err := p.List(ctx, l.Bucket(), "")
			require.NoError(t, err)
			require.Len(t, listed, i+1)
		}
		time.Sleep(time.Minute)
		stores, total := p.Masters.Status().Forecast.Stores, int64(0)
		for _, s := range stores {
			total += s.BytesNow
		}
		require.InEpsilon(t, 3*600*8<<10, total, 0.2)
		for _, s := range stores {
			require.InEpsilon(t, total/6, s.BytesNow, 0.2, "%+v", stores)
		}
		require.NoError(t, errors.Join(p.Same(ctx, l.Bucket()), c.Stop(), c.Close()))
	})
}

func TestAHotTabletSplitsOnlyIfThatDividesItsLoad(t *testing.T) {
	longtest.Skip(t)
	for name, tt := range map[string]struct {
		key    func(i int) int
		splits bool
	}{
		"spread":     {func(i int) int { return i * 37 % 100 }, true},
		"sequential": {func(i int) int { return i }, false},
		"one key":    {func(int) int { return 1 }, false},
	} {
		bubble(t, func(t *testing.T) {
			ctx, c := testContext(t), buildWithLowSplitRate(t)
			l, _ := startCluster(t, c, 1)
			p := c.Process()
			for i := range 500 {
				_, err := p.Put(ctx, l.Bucket(), numberedKey(tt.key(i)), Content(1, 16), objects.Condition{})
				require.NoError(t, err)
				time.Sleep(50 * time.Millisecond)
			}
			require.Equal(t, tt.splits, len(p.Map().Tablets) > 2, name)
			if !tt.splits {
				require.Contains(t, fmt.Sprint(p.Masters.Status().Notable), "no split key found yet", name)
			}
			require.NoError(t, errors.Join(c.Stop(), c.Close()))
		})
	}
}

// Regression: with one presigned URL for a listing, a client could create empty tablets at any key.
func TestOnlyReadsOfObjectsChooseTheKeyOfASplit(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		ctx, c := testContext(t), buildWithLowSplitRate(t)
		l, _ := startCluster(t, c, 1)
		p := c.Process()
		read := func() {
			for i := range 400 {
				_, err := p.Backend.List(ctx, objects.List{Bucket: l.Bucket(), After: fmt.Sprint(i % 4), Max: 1})
				require.NoError(t, err)
				_, _, _ = p.Get(ctx, l.Bucket(), fmt.Sprint(i%4)) // it fails until the object exists
				time.Sleep(50 * time.Millisecond)
			}
		}
		read()
		require.Len(t, p.Map().Tablets, 2)
		for i := range 4 {
			require.NoError(t, putSmall(ctx, p, l.Bucket(), fmt.Sprint(i)))
		}
		read()
		require.Greater(t, len(p.Map().Tablets), 2)
		require.NoError(t, errors.Join(c.Stop(), c.Close()))
	})
}

// A single process stores no map, so only the replicas know of the split.
func TestMastersAreRestoredFromABackupBeforeASplit(t *testing.T) {
	longtest.Skip(t)
	rng := rand.New(rand.NewPCG(seed(t), 19))
	for after := 50 * time.Millisecond; after < time.Second; after += 100 * time.Millisecond {
		bubble(t, func(t *testing.T) {
			ctx, c := testContext(t), build(t, Config{Tablets: 1, DataChains: 1})
			l, w := startCluster(t, c, rng.Uint64())
			backup, stop := backupOf(t, c), startLoad(c.Process(), l, w)
			time.Sleep(200 * time.Millisecond)
			require.NoError(t, c.Process().BeginSplit(ctx, l.Bucket(), midLedger))
			time.Sleep(after)
			known := len(c.Process().Map().Tablets)
			require.NoError(t, c.PowerCut(rng.IntN(101), rng.Uint64()))
			stop()
			loseLogs(t, c)
			c.backup = backup
			require.NoError(t, c.Start(ctx))
			time.Sleep(2 * time.Second)
			awaitTablets(t, c.Process(), known)
			require.NoError(t, c.Process().WaitWriting(ctx))
			finish(t, c, l, w)
		})
	}
}

// Two members lose their disks while the masters are down, at each step of a split. Their successors must get the child's rows.
func TestASplitOutlivesItsMembers(t *testing.T) {
	longtest.Skip(t)
	for after := time.Duration(0); after < 400*time.Millisecond; after += 100 * time.Millisecond {
		inFleet(t, Config{}, func(f *fleetTest) {
			masters, stores, gateway := f.formWithSeparateMasters()
			tablets, stop := len(gateway.Map().Tablets), f.load(gateway)
			time.Sleep(500 * time.Millisecond)
			require.NoError(f.t, gateway.BeginSplit(f.within(time.Minute), f.l.Bucket(), midLedger))
			time.Sleep(after)
			f.killAll(masters...)
			time.Sleep(500 * time.Millisecond)
			stop()
			f.killAll(stores[1:]...)
			for _, c := range stores[1:] {
				require.NoError(f.t, errors.Join(c.Empty(c.Disks()[0]), c.Boot()))
			}
			for _, c := range masters {
				require.NoError(f.t, c.Boot())
			}
			awaitTablets(f.t, gateway, tablets+1)
			f.settle()
			f.check(gateway)
		})
	}
}

// buildWithLowSplitRate returns a cluster whose tablet splits at ten requests a second. That needs more disks than replicas.
func buildWithLowSplitRate(t *testing.T) *Cluster {
	limits := state.DefaultLimits()
	limits.SplitRate = 10
	return build(t, Config{Disks: 4, Tablets: 1, DataChains: 1, Limits: &limits})
}

func numberedKey(n int) string { return fmt.Sprintf("object%08d", n) }
