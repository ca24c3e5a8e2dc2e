package clustersim

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"catena/chain"
	"catena/chain/longtest"
	"catena/s3api/objects"
)

// freeingRate overwrites objects of one chunk in one tablet. It returns how many chunks each of three disks then frees in a
// second, if a sync takes 10 ms.
func freeingRate(t testing.TB, chunks int) float64 {
	f := NewFleet(Config{Tablets: 1, DataChains: 32, Inline: 1, SegmentSize: 16 << 20, ReleaseGrace: time.Second})
	defer func() { require.NoError(t, f.Close()) }()
	ctx, ledger := t.Context(), NewLedger(1, time.Second, 0)
	host, err := f.Add(ctx, chain.AllRoles, 3)
	require.NoError(t, err)
	p := host.Process()
	_, err = f.WaitSettled(ctx)
	require.NoError(t, err)
	require.NoError(t, ledger.Prepare(ctx, p))
	p.StopRemoval()
	for _, size := range []int{100, 0} {
		var puts errgroup.Group
		puts.SetLimit(64)
		for i := range chunks {
			puts.Go(func() error {
				_, err := p.Put(ctx, ledger.Bucket(), fmt.Sprint(i), make([]byte, size), objects.Condition{})
				return err
			})
		}
		require.NoError(t, puts.Wait())
	}
	time.Sleep(2 * time.Second)
	for _, d := range host.Disks() {
		d.syncTime.Store(int64(10 * time.Millisecond))
		defer d.syncTime.Store(0)
	}
	began := time.Now()
	freed, err := p.Removal.Pass(ctx)
	require.NoError(t, err)
	require.Equal(t, chunks, freed.Chunks)
	return float64(chunks) / time.Since(began).Seconds()
}

// Only syncs take time in the bubble.
func TestRemovalsShareTheirSyncs(t *testing.T) {
	longtest.SkipRace(t)
	bubble(t, func(t *testing.T) { require.Greater(t, freeingRate(t, 768), 2000.0) })
}

func BenchmarkScaleFreeing(b *testing.B) {
	for _, chunks := range []int{2000, 20_000} {
		b.Run(fmt.Sprint(chunks), func(b *testing.B) {
			b.ReportMetric(freeingRate(b, chunks), "chunks/s/disk")
			b.ReportMetric(0, "ns/op")
		})
	}
}
