package edge

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// Regression: with more writes than slots, each new one ended a queued one, whose work was lost. The rate fell by a third.
func TestAWriteDoesNotReplaceAQueuedOneOfItsKind(t *testing.T) {
	cfg := Config{MaxRequests: 1, Handler: func(ctx context.Context, req *Request) (*Response, error) {
		if _, err := req.Body.Finish(); err != nil || req.Key != "queued" {
			return NoContent(200), err
		}
		req.beginQueue()
		defer req.endQueue()
		select {
		case <-time.After(time.Minute):
			return NoContent(200), nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}}
	body := strings.Repeat("x", 100)
	for name, tt := range map[string]struct {
		method, target, body string
		after                time.Duration
		replaces             bool
	}{
		"same kind":     {"PUT", "/bkt/a/new", body, crowdedAfter, false},
		"shorter":       {"PUT", "/bkt/new", "x", crowdedAfter, true},
		"a delete":      {"DELETE", "/bkt/new", "", crowdedAfter, true},
		"a stuck queue": {"PUT", "/bkt/new", body, slowAfter, true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, cfg, func(t *testing.T, p *pipes, _ *Server) {
				queued := p.dial(t)
				io.WriteString(queued, signed("PUT", host, "/bkt/queued", body))
				time.Sleep(tt.after)
				second, _ := p.dial(t).do(t, tt.method, signed(tt.method, host, tt.target, tt.body))
				first, _ := queued.read(t, "PUT")
				want := []int{200, 503}
				if tt.replaces {
					want = []int{503, 200}
				}
				require.Equal(t, want, []int{first.StatusCode, second.StatusCode})
			})
		})
	}
}

// Regression: a write that lost its slot just after its turn had come was sent anyway. Its outcome was then unknown, so
// its client got no response.
func TestAJobThatIsCancelledAtItsTurnDoesNotBegin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSemaphore(1, 1)
		for range 100 {
			release, err := s.Acquire(t.Context(), &Request{})
			require.NoError(t, err)
			ctx, cancel := context.WithCancel(t.Context())
			_, err = s.Acquire(cancelAtTurn{ctx, func() { release(); cancel() }}, &Request{})
			require.ErrorIs(t, err, context.Canceled)
		}
	})
}

// cancelAtTurn calls onDone when its user begins to wait.
type cancelAtTurn struct {
	context.Context
	onDone func()
}

func (c cancelAtTurn) Done() <-chan struct{} {
	c.onDone()
	return c.Context.Done()
}
