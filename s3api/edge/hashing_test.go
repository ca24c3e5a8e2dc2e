package edge

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"catena/s3api/body"

	"github.com/stretchr/testify/require"
)

// A client with 64 fast uploads kept all processors busy. PUT of 4 KiB took others most of a second.
func TestUploadsWaitForAProcessor(t *testing.T) {
	receive := func(_ context.Context, req *Request) (*Response, error) {
		_, err := req.Body.Finish()
		return &Response{}, err
	}
	inBubble(t, Config{Handler: receive}, func(t *testing.T, p *pipes, srv *Server) {
		var others []*claim
		for srv.hashing.free > 0 {
			others = append(others, srv.hashing.claim(nil, netip.Prefix{}, 1))
		}
		require.Len(t, others, Processors())
		status := make(chan int, 1)
		put := func(size int) {
			c := p.dial(t)
			go func() {
				resp, _ := c.do(t, "PUT", signed("PUT", "h", "/bkt/k", strings.Repeat("x", size)))
				status <- resp.StatusCode
			}()
			synctest.Wait()
		}
		put(4 << 10)
		require.Equal(t, 200, <-status, "a short body does not wait")
		put(1 << 20)
		require.Empty(t, status, "a long one does")
		others[0].release()
		require.Equal(t, 200, <-status)
		for _, c := range others[1:] {
			c.release()
		}
		synctest.Wait()
		require.EqualValues(t, len(others), freeOf(srv.hashing))
	})
}

// Uploads that waited for a processor held all slots, and nobody could end them.
func TestUploadThatWaitsForAProcessorIsPreempted(t *testing.T) {
	receive := func(ctx context.Context, req *Request) (*Response, error) {
		_, err := req.Body.Finish()
		return NoContent(404), errors.Join(err, ctx.Err())
	}
	seen := &turnedAway{}
	inBubble(t, Config{Handler: receive, MaxRequests: 16, Observer: seen}, func(t *testing.T, p *pipes, srv *Server) {
		var others []*claim
		for srv.hashing.free > 0 {
			others = append(others, srv.hashing.claim(nil, netip.Prefix{}, 1))
		}
		upload := func(ip string) *wireClient {
			c := p.dialFrom(t, ip)
			go io.WriteString(c, signed("PUT", host, "/bkt/k", strings.Repeat("x", 1<<20)))
			synctest.Wait()
			return c
		}
		var uploads []*wireClient
		for range 8 {
			uploads = append(uploads, upload("192.0.2.1"), upload("192.0.2.2"))
		}
		time.Sleep(5 * time.Second)
		require.Zero(t, seen.get(RequestPreempted)+seen.get(SlowRequestEnded), "the wait is not their fault")
		resp, _ := p.dialFrom(t, "192.0.2.9").do(t, "GET", signed("GET", host, "/bkt/absent", ""))
		require.Equal(t, 404, resp.StatusCode)
		require.Equal(t, 1, seen.get(RequestPreempted))
		for _, c := range others {
			c.release()
		}
		ended := map[int]int{}
		for _, c := range uploads {
			resp, _ := c.read(t, "PUT")
			ended[resp.StatusCode]++
		}
		require.Equal(t, map[int]int{404: 15, 503: 1}, ended)
	})
}

// A PUT of 2 MiB took seconds beside a few hundred large uploads from the same address, as behind a proxy.
func TestShortBodiesAreHashedFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHashBudget()
		upload := func(length int64) *claim {
			return b.claim(&exchange{req: &Request{Body: body.New(nil, body.Spec{Length: length})}}, netip.Prefix{}, 1)
		}
		var hashed []*claim
		for b.free > 0 {
			hashed = append(hashed, upload(1<<20))
		}
		unknown, large, short := upload(body.UnknownLength), upload(5<<30), upload(2<<20)
		hashed[0].release()
		require.True(t, short.isReady())
		short, other := upload(2<<20), short
		other.release()
		require.True(t, unknown.isReady(), "short bodies do not starve long ones")
		unknown.release()
		require.True(t, short.isReady())
		short.release()
		require.True(t, large.isReady())
	})
}
