package edge

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"catena/s3api/audit"
	"catena/s3api/s3err"

	"github.com/stretchr/testify/require"
)

// brokenStream returns one frame. Then Next calls rest, and Close calls onClose unless it is nil.
type brokenStream struct {
	first         []byte
	rest, onClose func() error
}

func (s *brokenStream) Next() ([]byte, error) {
	if b := s.first; b != nil {
		s.first = nil
		return b, nil
	}
	return nil, s.rest()
}

func (s *brokenStream) Close() error {
	if s.onClose == nil {
		return nil
	}
	return s.onClose()
}

// witnesses collects what an operator can see of requests.
type witnesses struct {
	events     observer
	log, audit logBuffer
	auditLog   *audit.Log
}

// config returns a Config that reports to w once attach has been called.
func (w *witnesses) config(h Handler) Config {
	return Config{Handler: h, MaxRequests: 1, Observer: &w.events,
		Logger: slog.New(slog.NewJSONHandler(&w.log, &slog.HandlerOptions{Level: slog.LevelDebug}))}
}

// attach creates the channel and the audit log, which must belong to the bubble.
func (w *witnesses) attach(srv *Server) {
	w.events.done = make(chan Event, 100)
	w.auditLog = audit.NewLog(&w.audit, slog.New(slog.DiscardHandler))
	srv.cfg.Audit = w.auditLog
}

// lineAbout returns the first JSON line that contains text.
func lineAbout(t *testing.T, lines, text string) (fields map[string]any) {
	t.Helper()
	for line := range strings.Lines(lines) {
		if strings.Contains(line, text) {
			require.NoError(t, json.Unmarshal([]byte(line), &fields))
			return fields
		}
	}
	t.Fatalf("no line with %s in %s", text, lines)
	return nil
}

func orNil(s string) any {
	if s == "" {
		return nil
	}
	return s
}

func TestEveryAbortIsReportedWithItsReason(t *testing.T) {
	const size = 100 << 10
	type respond func(context.Context) *Response
	type act func(*testing.T, *wireClient, *pipes, *Server)
	streamOf := func(length int64, rest, onClose func() error) respond {
		return func(context.Context) *Response {
			return &Response{Length: length, Stream: &brokenStream{make([]byte, size), rest, onClose}}
		}
	}
	fails := func(err error) func() error { return func() error { return err } }
	panics := func() error { panic("bug") }
	document := func(context.Context) *Response { return &Response{Body: make([]byte, size)} }
	whole := streamOf(size, nil, nil)
	waits := func(ctx context.Context) *Response {
		return streamOf(2*size, func() error { <-ctx.Done(); return ctx.Err() }, nil)(ctx)
	}
	var reads, leaves, stalls, isDisplaced, isShutDown act
	reads = func(_ *testing.T, c *wireClient, _ *pipes, _ *Server) { io.Copy(io.Discard, c) }
	leaves = func(_ *testing.T, c *wireClient, _ *pipes, _ *Server) { c.r.ReadByte(); c.Close() }
	stalls = func(*testing.T, *wireClient, *pipes, *Server) {}
	isDisplaced = func(t *testing.T, _ *wireClient, p *pipes, _ *Server) {
		time.Sleep(slowAfter)
		serves(t, p.dial(t))
	}
	isShutDown = func(t *testing.T, _ *wireClient, _ *pipes, srv *Server) {
		synctest.Wait() // until the request is in progress
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.Error(t, srv.Shutdown(ctx))
	}
	readsUntilShutdown := func(t *testing.T, c *wireClient, p *pipes, srv *Server) {
		go reads(t, c, p, srv)
		isShutDown(t, c, p, srv)
	}
	for name, c := range map[string]struct {
		respond            respond
		act                act
		reason             Abort
		code, level, cause string
	}{
		"complete":          {whole, reads, "", "", "DEBUG", ""},
		"damaged":           {streamOf(2*size, fails(s3err.New(s3err.ObjectDamaged)), nil), reads, AbortServer, "ObjectDamaged", "ERROR", "after 102400 of 204800"},
		"unavailable":       {streamOf(2*size, fails(s3err.New(s3err.ServiceUnavailable)), nil), reads, AbortServer, "ServiceUnavailable", "WARN", "stream failed"},
		"busy backend":      {streamOf(2*size, fails(s3err.New(s3err.SlowDown)), nil), reads, AbortServer, "SlowDown", "WARN", "stream failed"},
		"unknown error":     {streamOf(2*size, fails(errors.New("bad checksum")), nil), reads, AbortServer, "InternalError", "ERROR", "bad checksum"},
		"too short":         {streamOf(2*size, fails(io.EOF), nil), reads, AbortServer, "InternalError", "ERROR", "EOF"},
		"too long":          {streamOf(size-1, nil, nil), reads, AbortServer, "InternalError", "ERROR", "more than"},
		"panic":             {streamOf(2*size, panics, nil), reads, AbortServer, "InternalError", "ERROR", "panic in a stream: bug"},
		"close fails":       {streamOf(size, nil, fails(errors.New("stuck"))), reads, AbortServer, "InternalError", "ERROR", "stuck"},
		"close panics":      {streamOf(size, nil, panics), reads, AbortServer, "InternalError", "ERROR", "panic in a stream: bug"},
		"leaves a stream":   {whole, leaves, AbortClient, "", "DEBUG", "closed"},
		"leaves a document": {document, leaves, AbortClient, "", "DEBUG", "closed"},
		"stalls":            {whole, stalls, AbortClient, "", "DEBUG", "timeout"},
		"loses its slot":    {whole, isDisplaced, AbortOverload, "", "DEBUG", "others needed"},
		"shutdown in write": {document, isShutDown, AbortShutdown, "", "DEBUG", "closed"},
		"shutdown in read":  {waits, readsUntilShutdown, AbortShutdown, "", "DEBUG", "canceled"},
	} {
		t.Run(name, func(t *testing.T) {
			var w witnesses
			inBubble(t, w.config(func(ctx context.Context, req *Request) (*Response, error) {
				if req.Key != "watched" {
					return NoContent(404), nil
				}
				return c.respond(ctx), nil
			}), func(t *testing.T, p *pipes, srv *Server) {
				w.attach(srv)
				client := p.dial(t)
				io.WriteString(client, signed("GET", host, "/bkt/watched", "", "Connection: close"))
				c.act(t, client, p, srv)
				ev := <-w.events.done
				if ev.Status == http.StatusNotFound { // the request that took the slot
					ev = <-w.events.done
				}
				synctest.Wait()
				require.NoError(t, w.auditLog.Flush(t.Context()))
				require.Equal(t, []any{200, "", c.reason, c.code}, []any{ev.Status, ev.Code, ev.Abort, ev.AbortCode})

				reason, code := orNil(string(c.reason)), orNil(c.code)
				entry := lineAbout(t, w.audit.String(), ev.RequestID)
				require.Equal(t, []any{200.0, nil, reason, code}, []any{entry["status"], entry["error"], entry["aborted"], entry["abort_error"]})
				line := lineAbout(t, w.log.String(), ev.RequestID)
				require.Equal(t, []any{c.level, reason, code}, []any{line["level"], line["aborted"], line["abort_code"]})
				cause, _ := line["write_err"].(string)
				require.Contains(t, cause, c.cause)
			})
		})
	}
}

func TestAbortsAreAllCountedAndLoggedOnceASecond(t *testing.T) {
	var w witnesses
	inBubble(t, w.config(func(context.Context, *Request) (*Response, error) {
		return &Response{Length: 2, Stream: &stream{frames: [][]byte{{0}}, err: io.EOF}}, nil
	}), func(t *testing.T, p *pipes, srv *Server) {
		w.attach(srv)
		for range 11 {
			io.WriteString(p.dial(t), signed("GET", host, "/bkt/k", ""))
			require.Equal(t, AbortServer, (<-w.events.done).Abort)
			time.Sleep(logInterval / 10)
		}
		require.Equal(t, 2, strings.Count(w.log.String(), `"level":"ERROR"`))
		require.Contains(t, w.log.String(), `"suppressed":9`)
	})
}

// A real socket reports other errors than a pipe.
func TestAClientThatClosesItsSocketIsNoFailure(t *testing.T) {
	events := &observer{done: make(chan Event, 1)}
	addr, _ := start(t, Config{Observer: events, Handler: func(context.Context, *Request) (*Response, error) {
		return &Response{Length: 1 << 40, Stream: ReaderStream(endless{}, 0)}, nil
	}})
	c := dial(t, addr)
	io.WriteString(c, signed("GET", addr, "/bkt/k", ""))
	_, err := c.r.ReadByte()
	require.NoError(t, err)
	require.NoError(t, c.Close())
	require.Equal(t, AbortClient, (<-events.done).Abort)
}

type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

// panickyPermit panics while the header of the response is built.
type panickyPermit struct{ Permit }

func TestAPanicBeforeTheStatusIsCountedAs500(t *testing.T) {
	events := &observer{done: make(chan Event, 1)}
	addr, _ := start(t, Config{Observer: events, Handler: only(NoContent(200), nil),
		Authorize: func(context.Context, *Request) (Permit, error) { return panickyPermit{}, nil }})
	resp, _ := dial(t, addr).do(t, "GET", signed("GET", addr, "/bkt/k", ""))
	ev := <-events.done
	require.Equal(t, []any{500, 500, "InternalError"}, []any{resp.StatusCode, ev.Status, ev.Code})
}
