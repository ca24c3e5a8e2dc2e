package edge

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain/longtest"
	"catena/s3api/s3err"

	"github.com/stretchr/testify/require"
)

func TestPreemptionIsClearlyFair(t *testing.T) {
	f := fairness{total: 512}
	for _, c := range []struct {
		own, other int64
		want       bool
	}{
		{0, 448, true}, {357, 448, true}, {358, 448, false}, {448, 448, false}, {448, 0, false},
		{0, 9, true}, {6, 9, true}, {7, 9, false},
		{1, 8, false},                             // a network with a small share keeps it
		{0, 8, true}, {0, 2, true}, {0, 1, false}, // unless the other one has no slot
	} {
		require.Equal(t, c.want, f.mayPreempt(c.own, c.other), "%d of %d", c.own, c.other)
	}
	for total := range int64(100) {
		for own := range total {
			f := fairness{total: total}
			if other := total - own; f.mayPreempt(own, other) {
				require.False(t, f.mayPreempt(other-1, own+1), "%d and %d slots go back and forth", own, other)
			}
		}
	}
}

func TestTheReserveIsForNetworksWithFewSlots(t *testing.T) {
	f := fairness{total: 512}
	require.False(t, f.isReserved(448, 1), "there is none yet")
	f.preempted(280, time.Second)
	f.preempted(279, 2*time.Second)
	require.True(t, f.isReserved(240, 2))
	require.False(t, f.isReserved(240, 3))
	require.False(t, f.isReserved(100, 1))
	f.shrink(2*time.Second + reserveTime)
	require.False(t, f.isReserved(240, 2))
	require.True(t, f.isReserved(240, 1))
	f.shrink(time.Hour)
	require.False(t, f.isReserved(240, 1))
}

// TestANetworkAloneDoesNotNeedTheReserve compares the most slots that a network can get with and
// without a reserve.
func TestANetworkAloneDoesNotNeedTheReserve(t *testing.T) {
	for total := 8; total < 600; total++ {
		s := newSlots(total)
		for range total {
			s.queue.fair.preempted(int64(total), 0)
			s.queue.claim(nil, netip.Prefix{}, 1)
		}
		require.EqualValues(t, total/8, s.queue.free)
	}
}

// keepSending sends a request at a steady rate until stop is closed. It starts again after each response.
func keepSending(t *testing.T, p *pipes, ip, raw string, rate int, stop chan struct{}) {
	for {
		c := p.dialFrom(t, ip)
		go func() {
			_, _ = c.r.Peek(1) // any response, or an error, ends the upload
			c.Close()
		}()
		for rest, err := raw, error(nil); err == nil && rest != ""; {
			n := min(rate/10, len(rest))
			_, err = io.WriteString(c, rest[:n])
			rest = rest[n:]
			select {
			case <-stop:
				c.Close()
				return
			case <-time.After(time.Second / 10):
			}
		}
	}
}

// attackFrom starts uploads from an address. The result ends them.
func attackFrom(t *testing.T, p *pipes, ip string, uploads, rate int) (end func()) {
	return sendFrom(t, p, ip, signed("PUT", host, "/bkt/k", strings.Repeat("x", 10<<20)), uploads, rate)
}

// sendFrom is attackFrom for any request.
func sendFrom(t *testing.T, p *pipes, ip, raw string, requests, rate int) (end func()) {
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for range requests {
		wg.Go(func() { keepSending(t, p, ip, raw, rate, stop) })
	}
	return func() { close(stop); wg.Wait() }
}

// begun counts the requests that got SlowDown after the server had received a part of their bodies.
type begun struct {
	turnedAway
	refused atomic.Int64
}

func (b *begun) RequestDone(ev Event) {
	if ev.Code == string(s3err.SlowDown) && ev.Received > 0 {
		b.refused.Add(1)
	}
}

// TestTwoNetworksCannotHoldEverySlot: with a leaked URL, 520 uploads from two addresses held all 512
// slots for as long as they wanted. None was slow, so everybody else got 503.
func TestTwoNetworksCannotHoldEverySlot(t *testing.T) {
	var log logBuffer
	seen := &begun{}
	cfg := Config{MaxRequests: 16, Observer: seen, Logger: slog.New(slog.NewTextHandler(&log, nil))}
	inBubble(t, cfg, func(t *testing.T, p *pipes, _ *Server) {
		makeBucket(t, p)
		defer attackFrom(t, p, "192.0.2.1", 7, 20<<10)()
		synctest.Wait()
		defer attackFrom(t, p, "192.0.2.2", 11, 140<<10)()
		time.Sleep(3 * time.Second)
		require.Contains(t, log.String(), "most_slots.192.0.2.2/32=9 most_slots.192.0.2.1/32=7")
		resp, _ := p.dialFrom(t, "192.0.2.9").do(t, "GET", signed("GET", host, "/bkt/absent", ""))
		require.Equal(t, 404, resp.StatusCode)
		for range 100 {
			time.Sleep(10 * time.Millisecond)
			serves(t, p.dialFrom(t, "192.0.2.9"))
		}
		require.Equal(t, 1, seen.get(RequestPreempted), "the slot is not given back")
		require.EqualValues(t, 1, seen.refused.Load(), "its client may try again")
		require.Zero(t, seen.get(SlowRequestEnded))
	})
}

// TestANetworkAloneKeepsItsRequests has more uploads than slots behind a proxy.
func TestANetworkAloneKeepsItsRequests(t *testing.T) {
	seen := &turnedAway{}
	inBubble(t, Config{MaxRequests: 16, Observer: seen}, func(t *testing.T, p *pipes, srv *Server) {
		makeBucket(t, p)
		defer attackFrom(t, p, "192.0.2.1", 20, 140<<10)()
		time.Sleep(10 * time.Second)
		require.EqualValues(t, 2, freeOf(srv.slots.queue))
		require.Zero(t, seen.get(RequestPreempted))
	})
}

// TestABusyNetworkGetsItsShare: 11 networks with endless uploads held all slots. An application server
// with half as many slots as each of them got no further one.
func TestABusyNetworkGetsItsShare(t *testing.T) {
	longtest.Skip(t)
	memory := newMemory()
	cfg := Config{MaxRequests: 64, Handler: func(ctx context.Context, req *Request) (*Response, error) {
		if req.Key == "busy" {
			time.Sleep(20 * time.Second)
			return NoContent(404), nil
		}
		return memory.handle(ctx, req)
	}}
	inBubble(t, cfg, func(t *testing.T, p *pipes, _ *Server) {
		makeBucket(t, p)
		for _, ip := range []string{"192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.4"} {
			defer attackFrom(t, p, ip, 16, 140<<10)()
		}
		time.Sleep(time.Second)
		var busy []*wireClient
		for range 10 { // a fifth of 64 would be 12
			c := p.dialFrom(t, "192.0.2.9")
			io.WriteString(c, signed("GET", host, "/bkt/busy", ""))
			busy = append(busy, c)
			time.Sleep(time.Second)
		}
		for i, c := range busy {
			resp, _ := c.read(t, "GET")
			require.Equal(t, 404, resp.StatusCode, "request %d", i)
		}
	})
}

// TestNetworksWithFewSlotsCannotHoldAllOfThem: 64 networks with 8 uploads each held all 512 slots, and
// everybody else got 503.
func TestNetworksWithFewSlotsCannotHoldAllOfThem(t *testing.T) {
	const slots = 128
	inBubble(t, Config{MaxRequests: slots}, func(t *testing.T, p *pipes, _ *Server) {
		makeBucket(t, p)
		raw := signed("PUT", host, "/bkt/k", strings.Repeat("x", 1<<20))
		for i := range slots / 2 {
			defer sendFrom(t, p, fmt.Sprintf("198.51.100.%d", i), raw, 2, 140<<10)()
		}
		synctest.Wait()
		for i := range 4 {
			resp, _ := p.dialFrom(t, fmt.Sprintf("192.0.2.%d", i)).do(t, "GET", signed("GET", host, "/bkt/absent", ""))
			require.Equal(t, 404, resp.StatusCode)
		}
	})
}

// TestLargerNetworksDoNotEndSlowRequests: two addresses held nearly all slots with requests that they replaced
// before they were slow. All slow uploads of others lost theirs.
func TestLargerNetworksDoNotEndSlowRequests(t *testing.T) {
	cfg := Config{MaxRequests: 4, Handler: func(ctx context.Context, req *Request) (*Response, error) {
		if req.Key == "busy" {
			<-ctx.Done()
		}
		_, err := req.Body.Finish()
		return &Response{}, err
	}}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		defer srv.cancel() // ends the busy requests
		slow := upload(t, p, "192.0.2.9")
		for range 3 {
			io.WriteString(p.dialFrom(t, "192.0.2.1"), signed("GET", host, "/bkt/busy", ""))
		}
		time.Sleep(slowAfter)
		resp, _ := p.dialFrom(t, "192.0.2.1").do(t, "GET", signed("GET", host, "/bkt/k", ""))
		require.Equal(t, 503, resp.StatusCode)
		require.False(t, lostItsSlot(t, slow))
	})
}
