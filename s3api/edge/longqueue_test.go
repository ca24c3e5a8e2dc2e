package edge

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// All requests of a burst slept for longSearchInterval at once, so nobody noticed that uploads had become slow.
func TestALongQueueStillEndsSlowRequests(t *testing.T) {
	seen := &turnedAway{}
	cfg := Config{MaxRequests: 8, Observer: seen, Handler: func(_ context.Context, req *Request) (*Response, error) {
		if req.Key == "busy" {
			time.Sleep(5 * time.Second)
		}
		_, err := io.ReadAll(req.Body)
		return NoContent(404), err
	}}
	inBubble(t, cfg, func(t *testing.T, p *pipes, _ *Server) {
		const from = "192.0.2.1"
		for range 4 {
			upload(t, p, from)
		}
		synctest.Wait()
		for range 3 {
			io.WriteString(p.dialFrom(t, from), signed("GET", host, "/bkt/busy", ""))
		}
		time.Sleep(slowAfter - 350*time.Millisecond)
		for range 2 * longQueue {
			c := p.dialFrom(t, from)
			go func() {
				io.WriteString(c, signed("GET", host, "/bkt/x", ""))
				io.Copy(io.Discard, c)
			}()
		}
		time.Sleep(time.Second)
		require.NotZero(t, seen.get(SlowRequestEnded))
		require.Zero(t, seen.get(RequestRefused))
		time.Sleep(5 * time.Second)
	})
}
