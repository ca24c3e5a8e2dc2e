package flow

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const frame = 256 << 10

func TestALinkStaysBusyAndItsQueueShort(t *testing.T) {
	const roundTrip, duration = 20 * time.Millisecond, 20 * time.Second
	for _, rate := range []int{10e6, 100e6, 1e9} {
		g := Gate[int]{Least: 2 * frame, MaxWait: 5 * time.Second, HangsAfter: 10 * time.Second}
		var arrivals []time.Duration
		var busyUntil time.Duration
		arrived := 0
		g.Push(0, frame)
		for now := time.Duration(0); now < duration; now += time.Millisecond {
			for len(arrivals) > 0 && arrivals[0] <= now {
				arrivals, arrived = arrivals[1:], arrived+frame
			}
			g.SetInFlight(now, len(arrivals)*frame)
			for _, ok := g.Pop(now); ok; _, ok = g.Pop(now) {
				busyUntil = max(busyUntil, now) + frame*time.Second/time.Duration(rate)
				require.Less(t, busyUntil-now, 2*targetDelay)
				arrivals = append(arrivals, busyUntil+roundTrip)
				g.SetInFlight(now, len(arrivals)*frame)
				g.Push(now, frame)
			}
		}
		require.InEpsilon(t, rate, float64(arrived)/duration.Seconds(), 0.02)
	}
}

func TestAGateOpensOnlyForAReceiverThatHangs(t *testing.T) {
	g := Gate[string]{Least: frame, MaxWait: time.Second, HangsAfter: 2 * time.Second}
	pop := func(now time.Duration) string { item, _ := g.Pop(now); return item }
	g.SetInFlight(time.Hour, frame)
	g.Push(time.Hour, "first")
	require.Empty(t, pop(time.Hour+time.Second-1))
	g.Push(time.Hour+time.Second, "second")
	require.Equal(t, "first", pop(time.Hour+time.Second))
	require.Empty(t, pop(time.Hour+2*time.Second-1), "the receiver may be behind a long queue")
	g.Push(time.Hour+2*time.Second, "third")
	require.Equal(t, "second", pop(time.Hour+2*time.Second))
	require.Equal(t, "third", pop(time.Hour+2*time.Second))
}
