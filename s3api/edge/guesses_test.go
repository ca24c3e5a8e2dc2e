package edge

import (
	"bufio"
	"context"
	"io"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// wrongly changes what a request has signed.
func wrongly(request string) string { return strings.Replace(request, "/bkt/k", "/bkt/x", 1) }

// timed returns the status of a GET, and how long it took.
func timed(t *testing.T, c *wireClient, request string) (int, time.Duration) {
	began := time.Now()
	resp, _ := c.do(t, "GET", request)
	return resp.StatusCode, time.Since(began)
}

func TestWrongSignaturesArePacedAndTheOwnerGoesOn(t *testing.T) {
	inBubble(t, Config{MaxRequests: 4, Handler: only(&Response{}, nil)}, func(t *testing.T, p *pipes, srv *Server) {
		right := signed("GET", host, "/bkt/k", "")
		requireWait := func(c *wireClient, want time.Duration) {
			t.Helper()
			status, took := timed(t, c, right)
			require.Equal(t, 200, status)
			require.Equal(t, want, took)
		}
		proven := p.dial(t)
		requireWait(proven, 0)

		var answered atomic.Int64
		for range 44 {
			c := p.dial(t)
			go func() {
				if status, _ := timed(t, c, wrongly(right)); status == 403 {
					answered.Add(1)
				}
			}()
			synctest.Wait()
		}
		time.Sleep(time.Second)
		synctest.Wait()
		require.EqualValues(t, 5+4, answered.Load())

		requireWait(proven, 0)
		requireWait(p.dialFrom(t, "192.0.2.2"), 0)
		console := srv.Dial(Client{Addr: netip.MustParseAddr("192.0.2.1")})
		requireWait(&wireClient{console, bufio.NewReader(console)}, 0)
		console.Close()
		fresh := p.dial(t)
		requireWait(fresh, 9*time.Second)
		requireWait(fresh, 0)
		require.EqualValues(t, 44, answered.Load())

		timed(t, proven, wrongly(right))
		requireWait(proven, 250*time.Millisecond)
	})
}

func TestAProxysConnectionProvesAKeyForOneClient(t *testing.T) {
	cfg := Config{Handler: only(&Response{}, nil), TrustedProxies: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32")}}
	inBubble(t, cfg, func(t *testing.T, p *pipes, _ *Server) {
		from := func(ip string) string { return signed("GET", host, "/bkt/k", "", "X-Forwarded-For: "+ip) }
		c := p.dial(t)
		for range 5 {
			timed(t, c, wrongly(from("198.51.100.1")))
		}
		_, took := timed(t, c, from("198.51.100.2"))
		require.Zero(t, took)
		_, took = timed(t, c, from("198.51.100.1"))
		require.Positive(t, took)
	})
}

func TestAShutdownRevealsNoPacedResult(t *testing.T) {
	inBubble(t, Config{Handler: only(&Response{}, nil)}, func(t *testing.T, p *pipes, srv *Server) {
		right := signed("GET", host, "/bkt/k", "")
		for range 5 {
			timed(t, p.dial(t), wrongly(right))
		}
		waiting := []*wireClient{p.dial(t), p.dial(t)}
		io.WriteString(waiting[0], right)
		io.WriteString(waiting[1], wrongly(right))
		synctest.Wait()
		go srv.Shutdown(context.Background())
		for _, c := range waiting {
			resp, _ := c.read(t, "GET")
			require.Equal(t, 503, resp.StatusCode)
			c.Close()
		}
	})
}
