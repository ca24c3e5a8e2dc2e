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
			m.setPace(float64(pace))
			rate = m.add(m.total+pace, true, true)
		}
		return rate
	}
	require.EqualValues(t, 100, run(100, rateChecks).Bytes)
	require.EqualValues(t, 400, run(400, minCopyChecks).Bytes)
}

// Regression: two slow seconds at the start of a drain made the estimate 48 % too long.
func TestPaceStandsInForMissingChecks(t *testing.T) {
	const pace = 1000
	rateAfter := func(limit float64, yields bool, checks int) (bytes int64) {
		m := rateMeter{pace: limit, wasCopying: true, yielded: yields}
		for range checks {
			bytes = m.add(m.total+pace/2, true, yields).Bytes
		}
		return bytes
	}
	require.EqualValues(t, 950, rateAfter(pace, true, minCopyChecks))
	require.EqualValues(t, pace/2, rateAfter(pace, true, rateChecks), "a lasting difference counts in full")
	require.EqualValues(t, pace/2, rateAfter(pace, false, minCopyChecks), "without clients, there is no pace")
	require.EqualValues(t, pace/2, rateAfter(0, true, minCopyChecks), "nor is there for a last copy")
}
