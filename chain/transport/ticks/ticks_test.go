package ticks

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTimersExpireAtMultiplesOfTheirPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer func(o time.Time) { origin = o }(origin)
		for _, c := range []struct{ start, next, after time.Duration }{
			{0, 100, 100}, {1, 100, 100}, {49, 100, 100}, {50, 100, 200}, {99, 100, 200}, {730, 800, 800},
		} {
			origin = time.Now().Add(-c.start)
			next, after := Next(100), After(100)
			require.Equal(t, c.next, (<-next).Sub(origin))
			require.Equal(t, c.after, (<-after).Sub(origin))
		}
	})
}

func TestFakeClockIsNotAligned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Millisecond)
		start := time.Now()
		require.Equal(t, time.Second, (<-Next(time.Second)).Sub(start))
	})
}
