package harness

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPollEnds(t *testing.T) {
	notYet := errors.New("not yet")
	for name, c := range map[string]struct {
		later, want     error // what the check returns after a minute
		cancelAt, endAt time.Duration
	}{
		"on success":      {nil, nil, 2 * time.Hour, time.Minute},
		"with the server": {ErrEnded, ErrEnded, 2 * time.Hour, time.Minute},
		"with the time":   {notYet, notYet, 2 * time.Hour, time.Hour},
		"with ctx":        {notYet, context.DeadlineExceeded, 2 * time.Minute, 2 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), c.cancelAt)
			defer cancel()
			err := Poll(ctx, "it works", time.Hour, func(context.Context) error {
				if time.Since(began) < time.Minute {
					return notYet
				}
				return c.later
			})
			require.ErrorIs(t, err, c.want, name)
			require.WithinDuration(t, began.Add(c.endAt), time.Now(), time.Second, name)
		})
	}
}
