package edge

import (
	"fmt"
	"io"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSurplusHasARate(t *testing.T) {
	var s surplus
	const piece = surplusRate / 10_000 // 100 µs
	for range 9 {
		require.Zero(t, s.read(netip.Prefix{}, piece, time.Second), "a few pieces are read without a pause")
	}
	for i := range 1000 {
		require.InDelta(t, time.Duration(10+i)*100*time.Microsecond, s.read(netip.Prefix{}, piece, time.Second), float64(time.Millisecond))
	}
	require.Zero(t, s.read(netip.Prefix{}, piece, time.Minute), "later ones do not pay for them")
}

// TestRefusedUploadsAreReadAtARate: 400 clients that kept sending after a 403 kept the processors busy, and an upload of
// 1 MiB took 17 s.
func TestRefusedUploadsAreReadAtARate(t *testing.T) {
	const size = 1 << 20
	for name, c := range map[string]struct {
		drain int64
		min   time.Duration // for the bytes that do not arrive with the head
	}{
		"before the next request": {2 * size, size * 9 / 10 * time.Second / surplusRate},
		"after the last response": {1, size * 9 / 10 * time.Second / surplusRate},
	} {
		t.Run(name, func(t *testing.T) {
			seen := newClosings()
			addr, srv := start(t, Config{MaxDrain: c.drain, Observer: seen})
			began := srv.clock()
			client := dial(t, addr)
			_, err := io.WriteString(client, fmt.Sprintf("PUT /bkt/k HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n%s", addr, size, strings.Repeat("x", size)))
			require.NoError(t, err)
			resp, _ := client.read(t, "PUT")
			require.Equal(t, 403, resp.StatusCode)
			client.Close()
			<-seen.conns
			srv.surplus.mu.Lock()
			defer srv.surplus.mu.Unlock()
			require.GreaterOrEqual(t, srv.surplus.paidAt[clientNetwork(netip.MustParseAddr("127.0.0.1"))], began+c.min)
		})
	}
}

// Regression: 600 uploads in chunks of one byte kept the processors busy with their framing, and a GET took seconds.
func TestTinyChunksShareARate(t *testing.T) {
	const chunks = 100 * tinyBatch
	for size, paced := range map[int]bool{1: true, tinyChunk: false} {
		inBubble(t, Config{}, func(t *testing.T, p *pipes, _ *Server) {
			makeBucket(t, p)
			head, _, _ := strings.Cut(signed("PUT", host, "/bkt/k", strings.Repeat("x", size*chunks)), "\r\n\r\n")
			head = strings.Replace(head, fmt.Sprint("Content-Length: ", size*chunks), "Transfer-Encoding: chunked", 1)
			body := strings.Repeat(fmt.Sprintf("%x\r\n%s\r\n", size, strings.Repeat("x", size)), chunks)
			began := time.Now()
			resp, _ := p.dial(t).do(t, "PUT", head+"\r\n\r\n"+body+"0\r\n\r\n")
			require.Equal(t, 200, resp.StatusCode)
			require.Equal(t, paced, time.Since(began) >= chunks*tinyChunk*time.Second/surplusRate*9/10, "%s", time.Since(began))
		})
	}
}

// Regression: all clients shared one debt. Uploads in tiny chunks from one address delayed the connections of all others
// by seconds.
func TestNetworksShareTheSurplusRate(t *testing.T) {
	var s surplus
	a, b := netip.MustParsePrefix("192.0.2.1/32"), netip.MustParsePrefix("192.0.2.2/32")
	require.Equal(t, time.Second, s.read(a, surplusRate, 0))
	require.Equal(t, time.Second/64, s.read(b, surplusRate/128, 0), "half of the rate")
	require.Equal(t, maxSurplusWait, s.read(a, 10*surplusRate, 0))
	require.Equal(t, time.Second/128, s.read(b, surplusRate/128, time.Minute), "all of the rate")
}

// Regression: evicted connections went on waiting for the surplus rate, and the listener waited for them.
func TestEvictionEndsTheWaitForTheSurplusRate(t *testing.T) {
	inBubble(t, Config{}, func(t *testing.T, p *pipes, srv *Server) {
		srv.surplus.read(netip.MustParsePrefix("192.0.2.1/32"), surplusRate, srv.clock())
		c := p.dialFrom(t, "192.0.2.1")
		resp, _ := c.do(t, "PUT", "PUT /bkt/k HTTP/1.1\r\nHost: "+host+"\r\nContent-Length: 100\r\n\r\n"+strings.Repeat("x", 100))
		require.Equal(t, 403, resp.StatusCode)
		synctest.Wait()
		evicted := srv.conns.evict(1)
		require.Len(t, evicted, 1)
		srv.closeEvicted(evicted[0])
		synctest.Wait()
		require.Zero(t, srv.conns.len())
	})
}
