package objectd

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// pacedDisk runs turns on a clock of its own.
type pacedDisk struct {
	pace
	now time.Time
}

// run repeats turns of these durations for some time. It returns the rate, and the share of the time that they took.
func (d *pacedDisk) run(total time.Duration, turns ...time.Duration) (rate, share float64) {
	start, n := d.now, 0
	var busy time.Duration
	for ; d.now.Sub(start) < total; n++ {
		took := turns[n%len(turns)]
		d.now, busy = d.now.Add(took+d.restAfter(slowTurn, d.now, d.now.Add(took))), busy+took
	}
	return float64(n*slowTurn) / d.now.Sub(start).Seconds(), busy.Seconds() / d.now.Sub(start).Seconds()
}

// Regression: the rate followed the duration of turns, so the estimate in the status was off by a fifth and more.
func TestPaceStaysSteadyWhileTurnsVary(t *testing.T) {
	var d pacedDisk
	withStall := slices.Concat([]time.Duration{150 * ms}, slices.Repeat([]time.Duration{2 * ms}, 199))
	for _, turns := range [][]time.Duration{{8 * ms}, {3 * ms / 2}, withStall} {
		rate, _ := d.run(30*time.Second, turns...)
		require.InEpsilon(t, InitialPace, rate, 0.02)
	}
}

func TestPaceAdaptsToTheHardware(t *testing.T) {
	var d pacedDisk
	for _, took := range []time.Duration{ms / 5, 30 * ms, ms, 100 * ms, ms / 10} {
		_, share := d.run(3*paceWindow, took)
		require.LessOrEqual(t, share, 0.25, took)
		_, share = d.run(time.Minute, took)
		require.True(t, minShare <= share && share <= maxShare, "%v: %v", took, share)
	}
}

// Regression: ten slow seconds halved the rate of the whole repair.
func TestPaceOutlastsAShortSlowdown(t *testing.T) {
	var d pacedDisk
	for range 4 {
		_, share := d.run(3*paceWindow/2, 30*ms)
		require.LessOrEqual(t, share, 0.25, "clients are protected meanwhile")
		require.EqualValues(t, InitialPace, d.current())
		d.run(2*paceWindow, 5*ms)
	}
}

// Regression: a lowered rate rose only on a very fast disk, so the repair stayed slow.
func TestPaceRecoversFromALongSlowdown(t *testing.T) {
	var d pacedDisk
	d.run(time.Minute, 20*ms)
	require.Less(t, d.current(), InitialPace/2.0)
	d.run(2*paceWindow, 5*ms)
	require.EqualValues(t, InitialPace, d.current())
}

// Regression: two slow windows at the end of a repair counted for the next one, a day later.
func TestPaceForgetsTheSlowWindowsOfEarlierCopies(t *testing.T) {
	var d pacedDisk
	for range 2 {
		d.run(2*paceWindow, 30*ms)
		d.now = d.now.Add(24 * time.Hour)
	}
	require.EqualValues(t, InitialPace, d.current())
}

// Regression: the estimate used a raised pace that the disk had long been unable to keep.
func TestARaisedPaceDropsAfterOneWindow(t *testing.T) {
	var d pacedDisk
	d.run(2*paceWindow, ms/5)
	require.Greater(t, d.current(), 10.0*InitialPace)
	d.run(paceWindow, 30*ms)
	require.EqualValues(t, InitialPace, d.current())
}

func TestPaceDoesNotMakeUpForIdleTime(t *testing.T) {
	var d pacedDisk
	d.run(time.Second, 2*ms)
	d.now = d.now.Add(time.Hour)
	rate, _ := d.run(time.Second, 2*ms)
	require.InEpsilon(t, InitialPace, rate, 0.02)
}

// Regression: the estimate followed a jump of the pace only within twenty seconds.
func TestRateFollowsAChangeOfPace(t *testing.T) {
	var m rateMeter
	run := func(pace int64, checks int) (rate CopyRate) {
		for range checks {
			m.setPace(float64(pace), true)
			rate = m.add(m.total+pace, true, true)
		}
		return rate
	}
	require.EqualValues(t, 100, run(100, rateChecks).Bytes)
	require.EqualValues(t, 400, run(400, minCopyChecks).Bytes)
}

// Regression: two slow seconds at the start of a drain made the estimate 48 % too long.
func TestEarlyRateIsBlendedWithThePace(t *testing.T) {
	const pace = 1000
	for name, c := range map[string]struct {
		isPaced, yields bool
		bytes           int64
		checks          int
		want            CopyRate
	}{
		"a slow start":         {true, true, 500, minCopyChecks, CopyRate{Bytes: 950, Tentative: true}},
		"close to the pace":    {true, true, 900, steadyChecks, CopyRate{Bytes: 970}},
		"far from the pace":    {true, true, 500, steadyChecks, CopyRate{Bytes: 850, Tentative: true}},
		"a lasting difference": {true, true, 500, rateChecks, CopyRate{Bytes: 500}},
		"a much slower disk":   {true, true, 125, steadyChecks, CopyRate{Bytes: 125}},
		"no clients":           {true, false, 500, steadyChecks, CopyRate{Bytes: 500}},
		"a last copy":          {false, true, 5000, steadyChecks, CopyRate{Bytes: 5000}},
	} {
		m := rateMeter{pace: pace, isPaced: c.isPaced, wasCopying: true, yielded: c.yields}
		var rate CopyRate
		for range c.checks {
			rate = m.add(m.total+c.bytes, true, c.yields)
		}
		c.want.Current, c.want.Yields = true, c.yields
		require.Equal(t, c.want, rate, name)
	}
}
