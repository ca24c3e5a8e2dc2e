package edge

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/sigv4"
	"catena/s3api/stage"
)

// Regression: uploads with a leaked URL held all slots of an address, and none was slow. Other clients behind that address got 503
// until their retries ran out.
func TestALeakedURLDoesNotKeepItsNeighborsOut(t *testing.T) {
	const address = "192.0.2.1"
	seen := &turnedAway{}
	inBubble(t, Config{MaxRequests: 16, Observer: seen}, func(t *testing.T, p *pipes, srv *Server) {
		makeBucket(t, p)
		leaked := presignedRequest("PUT", "/bkt/k", strings.Repeat("x", 10<<20))[0]
		defer sendFrom(t, p, address, leaked, 40, 140<<10)()
		time.Sleep(3 * time.Second)
		require.Zero(t, seen.get(RequestPreempted), "the uploads do not preempt each other")
		for range 10 {
			resp, _ := p.dialFrom(t, address).do(t, "GET", signed("GET", host, "/bkt/absent", ""))
			require.Equal(t, 404, resp.StatusCode)
			time.Sleep(time.Second) // the uploads take the slot back
		}
		require.Equal(t, 10, seen.get(RequestPreempted))
		require.EqualValues(t, 2, freeOf(srv.slots.queue), "no slot was lost or added")
	})
}

// Regression: bursts of two clients took almost all slots from each other in turns, and an invented key ended requests too.
func TestNeighborsEndWithSimilarShares(t *testing.T) {
	var urls, headers, first atomic.Int64
	seen := &turnedAway{}
	cfg := Config{MaxRequests: 64, Observer: seen, Handler: func(ctx context.Context, req *Request) (*Response, error) {
		running := &urls
		if req.Auth == sigv4.AuthHeader {
			running = &headers
		} else if req.Key == "first" {
			running = &first
		}
		running.Add(1)
		defer running.Add(-1)
		defer stage.BeginWait(ctx)()
		<-ctx.Done()
		return nil, ctx.Err()
	}}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		defer srv.cancel() // ends the requests
		burst := func(n int, raw string) {
			for range n {
				c := p.dial(t)
				io.WriteString(c, raw)
				go io.Copy(io.Discard, c)
			}
			time.Sleep(time.Second)
		}
		url, header := presignedRequest("GET", "/bkt/k", "")[0], signed("GET", host, "/bkt/k", "")
		burst(20, presignedRequest("GET", "/bkt/first", "")[0])
		burst(36, url)
		burst(20, strings.Replace(header, "Credential=", "Credential=invented", 1))
		burst(20, "GET /bkt/k HTTP/1.1\r\nHost: "+host+"\r\n\r\n")
		require.Zero(t, seen.get(RequestPreempted), "without a valid signature")
		for range 2 {
			burst(56, header)
			burst(56, url)
			require.Equal(t, 25, seen.get(RequestPreempted))
		}
		require.Equal(t, [3]int64{20, 11, 25}, [3]int64{first.Load(), urls.Load(), headers.Load()}, "the newest requests end")
	})
}

// Regression: a read-only key hid its requests behind 16 sessions.
func TestSessionsCountForTheirKey(t *testing.T) {
	session := func(n int, origin string) credential {
		return credentialOf(&sigv4.Principal{AccessKey: fmt.Sprint("session", n), Origin: origin}, sigv4.AuthHeader)
	}
	var slots []*claim
	for i := range 100 {
		ex, cred := &exchange{}, session(i, "large")
		ex.verified.Store(&cred)
		slots = append(slots, &claim{ex: ex, from: &network{}})
	}
	usage, f := usageOf(slots, 99)[netip.Prefix{}], fairness{total: 128}
	require.Nil(t, usage.nextVictim(session(100, "large"), f))
	require.NotNil(t, usage.nextVictim(session(100, "other"), f))
	require.Empty(t, usageOf(slots, 100), "a small network keeps its slots")
}

// Regression: IAM changes kept their slots while they waited for each other, and nothing could end them.
func TestRequestsThatWaitInAHandlerCanBePreempted(t *testing.T) {
	cfg := Config{MaxRequests: 16, Handler: func(ctx context.Context, req *Request) (*Response, error) {
		if req.Key != "busy" {
			return NoContent(404), nil
		}
		defer stage.BeginWait(ctx)()
		<-ctx.Done()
		return nil, ctx.Err()
	}}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		defer srv.cancel() // ends the busy requests
		for i := range 16 {
			io.WriteString(p.dialFrom(t, floodAddress(i%2)), signed("GET", host, "/bkt/busy", ""))
		}
		time.Sleep(time.Second)
		resp, _ := p.dialFrom(t, "192.0.2.9").do(t, "GET", signed("GET", host, "/bkt/absent", ""))
		require.Equal(t, 404, resp.StatusCode)
	})
}
