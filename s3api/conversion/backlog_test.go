package conversion

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/chain/transport/retry"
	"catena/objectd/disksort"
	"catena/objectd/vfs"
	"catena/s3api/cluster"
)

// diskBackend has two buckets in two tablets each. Version n was written as the nth one, so n is also its position on the disk.
// A conversion waits for one sync.
type diskBackend struct {
	migration tablet.Migration

	mu sync.Mutex
	// versions has the versions of each bucket and first key, in the order of their keys.
	versions  map[[2]string][]tablet.NamedVersion
	converted map[uint64]bool
	// err is the result of all conversions, and calls counts them.
	err   error
	calls int
	// head is the last position. A seek is a step across more than the versions in flight.
	head, seeks         int
	inFlight, mostBytes int64
	syncs               int
	nextSync            time.Time
}

var threeTablets = []chain.Tablet{
	{ID: 1, End: chain.OwnerKey(chain.BucketID{1}, "5")},
	{ID: 2, Start: chain.OwnerKey(chain.BucketID{1}, "5"), End: chain.OwnerKey(chain.BucketID{2}, "5")},
	{ID: 3, Start: chain.OwnerKey(chain.BucketID{2}, "5")},
}

func newDiskBackend(n int, size int64, written func(n int) int64) *diskBackend {
	b := &diskBackend{versions: map[[2]string][]tablet.NamedVersion{}, converted: map[uint64]bool{}}
	for i, position := range rand.New(rand.NewPCG(1, 2)).Perm(n) {
		part := [2]string{[]string{"a", "b"}[i%2], []string{"", "5"}[i/2%2]}
		v := tablet.NamedVersion{Key: fmt.Sprintf("%s%06d", part[1], i), Rev: uint64(position), Size: size, Written: written(position)}
		b.versions[part] = append(b.versions[part], v)
	}
	return b
}

func (b *diskBackend) AllBuckets(context.Context) (map[string]tablet.Record, error) {
	return map[string]tablet.Record{"a": {ID: chain.BucketID{1}, Migration: b.migration}, "b": {ID: chain.BucketID{2}, Migration: b.migration}}, nil
}

func (b *diskBackend) Unconverted(_ context.Context, bucket, firstKey string, from []byte) (page tablet.UnconvertedResult, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := b.versions[[2]string{bucket, firstKey}]
	i, _ := strconv.Atoi(string(from))
	for ; i < len(all) && len(page.Versions) < 100; i++ {
		if !b.converted[all[i].Rev] {
			page.Versions = append(page.Versions, all[i])
		}
	}
	if i < len(all) {
		page.Next = []byte(strconv.Itoa(i))
	}
	return page, nil
}

func (b *diskBackend) Convert(ctx context.Context, _ string, v tablet.NamedVersion, pace func(int) error) (bool, error) {
	b.mu.Lock()
	if b.calls++; b.err != nil {
		defer b.mu.Unlock()
		return false, b.err
	}
	if step := int(v.Rev) - b.head; max(step, -step) > 2*maxInFlight/minInFlight {
		b.seeks++
	}
	b.head, b.inFlight = int(v.Rev), b.inFlight+v.Size
	b.mostBytes = max(b.mostBytes, b.inFlight)
	if !time.Now().Before(b.nextSync) {
		b.syncs, b.nextSync = b.syncs+1, time.Now().Add(100*time.Millisecond)
	}
	wait := time.Until(b.nextSync)
	b.mu.Unlock()
	err := retry.Sleep(ctx, wait)
	b.mu.Lock()
	b.inFlight, b.converted[v.Rev] = b.inFlight-v.Size, err == nil
	b.mu.Unlock()
	return true, pace(int(v.Size))
}

// work runs a worker for a time. It sorts about ten versions at once.
func (b *diskBackend) work(t *testing.T, d time.Duration, rate int64, tablets func() []chain.Tablet) Counts {
	w, err := New(Config{Backend: b, Tablets: tablets, BytesPerSecond: rate, Sort: func(scan func(func([]byte)) error, visit func([]byte) error) error {
		return disksort.Each(disksort.Config{FS: vfs.NewMem(), Dir: "/sort", Memory: 500}, scan, visit)
	}})
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	w.Run(ctx)
	return w.Counts()
}

func allTablets() []chain.Tablet { return threeTablets }
func inOrder(n int) int64        { return int64(n / 3) }

func TestVersionsFollowTheDiskAndShareSyncs(t *testing.T) {
	const n = 2000
	imported := newDiskBackend(n, 128<<10, func(n int) int64 { return int64(n * 7919 % 1000) })
	imported.migration.Finished = 1000
	for name, b := range map[string]*diskBackend{"uploaded": newDiskBackend(n, 128<<10, inOrder), "imported": imported} {
		synctest.Test(t, func(t *testing.T) {
			first := b.work(t, 6*time.Second, 1<<30, allTablets)
			require.InDelta(t, n/2, first.Versions, n/4, "the second worker continues, as after a crash")
			b.work(t, time.Minute, 1<<30, allTablets)
			require.Len(t, b.converted, n)
			require.NotContains(t, slices.Collect(maps.Values(b.converted)), false)
			require.LessOrEqual(t, b.seeks, 1, name)
			require.Less(t, b.syncs, n/16, name)
		})
	}
}

func TestConcurrentVersionsKeepTheRateAndTheMemory(t *testing.T) {
	for _, size := range []int64{512 << 10, 12 << 20, 100 << 20} {
		synctest.Test(t, func(t *testing.T) {
			b := newDiskBackend(5000, size, inOrder)
			counts := b.work(t, 63*time.Second, defaultRate, allTablets)
			require.InEpsilon(t, 60*defaultRate, counts.Bytes, 0.15)
			require.LessOrEqual(t, counts.Bytes, 60*defaultRate+max(size, maxInFlight))
			require.LessOrEqual(t, b.mostBytes, max(size, maxInFlight))
		})
	}
}

func TestAPassEndsWhenItsTabletsMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, began := newDiskBackend(2000, 1<<20, inOrder), time.Now()
		counts := b.work(t, time.Hour, 1<<20, func() []chain.Tablet {
			if time.Since(began) > 5*time.Second {
				return nil
			}
			return threeTablets
		})
		require.Less(t, counts.Versions, int64(50))
	})
}

func TestAPassEndsWhenItsVersionsHaveChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newDiskBackend(2000, 1<<20, inOrder)
		time.AfterFunc(4*time.Second, func() {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.err, b.versions = cluster.ErrSuperseded, nil
		})
		b.work(t, time.Hour, 1<<20, allTablets)
		require.Less(t, b.calls, 1000)
	})
}
