package clustersim

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/longtest"
	"catena/cmd/internal/repair"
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
func (f *fleetTest) progress() (repair.Below, repair.Estimate) {
	st, err := f.WaitStatus(f.within(time.Minute), "there is a leader", func(*master.Status) error { return nil })
	require.NoError(f.t, err)
	var reports []objectd.CopyReport
	for _, p := range f.Processes() {
		if p.Node != nil {
			reports = append(reports, p.Node.CopyReport())
		}
	}
	c := repair.New(&st, f.Processes()[0].Map(), reports)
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
func (f *fleetTest) followRepair(each func(repair.Below, repair.Estimate)) time.Duration {
	began := time.Now()
	estimates, hasYielded := map[time.Duration]repair.Estimate{}, false
	for below, e := f.progress(); below != (repair.Below{}); below, e = f.progress() {
		require.Less(f.t, time.Since(began), 10*time.Minute)
		estimates[time.Since(began)] = e
		hasYielded = hasYielded || e.Yields
		each(below, e)
		time.Sleep(time.Second)
	}
	took := time.Since(began)
	var errs []float64
	unsteady := 0
	for at, e := range estimates {
		if left := (took - at).Seconds(); at >= 5*time.Second {
			require.Contains(f.t, []repair.Basis{repair.Measured, repair.Measuring, repair.Earlier}, e.Basis, "after %s", at)
			if e.Basis != repair.Measured && at >= 9*time.Second {
				require.True(f.t, hasYielded, "%s after %s, although an idle repair has no pace", e.Basis, at)
				unsteady++
			}
			errs = append(errs, (math.Abs(float64(e.Seconds)-left)-2)/left) // both times are rounded to seconds
		}
	}
	require.LessOrEqual(f.t, unsteady, 6, "one change of the pace may restart the measurement: %+v", estimates)
	if len(errs) == 0 { // two sources can end an idle repair within five seconds
		return took
	}
	// A repair that yields copies about one frame a second, so its rate varies.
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
		took := f.followRepair(func(below repair.Below, e repair.Estimate) {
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

// reader reads small objects in a loop, through a gateway and on the first two hosts.
type reader struct {
	stop func()
	mu   sync.Mutex
	// times has the durations of the reads through the gateway.
	times []time.Duration
}

func (f *fleetTest) startReader(gateway *Process) *reader {
	const keys = 4
	for i := range keys {
		_, err := gateway.Put(f.within(time.Minute), f.w.Bucket(), fmt.Sprint("hot", i), Content(2, chain.MaxFrame*3/2), objects.Condition{})
		require.NoError(f.t, err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	r := &reader{stop: func() { cancel(); running.Wait() }}
	f.t.Cleanup(r.stop)
	for _, p := range append(f.Processes()[:2], gateway) { // the reads on the hosts use no link
		running.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				began := time.Now()
				_, _, _ = p.Get(ctx, f.w.Bucket(), fmt.Sprint("hot", i%keys)) // a failure takes long
				if p == gateway {
					r.mu.Lock()
					r.times = append(r.times, time.Since(began))
					r.mu.Unlock()
				}
				time.Sleep(150 * time.Millisecond)
			}
		})
	}
	return r
}

// p90 returns the 90th percentile of the reads since its last call. They are too few for a higher one.
func (r *reader) p90() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	times := slices.Sorted(slices.Values(r.times))
	r.times = nil
	return times[len(times)*9/10]
}

// The clients only read, so the new host learns of them from its sources. The links are too slow for the first pace, so the estimates
// of the first ten seconds are too low. The repair must last long enough that they do not decide the median.
func TestRepairYieldsToClients(t *testing.T) {
	longtest.Skip(t)
	var r *reader
	var usual time.Duration
	replaceHost(t, 26, func(f *fleetTest) {
		r = f.startReader(f.add(chain.RoleGateway, 0).Process())
		time.Sleep(3 * time.Second)
		usual = r.p90()
	}, func(f *fleetTest) {
		r.p90()
		yields := false
		f.followRepair(func(_ repair.Below, e repair.Estimate) { yields = yields || e.Yields })
		require.True(t, yields)
		r.stop()
		require.LessOrEqual(t, r.p90(), usual*7/4, "a read waits for at most one frame")
	})
}
