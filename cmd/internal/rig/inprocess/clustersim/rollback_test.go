package clustersim

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
)

// A disk returns with an older image. It is head, middle and tail of some chains, and the masters
// still consider its replicas Serving. The other two disks have everything that was acknowledged,
// so nothing may be lost, neither immediately nor after the disk has caught up.
func TestDiskComesBackAsOlderImage(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	rng := rand.New(rand.NewPCG(seed(t), 11))
	for round := range rounds(t, 2) {
		for victim := range 3 {
			t.Run(fmt.Sprintf("%d-%d", round, victim), func(t *testing.T) {
				s := rng.Uint64()
				bubble(t, func(t *testing.T) { testOlderImage(t, victim, s) })
			})
		}
	}
}

func testOlderImage(t *testing.T, victim int, s uint64) {
	rng := rand.New(rand.NewPCG(s, 1))
	ctx := testContext(t)
	c := build(t, Config{})
	l, w := startCluster(t, c, s)
	for range 2 {
		d := c.Disks()[victim]
		stop := startLoad(c.Process(), l, w)
		time.Sleep(time.Duration(rng.IntN(500)) * time.Millisecond)
		image := c.Image(d)
		time.Sleep(time.Duration(rng.IntN(1000)) * time.Millisecond)
		if rng.IntN(2) == 0 {
			// The image may be older than the last start.
			stop()
			require.NoError(t, c.Stop())
			require.NoError(t, c.Start(ctx))
			stop = startLoad(c.Process(), l, w)
			time.Sleep(time.Duration(rng.IntN(500)) * time.Millisecond)
		}
		if rng.IntN(2) == 0 {
			stop()
			require.NoError(t, c.Stop())
		} else {
			require.NoError(t, c.PowerCut(100, rng.Uint64()))
			stop()
		}
		time.Sleep(2 * time.Second) // restoring an image takes time
		require.NoError(t, c.RollBack(d, image))
		require.NoError(t, c.Start(ctx))
		p := c.Process()
		require.NoError(t, l.Check(ctx, p), "immediately")
		stop = startLoad(p, l, w)
		time.Sleep(time.Duration(rng.IntN(1000)) * time.Millisecond)
		stop()
		settle(t, c, l, w)
	}
	// The disk must have caught up, so the other two can be replaced one after the other.
	for i := range 3 {
		if i == victim {
			continue
		}
		require.NoError(t, c.Stop())
		_, err := c.Replace(c.Disks()[i])
		require.NoError(t, err)
		require.NoError(t, c.Start(ctx))
		settle(t, c, l, w)
	}
	finish(t, c, l, w)
}
