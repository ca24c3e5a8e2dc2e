package edge

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestIdleRequestsLeaveTheSlotsAndEndAtShutdown(t *testing.T) {
	var idle atomic.Int64
	events := &observer{done: make(chan Event, 32)}
	cfg := Config{
		MaxRequests: 4, Observer: events,
		Authorize: func(context.Context, *Request) (Permit, error) { return nil, nil },
		Handler: func(ctx context.Context, req *Request) (*Response, error) {
			if req.Params.Get("Action") != "Wait" {
				return &Response{}, nil
			}
			return &Response{}, req.Idle(ctx, func(ctx context.Context) {
				idle.Add(1)
				<-ctx.Done()
			})
		},
	}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		var waiting []*wireClient
		for range 20 {
			c := p.dial(t)
			waiting = append(waiting, c)
			io.WriteString(c, callOf("Action=Wait"))
			synctest.Wait()
		}
		require.EqualValues(t, len(waiting), idle.Load())
		time.Sleep(10 * time.Second)

		began := time.Now()
		resp, _ := p.dial(t).do(t, "POST", callOf("Action=Other"))
		require.Equal(t, 200, resp.StatusCode)
		go srv.Shutdown(t.Context())
		statuses := make(chan int, len(waiting))
		for _, c := range waiting {
			go func() {
				resp, _ := c.read(t, "POST")
				statuses <- resp.StatusCode
				c.Close()
			}()
		}
		for range waiting {
			require.Equal(t, 200, <-statuses)
			require.Less(t, (<-events.done).Total, time.Second)
		}
		require.Less(t, time.Since(began), time.Second)
	})
}

func TestConcurrentShutdownsAllReturn(t *testing.T) {
	release := make(chan chan struct{}, 1)
	cfg := Config{
		Authorize: func(context.Context, *Request) (Permit, error) { return nil, nil },
		Handler: func(context.Context, *Request) (*Response, error) {
			released := make(chan struct{})
			release <- released
			<-released
			return &Response{}, nil
		},
	}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		c := p.dial(t)
		io.WriteString(c, callOf("Action=Wait"))
		released := <-release
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		results := make(chan error, 3)
		for range cap(results) {
			go func() { results <- srv.Shutdown(ctx) }()
		}
		synctest.Wait()
		close(released)
		c.read(t, "POST")
		c.Close()
		for range cap(results) {
			require.NoError(t, <-results)
		}
	})
}
