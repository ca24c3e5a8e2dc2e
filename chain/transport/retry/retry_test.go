package retry

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

var (
	errBusy    = errors.New("busy")
	errDenied  = errors.New("denied")
	errStopped = errors.New("stopped")
)

func isBusy(err error) bool { return errors.Is(err, errBusy) }

func TestBackoffDoublesWithinItsBounds(t *testing.T) {
	var delay time.Duration
	for _, want := range []time.Duration{3, 6, 12, 20, 20} {
		delay = Backoff(delay, 3, 20)
		require.Equal(t, want, delay)
	}
}

func TestSleepEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Minute, errStopped)
		defer cancel()
		require.True(t, Pause(ctx, time.Second))
		require.Equal(t, time.Second, time.Since(began))
		require.ErrorIs(t, Sleep(ctx, time.Hour), errStopped)
		require.Equal(t, time.Minute, time.Since(began))
		require.False(t, Pause(ctx, 0))
	})
}

func TestDoStopsAtAResultThatIsNotTemporary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, last := range []error{nil, errDenied} {
			results := []error{errBusy, errBusy, last}
			err := Do(t.Context(), time.Hour, isBusy, func() error {
				next := results[0]
				results = results[1:]
				return next
			})
			require.Equal(t, last, err)
			require.Empty(t, results)
		}
	})
}

func TestDoBacksOffUntilItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts []time.Time
		err := Do(t.Context(), time.Minute, isBusy, func() error {
			attempts = append(attempts, time.Now())
			return errBusy
		})
		require.ErrorIs(t, err, errBusy)
		require.WithinRange(t, time.Now(), attempts[0].Add(time.Minute), attempts[0].Add(time.Minute+maxDelay))
		for i, before := range attempts[:len(attempts)-1] {
			delay := min(firstDelay<<min(i, 10), maxDelay)
			require.WithinRange(t, attempts[i+1], before.Add(delay/2), before.Add(delay))
		}
	})
}

func TestDoEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Second, errStopped)
		defer cancel()
		require.ErrorIs(t, Do(ctx, time.Hour, isBusy, func() error { return errBusy }), errStopped)
	})
}

func TestAPacerQueuesTurnsAndLimitsItsCredit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Pacer
		require.Equal(t, 2*time.Second, time.Until(p.Reserve(3*time.Second, time.Second)))
		require.Equal(t, 5*time.Second, time.Until(p.Reserve(3*time.Second, time.Second)))
		require.Equal(t, 5*time.Second, time.Until(p.BusyUntil()))
		time.Sleep(time.Hour)
		require.Equal(t, 2*time.Second, time.Until(p.Reserve(3*time.Second, time.Second)))
	})
}
