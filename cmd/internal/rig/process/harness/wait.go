package harness

import (
	"context"
	"errors"
	"fmt"
	"time"

	"catena/chain/transport/retry"
)

// checkWithin bounds one check of Poll, and one request for a status.
const checkWithin = 10 * time.Second

// Poll repeats a check in the caller's goroutine until it succeeds. It gives up when the time is over, when ctx ends,
// or when the check returns ErrEnded. The error then includes that of the last check.
func Poll(ctx context.Context, what string, within time.Duration, check func(context.Context) error) error {
	began := time.Now()
	for pause := 20 * time.Millisecond; ; pause = min(2*pause, 200*time.Millisecond) {
		cctx, cancel := context.WithTimeout(ctx, checkWithin)
		err := check(cctx)
		cancel()
		if err == nil {
			return nil
		}
		if errors.Is(err, ErrEnded) || time.Since(began) > within || !retry.Pause(ctx, pause) {
			return errors.Join(fmt.Errorf("harness: wait %s until %s: %w", time.Since(began).Round(time.Second), what, err), ctx.Err())
		}
	}
}

// Poll is like the function Poll. It fails at once if the server has ended.
func (s *Server) Poll(ctx context.Context, what string, within time.Duration, check func(context.Context) error) error {
	return Poll(ctx, what, within, func(ctx context.Context) error {
		if err := s.CheckAlive(); err != nil {
			return err
		}
		return check(ctx)
	})
}
