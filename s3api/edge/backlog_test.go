package edge

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/space"
)

// uploader sends uploads to a server whose handler waits for the disks if the key is "disk", and for a tablet if it is
// "tablet". Both waits end with the test.
type uploader struct {
	t    *testing.T
	p    *pipes
	srv  *Server
	seen *turnedAway
}

func withUploader(t *testing.T, test func(u uploader)) {
	var end chan struct{}
	receive := func(ctx context.Context, req *Request) (*Response, error) {
		_, err := req.Body.Finish()
		if req.Key == "disk" {
			defer space.BeginWrite(ctx)()
		}
		if req.Key != "quick" {
			<-end
		}
		return &Response{}, err
	}
	seen := &turnedAway{}
	inBubble(t, Config{Handler: receive, Observer: seen}, func(t *testing.T, p *pipes, srv *Server) {
		end = make(chan struct{})
		defer close(end)
		test(uploader{t, p, srv, seen})
	})
}

func putOf(key string, size int) string {
	return signed("PUT", host, "/bkt/"+key, strings.Repeat("x", size))
}

// begin sends a request n times, and ignores the responses.
func (u uploader) begin(n int, ip, request string) {
	for range n {
		c := u.p.dialFrom(u.t, ip)
		go io.WriteString(c, request)
		go io.Copy(io.Discard, c)
	}
	synctest.Wait()
}

// status returns the status of an upload that waits for nothing.
func (u uploader) status(ip string, size int) int {
	time.Sleep(searchInterval)
	c := u.p.dialFrom(u.t, ip)
	go io.WriteString(c, putOf("quick", size))
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	require.NoError(u.t, err)
	_, _ = io.Copy(io.Discard, resp.Body)
	synctest.Wait()
	return resp.StatusCode
}

const (
	longBody      = maxExemptBody + 1
	heavy, modest = "192.0.2.1", "192.0.2.2"
)

// Uploads at four times the rate of the disks filled all slots. Each took 19 s, and the rate fell by half.
func TestUploadsBeyondTheBacklogAreRefused(t *testing.T) {
	withUploader(t, func(u uploader) {
		u.begin(maxBacklog, heavy, putOf("disk", longBody))
		u.begin(2*minBacklog, modest, putOf("disk", longBody))
		require.Equal(u.t, 200, u.status(heavy, longBody), "a burst is no overload")
		time.Sleep(backlogAge)
		require.Equal(u.t, 503, u.status(heavy, longBody))
		require.Equal(u.t, 200, u.status(heavy, maxExemptBody))
		require.Equal(u.t, 200, u.status(modest, longBody), "it has less than the average")
		require.Equal(u.t, 1, u.seen.get(UploadRefused))
		require.Zero(u.t, u.seen.get(RequestRefused))
	})
}

func TestSlowDisksHaveAShorterBacklog(t *testing.T) {
	withUploader(t, func(u uploader) {
		u.begin(minBacklog, heavy, putOf("disk", longBody))
		time.Sleep(starvedAge / 2)
		require.Equal(u.t, 200, u.status(heavy, longBody))
		time.Sleep(starvedAge / 2)
		require.Equal(u.t, 503, u.status(heavy, longBody))
	})
}

// Uploads of slow clients looked like the victims of a slow disk as soon as they reached it.
func TestSlowClientsDoNotMakeTheDisksSlow(t *testing.T) {
	withUploader(t, func(u uploader) {
		request := strings.TrimSuffix(putOf("disk", longBody), "x")
		for range minBacklog {
			c := u.p.dialFrom(u.t, heavy)
			go io.Copy(io.Discard, c)
			go func() {
				io.WriteString(c, request)
				time.Sleep(starvedAge)
				io.WriteString(c, "x")
			}()
		}
		time.Sleep(starvedAge + time.Second)
		require.Equal(u.t, 200, u.status(heavy, longBody))
		time.Sleep(starvedAge)
		require.Equal(u.t, 503, u.status(heavy, longBody))
	})
}

func TestUploadsThatWaitForAProcessorAreInTheBacklog(t *testing.T) {
	withUploader(t, func(u uploader) {
		for u.srv.hashing.free > 0 {
			defer u.srv.hashing.claim(nil, netip.Prefix{}, 1).release()
		}
		u.begin(minBacklog, heavy, putOf("quick", longBody))
		time.Sleep(starvedAge)
		_, refused := u.srv.slots.backlogOf(clientNetwork(netip.MustParseAddr(heavy)), credential{isKnown: true, origin: testKey}, u.srv.clock())
		require.True(u.t, refused)
	})
}

func TestOnlyUploadsThatWaitForDisksAreInTheBacklog(t *testing.T) {
	withUploader(t, func(u uploader) {
		u.begin(maxBacklog, heavy, putOf("tablet", longBody))
		u.begin(maxBacklog, heavy, strings.TrimSuffix(putOf("disk", longBody), "x"))
		time.Sleep(starvedAge)
		require.Equal(u.t, 200, u.status(heavy, longBody))
	})
}
