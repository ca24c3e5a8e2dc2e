package edge

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// channelStream is an Endless stream of the frames that a test sends.
type channelStream struct {
	ctx    context.Context
	frames chan string
}

func (s channelStream) Next() ([]byte, error) {
	select {
	case frame := <-s.frames:
		return []byte(frame), nil
	case <-s.ctx.Done():
		return nil, io.EOF
	}
}

func (channelStream) Close() error { return nil }

func TestEndlessStreamsLeaveTheSlotsAndEndAtShutdown(t *testing.T) {
	var frames chan string
	events := &observer{done: make(chan Event, 32)}
	cfg := Config{
		MaxRequests: 4, Observer: events,
		Authorize: func(context.Context, *Request) (Permit, error) { return nil, nil },
		Handler: func(ctx context.Context, req *Request) (*Response, error) {
			if !req.Op.IsListen() {
				return &Response{}, nil
			}
			time.Sleep(time.Millisecond) // the time to the first byte must not be zero
			return &Response{Stream: channelStream{ctx, frames}, Length: Endless}, nil
		},
	}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		frames = make(chan string)
		var bodies []io.Reader
		for range 20 {
			c := p.dial(t)
			io.WriteString(c, "GET /bucket?events=x HTTP/1.1\r\nHost: localhost\r\n\r\n")
			resp, err := http.ReadResponse(bufio.NewReader(c), nil)
			require.NoError(t, err, "the headers precede the first frame")
			require.Equal(t, 200, resp.StatusCode)
			bodies = append(bodies, resp.Body)
		}
		time.Sleep(time.Hour)
		resp, _ := p.dial(t).do(t, "GET", "GET /bucket HTTP/1.1\r\nHost: localhost\r\n\r\n")
		require.Equal(t, 200, resp.StatusCode)

		for range bodies {
			frames <- "a frame" // the stream then blocks until its client reads
		}
		synctest.Wait()
		first := make([]byte, len("a frame"))
		_, err := io.ReadFull(bodies[0], first)
		require.NoError(t, err)
		require.Equal(t, "a frame", string(first))

		ended := make(chan error)
		go func() {
			_, err := io.ReadAll(bodies[0])
			ended <- err
		}()
		began := time.Now()
		require.NoError(t, srv.Shutdown(t.Context()))
		require.LessOrEqual(t, time.Since(began), endlessGrace, "clients that do not read delay the shutdown")
		require.NoError(t, <-ended)
		for range bodies {
			require.Less(t, (<-events.done).Total, time.Second)
		}
	})
}
