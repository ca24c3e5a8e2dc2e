package throttle

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWritesWaitAfterTheBurstAndAreRefusedAfterMaxWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Limiter[string]
		r := Rate{BytesPerSecond: 100, Burst: time.Second, MaxWait: 2 * time.Second}
		for _, want := range []time.Duration{0, 0, time.Second, 2 * time.Second} {
			wait, ok := l.Reserve("a", 100, r)
			require.True(t, ok)
			require.Equal(t, want, wait)
		}
		_, ok := l.Reserve("a", 100, r)
		require.False(t, ok)
		wait, _ := l.Reserve("b", 100, r)
		require.Zero(t, wait, "another key")

		time.Sleep(time.Second)
		_, ok = l.Reserve("a", 100, r)
		require.True(t, ok, "the refused write has reserved nothing")
	})
}

func TestIdleKeysAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Limiter[int]
		for key := range 10 * minSweepSize {
			l.Reserve(key, 1, Rate{BytesPerSecond: 1})
			time.Sleep(time.Second)
		}
		require.LessOrEqual(t, len(l.busyUntil), minSweepSize)
	})
}
