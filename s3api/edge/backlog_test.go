package edge

import (
	"context"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const networkPlaces = maxBacklog - maxBacklog/8

func longUpload() string {
	return signed("PUT", host, "/bkt/k", strings.Repeat("x", maxWithoutPlace+1))
}

// beginUpload sends a request in the background, and returns a channel for the status of its response.
func beginUpload(t *testing.T, p *pipes, ip, request string) <-chan int {
	c, status := p.dialFrom(t, ip), make(chan int, 1)
	go io.WriteString(c, request)
	go func() {
		if resp, err := readResponseHead(c); err == nil {
			status <- resp
		}
	}()
	synctest.Wait()
	return status
}

func readResponseHead(r io.Reader) (status int, err error) {
	var line [len("HTTP/1.1 200")]byte
	_, err = io.ReadFull(r, line[:])
	for _, digit := range line[len(line)-3:] {
		status = 10*status + int(digit-'0')
	}
	go io.Copy(io.Discard, r)
	return status, err
}

// Uploads at four times the rate of the disks filled all slots. Each took 19 s, and the rate fell by half.
func TestUploadsBeyondTheBacklogAreRefused(t *testing.T) {
	var disk chan struct{}
	receive := func(ctx context.Context, req *Request) (*Response, error) {
		_, err := req.Body.Finish()
		if req.Body.Length() > maxWithoutPlace {
			<-disk
		}
		return &Response{}, err
	}
	inBubble(t, Config{Handler: receive}, func(t *testing.T, p *pipes, srv *Server) {
		disk = make(chan struct{})
		resume := sync.OnceFunc(func() { close(disk) })
		defer resume()
		for range networkPlaces {
			beginUpload(t, p, "192.0.2.1", longUpload())
		}
		waiting := beginUpload(t, p, "192.0.2.1", longUpload())
		time.Sleep(srv.cfg.QueueWait / 2)
		require.Empty(t, waiting)
		require.Len(t, beginUpload(t, p, "192.0.2.1", longUpload()), 1, "refused at once behind one that waits")
		require.Equal(t, 200, <-beginUpload(t, p, "192.0.2.1", signed("PUT", host, "/bkt/k", "short")))
		other := beginUpload(t, p, "192.0.2.2", longUpload())
		require.Equal(t, 503, <-waiting)

		time.Sleep(time.Second)
		waiting = beginUpload(t, p, "192.0.2.1", longUpload())
		resume()
		require.Equal(t, 200, <-waiting)
		require.Equal(t, 200, <-other, "another network has places of its own")
		synctest.Wait()
		require.EqualValues(t, maxBacklog, freeOf(srv.backlog))
	})
}

func TestUploadsThatWaitForTheirClientsAreNoBacklog(t *testing.T) {
	receive := func(_ context.Context, req *Request) (*Response, error) {
		_, err := req.Body.Finish()
		return &Response{}, err
	}
	inBubble(t, Config{Handler: receive}, func(t *testing.T, p *pipes, srv *Server) {
		var stalled []<-chan int
		for range 2 * maxBacklog {
			stalled = append(stalled, beginUpload(t, p, "192.0.2.1", strings.TrimSuffix(longUpload(), "x")))
		}
		require.Equal(t, 200, <-beginUpload(t, p, "192.0.2.1", longUpload()))
		time.Sleep(time.Second)
		for _, status := range stalled {
			require.Empty(t, status, "it continues without a place")
		}
	})
}
