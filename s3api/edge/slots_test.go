package edge

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
)

func makeBucket(t *testing.T, p *pipes) {
	resp, _ := p.dial(t).do(t, "PUT", signed("PUT", host, "/bkt", ""))
	require.Equal(t, 200, resp.StatusCode)
}

// upload starts an upload and sends all but the last bytes of its body.
func upload(t *testing.T, p *pipes, ip string) *wireClient {
	raw := signed("PUT", host, "/bkt/k", strings.Repeat("x", 100))
	c := p.dialFrom(t, ip)
	_, err := io.WriteString(c, raw[:len(raw)-50])
	require.NoError(t, err)
	return c
}

// lostItsSlot reports whether an upload got the response for slow requests.
func lostItsSlot(t *testing.T, c *wireClient) bool {
	c.SetReadDeadline(time.Now().Add(time.Millisecond))
	_, err := c.r.Peek(1)
	c.SetReadDeadline(time.Time{})
	if err != nil {
		return false
	}
	_, body := c.read(t, "PUT")
	require.Contains(t, body, "<Code>RequestTimeout</Code>")
	return true
}

func TestASlowUploadLosesItsSlot(t *testing.T) {
	seen := &turnedAway{}
	inBubble(t, Config{MaxRequests: 4, Observer: seen}, func(t *testing.T, p *pipes, _ *Server) {
		makeBucket(t, p)
		var uploads []*wireClient
		for _, ip := range []string{"192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.3"} {
			uploads = append(uploads, upload(t, p, ip))
			time.Sleep(slowAfter)
		}
		io.WriteString(uploads[3], "x") // a single byte now and then does not help
		synctest.Wait()
		normal := p.dialFrom(t, "192.0.2.9")
		serves(t, normal)
		require.True(t, lostItsSlot(t, uploads[2]), "the slowest of the address with the most slow requests")
		serves(t, normal)
		for i, u := range uploads {
			require.False(t, lostItsSlot(t, u), "%d: one slot was enough", i)
		}
		require.Equal(t, 1, seen.get(SlowRequestEnded))
		require.Zero(t, seen.get(RequestRefused))
	})
}

func TestASlowReaderLosesItsSlot(t *testing.T) {
	cfg := Config{MaxRequests: 2, Handler: func(_ context.Context, req *Request) (*Response, error) {
		if req.Key == "large" {
			return &Response{Length: 1 << 20, Stream: ReaderStream(strings.NewReader(strings.Repeat("x", 1<<20)), 0)}, nil
		}
		return NoContent(404), nil
	}}
	inBubble(t, cfg, func(t *testing.T, p *pipes, _ *Server) {
		for range 2 {
			io.WriteString(p.dial(t), signed("GET", host, "/bkt/large", ""))
		}
		time.Sleep(slowAfter)
		for range 3 {
			serves(t, p.dial(t))
		}
	})
}

// TestAReaderOf60KiBPerSecondKeepsItsSlot: a client lost its download when others needed slots,
// because it seemed to stall while the server wrote a piece that was too large.
func TestAReaderOf60KiBPerSecondKeepsItsSlot(t *testing.T) {
	const size = 600 << 10
	cfg := Config{MaxRequests: 2, Handler: func(ctx context.Context, req *Request) (*Response, error) {
		if req.Key == "large" {
			return &Response{Length: size, Stream: ReaderStream(strings.NewReader(strings.Repeat("x", size)), 0)}, nil
		}
		if req.Key == "busy" {
			<-ctx.Done()
		}
		return NoContent(404), nil
	}}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		defer srv.cancel() // ends the busy request
		reader := p.dial(t)
		io.WriteString(reader, signed("GET", host, "/bkt/large", ""))
		io.WriteString(p.dial(t), signed("GET", host, "/bkt/busy", ""))
		done := make(chan int64, 1)
		go func() {
			n := int64(0)
			for m, err := int64(1), error(nil); m > 0 && err == nil && n < size; n += m {
				m, err = io.CopyN(io.Discard, reader, 6<<10)
				time.Sleep(100 * time.Millisecond)
			}
			done <- n
		}()
		for i := range 6 {
			time.Sleep(time.Second)
			resp, _ := p.dial(t).do(t, "GET", signed("GET", host, "/bkt/other", ""))
			require.Equal(t, 503, resp.StatusCode, "request %d found a slot", i)
		}
		require.GreaterOrEqual(t, <-done, int64(size))
	})
}

func TestAClientThatStallsAfterContinueLosesItsSlot(t *testing.T) {
	inBubble(t, Config{MaxRequests: 1}, func(t *testing.T, p *pipes, _ *Server) {
		makeBucket(t, p)
		synctest.Wait() // its slot is free, or the upload would not take one yet
		c := p.dial(t)
		raw := signed("PUT", host, "/bkt/k", "body", "Expect: 100-continue")
		io.WriteString(c, strings.TrimSuffix(raw, "body"))
		line, err := c.r.ReadString('\n')
		require.NoError(t, err)
		require.Contains(t, line, "100 Continue")
		c.r.ReadString('\n')
		time.Sleep(slowAfter)
		serves(t, p.dial(t))
		require.True(t, lostItsSlot(t, c))
	})
}

// TestNewSlowRequestsCannotHoldEverySlot replaces each slow request early, before slowAfter. A
// client with more than half of the slots loses them sooner.
func TestNewSlowRequestsCannotHoldEverySlot(t *testing.T) {
	inBubble(t, Config{MaxRequests: 4}, func(t *testing.T, p *pipes, _ *Server) {
		makeBucket(t, p)
		for range 20 {
			time.Sleep(200 * time.Millisecond)
			upload(t, p, "192.0.2.1")
		}
		synctest.Wait()
		time.Sleep(crowdedAfter)
		serves(t, p.dial(t))
	})
}

// uploadOfExtensions uploads size bytes, and then sends mostly chunk extensions for a while, as many as a body
// may have.
func uploadOfExtensions(t *testing.T, p *pipes, size int, d time.Duration) *wireClient {
	c := p.dial(t)
	chunk := fmt.Sprintf("%x\r\n%s\r\n", size, strings.Repeat("x", size))
	_, err := io.WriteString(c, strings.Replace(signed("PUT", host, "/bkt/k", ""), "Content-Length: 0", "Transfer-Encoding: chunked", 1)+chunk)
	require.NoError(t, err)
	for d > 0 {
		_, err := io.WriteString(c, strings.Repeat("1;extension123\r\nx\r\n", 800)) // 150 KB/s
		require.NoError(t, err)
		time.Sleep(100 * time.Millisecond)
		d -= 100 * time.Millisecond
	}
	return c
}

// TestChunkExtensionsAreNoProgress: with enough chunk extensions, an upload of a few bytes a second kept its slot.
func TestChunkExtensionsAreNoProgress(t *testing.T) {
	inBubble(t, Config{MaxRequests: 1}, func(t *testing.T, p *pipes, _ *Server) {
		makeBucket(t, p)
		c := uploadOfExtensions(t, p, 1, 3*time.Second)
		serves(t, p.dialFrom(t, "192.0.2.9"))
		require.True(t, lostItsSlot(t, c))
	})
}

// TestASlowLinkIsServedWhileThereIsRoom uploads and downloads at 2 KiB/s with stalls of 25 s.
func TestASlowLinkIsServedWhileThereIsRoom(t *testing.T) {
	longtest.SkipRace(t)
	const size, piece = 300 << 10, 10 << 10
	inBubble(t, Config{MaxRequests: 2}, func(t *testing.T, p *pipes, _ *Server) {
		makeBucket(t, p)
		c := p.dial(t)
		raw := signed("PUT", host, "/bkt/k", strings.Repeat("x", size))
		for i := 0; i < len(raw); i += piece {
			_, err := io.WriteString(c, raw[i:min(i+piece, len(raw))])
			require.NoError(t, err)
			time.Sleep(5 * time.Second)
			if i == 10*piece {
				time.Sleep(25 * time.Second)
			}
		}
		resp, body := c.read(t, "PUT")
		require.Equal(t, 200, resp.StatusCode, body)
		c = p.dial(t)
		io.WriteString(c, signed("GET", host, "/bkt/k", ""))
		got, buf := 0, make([]byte, piece)
		for got < size {
			n, err := c.Read(buf)
			require.NoError(t, err)
			got += n
			time.Sleep(time.Duration(n) * time.Second / (2 << 10))
			if got > size/2 && got < size/2+piece {
				time.Sleep(25 * time.Second)
			}
		}
	})
}

func TestPace(t *testing.T) {
	var p pace
	lag := func(now time.Duration) time.Duration {
		slow, crowded := p.lag(now)
		require.GreaterOrEqual(t, crowded, slow)
		return slow
	}
	require.Zero(t, lag(time.Hour), "the request is not waiting")
	p.begin(waitRead, time.Second)
	require.Equal(t, 3*time.Second, lag(4*time.Second))
	p.end(4 * time.Second)
	p.transferred(int(slowRate))
	require.Zero(t, lag(5*time.Second))
	p.begin(waitWrite, 10*time.Second)
	require.Equal(t, 2*time.Second, lag(10*time.Second))
	p.end(11 * time.Second)
	p.transferred(100 * int(slowRate))
	p.begin(waitRead, 20*time.Second)
	require.Equal(t, time.Second, lag(21*time.Second), "past speed gives no credit")
	p.end(time.Hour)
	p.begin(waitRead, time.Hour)
	require.Equal(t, maxBehind, lag(time.Hour))
}

// TestUploadsJustFastEnoughCannotHoldEverySlot sends 20 KiB/s through each slot. That is above
// slowRate, and used to block nearly all other clients.
func TestUploadsJustFastEnoughCannotHoldEverySlot(t *testing.T) {
	inBubble(t, Config{MaxRequests: 4}, func(t *testing.T, p *pipes, _ *Server) {
		makeBucket(t, p)
		raw := signed("PUT", host, "/bkt/k", strings.Repeat("x", 10<<20))
		var uploads []*wireClient
		for range 4 {
			uploads = append(uploads, p.dialFrom(t, "192.0.2.1"))
		}
		for sent := 0; sent < 10*20<<10; sent += 20 << 10 {
			for _, c := range uploads {
				_, err := io.WriteString(c, raw[sent:sent+20<<10])
				require.NoError(t, err)
			}
			time.Sleep(time.Second)
		}
		serves(t, p.dialFrom(t, "192.0.2.9"))
	})
}

func TestOverloadNames(t *testing.T) {
	require.Len(t, Overloads(), int(overloadKinds))
	for _, o := range Overloads() {
		require.NotEmpty(t, o.String())
	}
}

// TestAQueuedRequestLosesItsSlot: requests that waited for memory or for a processor held
// every slot, and nobody could end them. One in a queue is no crowd, and not yet slow.
func TestAQueuedRequestLosesItsSlot(t *testing.T) {
	cfg := Config{MaxRequests: 2, Handler: func(ctx context.Context, req *Request) (*Response, error) {
		if req.Key == "queued" {
			req.beginQueue()
			defer req.endQueue()
		}
		if req.Key != "absent" {
			select {
			case <-time.After(time.Minute):
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		return NoContent(404), nil
	}}
	inBubble(t, cfg, func(t *testing.T, p *pipes, _ *Server) {
		queued, busy := p.dial(t), p.dial(t)
		io.WriteString(queued, signed("GET", host, "/bkt/queued", ""))
		io.WriteString(busy, signed("GET", host, "/bkt/busy", ""))
		time.Sleep(crowdedAfter)
		serves(t, p.dial(t))
		resp, body := queued.read(t, "GET")
		require.Equal(t, 503, resp.StatusCode)
		require.Contains(t, body, "<Code>SlowDown</Code>")
		serves(t, queued)
		resp, _ = busy.read(t, "GET")
		require.Equal(t, 404, resp.StatusCode, "it was not in the queue")
	})
}

// repeat sends one request after another until the server shuts down.
func repeat(c *wireClient, target string) {
	for {
		if _, err := io.WriteString(c, signed("GET", host, target, "")); err != nil {
			return
		}
		resp, err := http.ReadResponse(c.r, nil)
		if err != nil {
			return
		}
		io.Copy(io.Discard, resp.Body)
	}
}

// TestNetworksTakeTurnsForSlots: 1,500 connections of one client, whose requests are short, made the
// server refuse two of five requests of others.
func TestNetworksTakeTurnsForSlots(t *testing.T) {
	const work = 180 * time.Millisecond
	cfg := Config{MaxRequests: 4, Handler: func(context.Context, *Request) (*Response, error) {
		time.Sleep(work)
		return NoContent(404), nil
	}}
	inBubble(t, cfg, func(t *testing.T, p *pipes, _ *Server) {
		for i := range 40 {
			go repeat(p.dialFrom(t, "192.0.2.1"), "/bkt/flood")
			time.Sleep(time.Duration(i) * time.Millisecond)
		}
		other := p.dialFrom(t, "192.0.2.9")
		for range 20 {
			began := time.Now()
			resp, _ := other.do(t, "GET", signed("GET", host, "/bkt/k", ""))
			require.Equal(t, 404, resp.StatusCode)
			require.LessOrEqual(t, time.Since(began), 2*work, "it waits for one request at most")
		}
	})
}

// TestOneNetworkCannotHoldEverySlot has requests that wait for the server, and not for their client.
func TestOneNetworkCannotHoldEverySlot(t *testing.T) {
	cfg := Config{MaxRequests: 8, Handler: func(_ context.Context, req *Request) (*Response, error) {
		if req.Key == "flood" {
			time.Sleep(time.Minute)
		}
		return NoContent(404), nil
	}}
	inBubble(t, cfg, func(t *testing.T, p *pipes, _ *Server) {
		for range 20 {
			go repeat(p.dialFrom(t, "192.0.2.1"), "/bkt/flood")
		}
		synctest.Wait()
		serves(t, p.dialFrom(t, "192.0.2.9"))
	})
}

// TestARequestWhoseClientLeftTheQueueIsNotStarted uses TCP, because a pipe does not show that its
// other end is closed.
func TestARequestWhoseClientLeftTheQueueIsNotStarted(t *testing.T) {
	begun, leave, events := make(chan string, 3), make(chan struct{}), &observer{done: make(chan Event, 3)}
	addr, srv := start(t, Config{MaxRequests: 1, QueueWait: time.Minute, Observer: events, Handler: func(_ context.Context, req *Request) (*Response, error) {
		begun <- req.Key
		<-leave
		return NoContent(404), nil
	}})
	io.WriteString(dial(t, addr), signed("GET", addr, "/bkt/first", ""))
	require.Equal(t, "first", <-begun)
	gone := dial(t, addr)
	io.WriteString(gone, signed("GET", addr, "/bkt/gone", ""))
	require.Eventually(t, func() bool {
		srv.slots.queue.mu.Lock()
		defer srv.slots.queue.mu.Unlock()
		return len(srv.slots.queue.turns) == 1
	}, 10*time.Second, time.Millisecond)
	require.NoError(t, gone.Close())
	close(leave)
	codes := []string{(<-events.done).Code, (<-events.done).Code}
	require.ElementsMatch(t, []string{"", "RequestTimeout"}, codes)
	require.Empty(t, begun)
}

// Regression: a request that had lost its slot kept its connection until it had sent its error. Clients that did not read
// the error could hold all connections.
func TestARequestWithoutASlotCanBeEvicted(t *testing.T) {
	inBubble(t, Config{MaxRequests: 2, MaxConns: 6, LingerTimeout: time.Hour}, func(t *testing.T, p *pipes, srv *Server) {
		makeBucket(t, p)
		for range 10 {
			upload(t, p, "192.0.2.1") // it never reads
			time.Sleep(slowAfter)
			other := p.dialFrom(t, "192.0.2.9")
			upload(t, p, "192.0.2.2")
			time.Sleep(slowAfter)
			serves(t, other)
		}
		srv.conns.each(func(c *conn) { c.closeHard() })
	})
}
