package edge

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain/longtest"
	"catena/s3api/s3err"

	"github.com/stretchr/testify/require"
)

// With 1,000 slow uploads from the same network, other requests waited 15 times as long.
func TestRequestsDoNotWaitBehindSlowUploadsOfTheirNetwork(t *testing.T) {
	for _, expect := range []string{"Accept: */*", "Expect: 100-continue"} {
		inBubble(t, Config{MaxRequests: 16}, func(t *testing.T, p *pipes, srv *Server) {
			makeBucket(t, p)
			var uploads []*wireClient
			for range 64 {
				c := p.dial(t)
				go io.Copy(io.Discard, c)
				raw := signed("PUT", host, "/bkt/k", strings.Repeat("x", 100), expect)
				io.WriteString(c, raw[:len(raw)-50])
				uploads = append(uploads, c)
			}
			synctest.Wait()
			require.Equal(t, 12, len(srv.slots.holders), "the last slots are for requests that have arrived")
			for range 20 {
				serves(t, p.dial(t))
			}
			for _, c := range uploads {
				require.NoError(t, c.Close())
			}
		})
	}
}

func TestAShortBodyOverASlowLinkArrivesWithoutASlot(t *testing.T) {
	longtest.SkipRace(t)
	seen := &turnedAway{}
	inBubble(t, Config{MaxRequests: 8, Observer: seen}, func(t *testing.T, p *pipes, _ *Server) {
		makeBucket(t, p)
		for range 6 {
			upload(t, p, "192.0.2.1")
		}
		for _, chunked := range []bool{false, true} {
			raw := signed("PUT", host, "/bkt/slow", strings.Repeat("x", 2000))
			if chunked {
				head, _, _ := strings.Cut(raw, "\r\n\r\n")
				raw = strings.Replace(head, "Content-Length: 2000", "Transfer-Encoding: chunked", 1) +
					"\r\n\r\n7d0\r\n" + strings.Repeat("x", 2000) + "\r\n0\r\n\r\n"
			}
			slow := p.dial(t)
			go func() {
				for len(raw) > 0 {
					n := min(100, len(raw))
					io.WriteString(slow, raw[:n])
					raw = raw[n:]
					time.Sleep(time.Second)
				}
			}()
			for range 19 {
				time.Sleep(time.Second)
				serves(t, p.dial(t))
			}
			resp, _ := slow.read(t, "PUT")
			require.Equal(t, 200, resp.StatusCode)
			time.Sleep(time.Second)
		}
		require.Zero(t, seen.get(RequestRefused))
	})
}

// The client of a conditional write sent gigabytes before it learned that the object exists.
func TestABodyThatNobodyReadsIsNotRequested(t *testing.T) {
	addr, _ := start(t, Config{Handler: only(nil, s3err.New(s3err.PreconditionFailed))})
	c := dial(t, addr)
	raw := signed("PUT", addr, "/bkt/k", "body", "Expect: 100-continue")
	resp, _ := c.do(t, "PUT", strings.TrimSuffix(raw, "body"))
	require.Equal(t, 412, resp.StatusCode)
	require.True(t, resp.Close)
	c.atEnd(t)
}

func TestABodyThatWasSentAtOnceKeepsTheConnection(t *testing.T) {
	addr, _ := start(t, Config{})
	c := dial(t, addr)
	c.do(t, "PUT", signed("PUT", addr, "/bkt", ""))
	for range 2 {
		resp, _ := c.do(t, "PUT", signed("PUT", addr, "/bkt/k", "body", "Expect: 100-continue"))
		require.Equal(t, 200, resp.StatusCode)
		require.False(t, resp.Close)
	}
}

// Silent connections that were opened again and again were always younger than an upload that waited for its
// body, which was evicted.
func TestAnUploadWhoseBodyArrivesIsNotEvicted(t *testing.T) {
	inBubble(t, Config{MaxRequests: 4, MaxConns: 16}, func(t *testing.T, p *pipes, _ *Server) {
		makeBucket(t, p)
		for i := range 4 {
			upload(t, p, fmt.Sprint("192.0.2.", 10+i))
		}
		raw := signed("PUT", host, "/bkt/slow", strings.Repeat("x", 20))
		slow := p.dialFrom(t, "192.0.2.9")
		io.WriteString(slow, raw[:len(raw)-20])
		for i := range 20 {
			for k := range 4 {
				p.dialFrom(t, fmt.Sprint("198.51.100.", 4*i+k))
			}
			time.Sleep(100 * time.Millisecond)
			_, err := io.WriteString(slow, raw[len(raw)-20+i:][:1])
			require.NoError(t, err, "after %d bytes", i)
			synctest.Wait()
		}
		resp, _ := slow.read(t, "PUT")
		require.Equal(t, 200, resp.StatusCode)
	})
}

// Regression: a chunk that ended with an empty line counted as the end of the body.
func TestOnlyTheLastChunkEndsABody(t *testing.T) {
	for body, want := range map[string]bool{
		"0\r\n\r\n": true, "1;a=b\r\nx\r\n0\r\nname: value\r\n\r\n": true, "no size\r\n\r\n": true,
		"ff \r\nx\r\n\r\n": true, "00000000000000ff\r\nx\r\n\r\n": true, // sizes that wire refuses
		"1\r\nx\r\n0\r\n": false, "ffff\r\nx\r\n\r\n": false, "ffff\r\nx\r\n0\r\n\r\n": false, "2\r\n\r\n\r\n": false,
	} {
		require.Equal(t, want, hasLastChunk([]byte(body)), "%q", body)
	}
}
