package workload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"
)

// ErrContradiction is wrapped by the errors of Verify if the store has lost, changed or invented
// data.
var ErrContradiction = errors.New("workload: contradicts what was acknowledged")

// ErrUnanswered is wrapped by the errors of Verify if the store was able to serve acknowledged
// data, but did not, in spite of retries.
//
// This can be the only symptom of lost data. A tail that has lost its rows has lost the bucket's
// row, too, and refuses all queries about keys. The gateway then copies the bucket's row from its
// record to the tablet. But the head still has the row in that generation and writes nothing, and
// after eight such attempts the gateway responds with 503. If the record's tablet still has its
// rows, this never ends. (It has them if its log goes back to the start, because a joiner then
// needs no snapshot.) Otherwise, the bucket itself soon disappears.
var ErrUnanswered = errors.New("workload: store does not respond for acknowledged data")

// ask repeats a request while the store does not respond. Any other error is a response, which it
// returns in err. late is set if the first attempt had no response, which is a failure, too.
//
// The error wraps ErrUnanswered if the store did not respond for Config.Patience, which is at least
// two attempts, although it was healthy (Config.Healthy). One such error is enough, so all later
// requests have only one attempt.
func (l *Load) ask(ctx context.Context, what string, request func(context.Context) error) (late, err error) {
	begin := time.Now()
	first := l.try(ctx, request)
	err = first
	for isUnanswered(ctx, err) && !l.gaveUp.Load() {
		if waited := time.Since(begin); waited >= l.cfg.Patience {
			return nil, l.unanswered(ctx, what, waited, err)
		}
		select {
		case <-ctx.Done():
			return nil, describe(what, errors.Join(first, ctx.Err()))
		case <-time.After(min(500*time.Millisecond, l.cfg.Patience/4)):
		}
		err = l.try(ctx, request)
		late = fmt.Errorf("workload: %s: response only after %s: %w", what, time.Since(begin).Round(time.Millisecond), first)
	}
	if err != nil {
		err = describe(what, err)
	}
	return late, err
}

// try makes one attempt. Its timeout leaves time for another one if the server hangs.
func (l *Load) try(ctx context.Context, request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, l.cfg.Patience/2)
	defer cancel()
	return request(ctx)
}

func (l *Load) unanswered(ctx context.Context, what string, waited time.Duration, last error) error {
	if cause := l.cfg.Healthy(ctx); cause != nil {
		return describe(what, fmt.Errorf("no response for %s: %w; but %w", waited.Round(time.Second), last, cause))
	}
	l.gaveUp.Store(true)
	return fmt.Errorf("%w: %s, for %s: %w", ErrUnanswered, what, waited.Round(time.Second), last)
}

// isUnanswered reports whether an attempt failed because of the server: it returned a status of 500
// or above, hung, or closed the connection. It does not blame the server for a full disk, a rate
// limit, a refused connection or a canceled context, because these say nothing about its data.
func isUnanswered(ctx context.Context, err error) bool {
	if err == nil || ctx.Err() != nil {
		return false
	}
	if resp, ok := response(err); ok {
		return resp.StatusCode >= http.StatusInternalServerError && resp.StatusCode != http.StatusInsufficientStorage && resp.Code != "SlowDown"
	}
	if op := (*net.OpError)(nil); errors.As(err, &op) && op.Op == "dial" {
		return false
	}
	var transport net.Error // includes the timeout of an attempt
	return errors.As(err, &transport) || errors.Is(err, io.ErrUnexpectedEOF)
}

// response returns the server's response from an error, if there is one.
func response(err error) (resp minio.ErrorResponse, ok bool) {
	ok = errors.As(err, &resp) && resp.StatusCode != 0
	return resp, ok
}

// describe adds the failed operation to an error. A missing bucket is a contradiction, because no
// writer deletes it.
func describe(what string, err error) error {
	if resp, ok := response(err); ok && resp.Code == minio.NoSuchBucket {
		return fmt.Errorf("%w: LOST the bucket, detected by %s: %w", ErrContradiction, what, err)
	}
	return fmt.Errorf("workload: %s: %w", what, err)
}
