package edge

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Beside 340 fast uploads from other addresses, a PUT of 100 KB took seconds.
func TestNetworksTakeTurnsForFrames(t *testing.T) {
	const flood, frameTime = 100, 10 * time.Millisecond
	var turns FrameTurns
	var sending atomic.Int32
	send := func(ctx context.Context, req *Request) (*Response, error) {
		_, err := req.Body.Finish()
		release := turns.Acquire(ctx)
		defer release()
		sending.Add(1)
		defer sending.Add(-1)
		time.Sleep(map[string]time.Duration{"slow": frameTime, "hangs": 10 * maxFrameTurn}[req.Key])
		return &Response{}, err
	}
	inBubble(t, Config{Handler: send}, func(t *testing.T, p *pipes, _ *Server) {
		turns = NewFrameTurns(1)
		u := uploader{t: t, p: p}
		waited := func(ip string) time.Duration {
			began := time.Now()
			require.Equal(t, 200, u.status(ip, 1))
			return time.Since(began) - searchInterval
		}
		u.begin(flood, heavy, putOf("slow", 1))
		u.begin(flood, modest, putOf("slow", 1))
		require.EqualValues(t, 3, sending.Load())
		require.LessOrEqual(t, waited("192.0.2.9"), frameTime)
		time.Sleep(flood * frameTime)

		u.begin(2, heavy, putOf("hangs", 1))
		require.LessOrEqual(t, waited(heavy), maxFrameTurn)
		time.Sleep(10 * maxFrameTurn)
	})
}
