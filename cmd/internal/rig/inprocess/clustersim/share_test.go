package clustersim

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/longtest"
	"catena/cmd/internal/admin/redundancy"
	"catena/master"
	"catena/master/state"
	"catena/objectd"
	"catena/s3api/objects"

	"github.com/stretchr/testify/require"
)

// The tests in this file copy over links of linkRate. All times are simulated.
const (
	linkRate    = 4 << 20
	pacedObject = 512 << 10
)

// replaceHost runs f after one of three hosts was replaced by an empty one, as soon as that host begins to copy. before
// runs earlier, when the links are already slow.
func replaceHost(t *testing.T, n int, before, f func(*fleetTest)) {
	cfg, limits := slowConfig(), state.DefaultLimits()
	limits.ReplaceAfter, cfg.Limits = chain.Second, &limits
	inFleetOf(t, cfg, func(ft *fleetTest) {
		ft.form(3)
		ft.putAll(n, pacedObject)
		ft.Net.SetRate(linkRate)
		before(ft)
		require.NoError(t, ft.Machines[2].Kill())
		time.Sleep(5 * time.Second)
		ft.add(chain.RoleStore, 1)
		_, err := ft.WaitStatus(ft.within(time.Minute), "copies have begun", func(s *master.Status) error {
			if !slices.ContainsFunc(s.Below, func(c master.ChainStatus) bool { return len(c.Config.Syncing) > 0 }) {
				return fmt.Errorf("next: %s", s.Plan)
			}
			return nil
		})
		require.NoError(t, err)
		f(ft)
	})
}

// progress returns what `catena status` would show.
func (f *fleetTest) progress() (redundancy.Below, redundancy.Estimate) {
	st, err := f.WaitStatus(f.within(time.Minute), "there is a leader", func(*master.Status) error { return nil })
	require.NoError(f.t, err)
	var reports []objectd.CopyReport
	for _, p := range f.Processes() {
		if p.Node != nil {
			reports = append(reports, p.Node.CopyReport())
		}
	}
	c := redundancy.New(&st, f.Processes()[0].Map(), reports)
	return c.BelowFactor(), c.Estimate(st.Forecast.Moves)
}

// chunksBelow lists the chunks on all running stores, and counts those with fewer than three copies.
func (f *fleetTest) chunksBelow() (chunks, bytes int64) {
	copies := map[data.Header]int{}
	for _, c := range f.Processes()[0].Map().Chains {
		for _, r := range slices.Concat(c.Serving, c.Syncing) {
			if p := f.MachineOf(r.Store).proc; p != nil {
				headers, _, _ := p.Node.ListChunks(context.Background(), c.Chain, r, chain.ChunkID{}, 1000) // a tablet has none
				for _, h := range headers {
					copies[h]++
				}
			}
		}
	}
	for h, n := range copies {
		if n < 3 {
			chunks, bytes = chunks+1, bytes+int64(h.Size)
		}
	}
	return chunks, bytes
}

// followRepair calls each once a second until no chunk is below the factor, and returns how long that took. It checks the
// estimates against that.
func (f *fleetTest) followRepair(each func(redundancy.Below, redundancy.Estimate)) time.Duration {
	began := time.Now()
	estimates := map[time.Duration]redundancy.Estimate{}
	for below, e := f.progress(); below != (redundancy.Below{}); below, e = f.progress() {
		require.Less(f.t, time.Since(began), 10*time.Minute)
		estimates[time.Since(began)] = e
		each(below, e)
		time.Sleep(time.Second)
	}
	took := time.Since(began)
	var errs []float64
	for at, e := range estimates {
		if left := (took - at).Seconds(); at >= 5*time.Second {
			require.Contains(f.t, []redundancy.Basis{redundancy.Measured, redundancy.Measuring, redundancy.Earlier}, e.Basis, "after %s", at)
			require.True(f.t, e.Basis == redundancy.Measured || at < 9*time.Second, "%s after %s", e.Basis, at)
			errs = append(errs, (math.Abs(float64(e.Seconds)-left)-2)/left) // both times are rounded to seconds
		}
	}
	if len(errs) == 0 { // two sources can end an idle repair within five seconds
		return took
	}
	slices.Sort(errs)
	require.LessOrEqual(f.t, errs[len(errs)/2], 0.2, "median error: %+v", estimates)
	require.LessOrEqual(f.t, errs[len(errs)-1], 0.75, "worst error: %+v", estimates)
	return took
}

func TestIdleRepairIsFastAndCountedExactly(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	const objects = 80
	replaceHost(t, objects, func(*fleetTest) {}, func(f *fleetTest) {
		seen := map[int64]bool{}
		took := f.followRepair(func(below redundancy.Below, e redundancy.Estimate) {
			synctest.Wait()
			below, _ = f.progress()
			chunks, bytes := f.chunksBelow()
			require.Equal(t, [3]int64{chunks, bytes, 0}, [3]int64{below.Chunks, below.Bytes, int64(below.Uncounted)})
			require.False(t, e.Yields)
			seen[chunks] = true
		})
		require.Greater(t, len(seen), 3)
		require.Less(t, took, objects*pacedObject/linkRate*time.Second*3/2, "even if one source has all the chunks")
	})
}

// Regression: five requests a second slowed a repair to a small fixed rate.
func TestLightLoadDoesNotSlowARepair(t *testing.T) {
	longtest.SkipRace(t)
	const stored = 60
	replaceHost(t, stored, func(*fleetTest) {}, func(f *fleetTest) {
		ctx, cancel := context.WithCancel(context.Background())
		var client sync.WaitGroup
		var written atomic.Int64
		defer client.Wait()
		defer cancel()
		p := f.Processes()[0]
		client.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
				if _, err := p.Put(ctx, f.w.Bucket(), "tiny", Content(2, 100), objects.Condition{}); err == nil {
					written.Add(1)
				}
			}
		})
		took := f.followRepair(func(redundancy.Below, redundancy.Estimate) {})
		require.Less(t, took, stored*pacedObject/linkRate*time.Second*3/2)
		require.Greater(t, float64(written.Load()), 2*took.Seconds())
	})
}

func TestRepairFollowsItsCap(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	const stored, limit = 60, 1 << 20
	replaceHost(t, stored, func(f *fleetTest) {
		_, err := f.Processes()[0].Operator.SetRepair(f.within(time.Minute), state.SetRepair{Cap: new(int64(limit))})
		require.NoError(t, err)
	}, func(f *fleetTest) {
		took := f.followRepair(func(redundancy.Below, redundancy.Estimate) {})
		require.InEpsilon(t, stored*pacedObject/limit, took.Seconds(), 0.15)
	})
}
