package edge

import (
	"context"
	"io"
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// Regression: beside 200 fast downloads of one client, a PUT of 4 KiB took two seconds.
func TestNetworksTakeTurnsForDownloads(t *testing.T) {
	send := func(_ context.Context, req *Request) (*Response, error) {
		frame := make([]byte, maxWithoutTurn+len(req.Key)-1)
		return &Response{Stream: &stream{frames: [][]byte{frame}}, Length: int64(len(frame))}, nil
	}
	inBubble(t, Config{Handler: send}, func(t *testing.T, p *pipes, srv *Server) {
		srv.downloads = newBudget(2, 1)
		running := srv.downloads.claim(nil, clientNetwork(netip.MustParseAddr("192.0.2.1")), 1)
		done := make(chan int, 1)
		get := func(ip, key string) {
			c := p.dialFrom(t, ip)
			io.WriteString(c, signed("GET", host, "/bkt/"+key, ""))
			go func() {
				_, body := c.read(t, "GET")
				done <- len(body)
			}()
			synctest.Wait()
		}
		get("192.0.2.1", "k")
		require.Equal(t, maxWithoutTurn, <-done, "a short download does not wait")
		get("192.0.2.2", "long")
		require.Equal(t, maxWithoutTurn+3, <-done, "nor does that of another network")
		get("192.0.2.1", "long")
		require.Empty(t, done)
		running.release()
		require.Equal(t, maxWithoutTurn+3, <-done)
	})
}
