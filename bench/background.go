package bench

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain/transport/retry"
)

// Real servers have connections that do little: pools of idle clients, and clients on bad links. A run can
// hold such background connections beside its workers. They are not measured, but their outcome is part
// of the report.
const (
	// slowObject is the size of the objects that slow connections upload, and slowPiece what they send at a
	// time. A slow connection has 4 KiB/s.
	slowObject   = 64 << 10
	slowPiece    = 1 << 10
	slowInterval = 250 * time.Millisecond
	// slowAllowance is added to the timeout of a slow upload. It is twice the time that sending the object takes.
	slowAllowance = 2 * slowObject / slowPiece * slowInterval
	// redial is the pause before a background connection is opened again.
	redial = 100 * time.Millisecond
)

// Background counts what happened to the background connections of an endpoint.
type Background struct {
	// IdleClosed is the number of idle connections that the server has closed.
	IdleClosed int64 `json:"idle_closed"`
	// SlowDone and SlowFailed are the numbers of slow uploads.
	SlowDone   int64 `json:"slow_done"`
	SlowFailed int64 `json:"slow_failed"`
}

// background holds the background connections of a target.
type background struct {
	target                           Target
	timeout                          time.Duration
	slow                             Store
	idleClosed, slowDone, slowFailed atomic.Int64
	wg                               sync.WaitGroup
	stop                             context.CancelFunc
}

// withBackground runs do while all targets have their background connections.
func (r *runner) withBackground(ctx context.Context, rep *Report, do func() error) error {
	if r.cfg.Settings.IdleConnections+r.cfg.Settings.SlowConnections == 0 {
		return do()
	}
	for i, s := range r.sides {
		b, err := r.startBackground(ctx, s)
		defer func() { rep.Targets[i].Background = b.end() }()
		if err != nil {
			return err
		}
	}
	return do()
}

// startBackground opens the connections. It returns once all idle ones have got a response.
func (r *runner) startBackground(ctx context.Context, s *side) (*background, error) {
	set := r.cfg.Settings
	ctx, stop := context.WithCancel(ctx)
	b := &background{target: s.target, timeout: set.Timeout, stop: stop}
	open := make(chan error, set.IdleConnections)
	for range set.IdleConnections {
		b.wg.Go(func() { b.idle(ctx, open) })
	}
	if set.SlowConnections > 0 {
		slow := set
		slow.Concurrency, slow.Timeout = set.SlowConnections, set.Timeout+slowAllowance
		var err error
		if b.slow, err = newS3Store(s.target, slow, dialSlowly); err != nil {
			return b, err
		}
	}
	for i := range set.SlowConnections {
		o := Object{Key: fmt.Sprintf("%sslow/%d", s.prefix, i), Seed: mix(uint64(i))}
		o.Size = slowObject * int64(i+1) / int64(set.SlowConnections) // so that they do not all end at once
		b.wg.Go(func() { b.upload(ctx, o) })
	}
	for range set.IdleConnections {
		if err := <-open; err != nil {
			return b, fmt.Errorf("endpoint %s: idle connection: %w", s.target.Name, err)
		}
	}
	return b, nil
}

// end closes all connections and returns what happened to them.
func (b *background) end() *Background {
	b.stop()
	b.wg.Wait()
	return &Background{IdleClosed: b.idleClosed.Load(), SlowDone: b.slowDone.Load(), SlowFailed: b.slowFailed.Load()}
}

// idle keeps a connection open that has sent one request. It sends the result of the first one to open.
func (b *background) idle(ctx context.Context, open chan<- error) {
	for first := true; ctx.Err() == nil; first = false {
		conn, err := b.connect(ctx)
		if first {
			open <- err
		}
		if err != nil {
			retry.Pause(ctx, redial)
			continue
		}
		stop := context.AfterFunc(ctx, func() { conn.Close() })
		_, _ = io.Copy(io.Discard, conn) // until one side closes the connection
		if stop() {
			conn.Close()
			b.idleClosed.Add(1)
		}
	}
}

// connect opens a connection and waits for the response to an anonymous request.
func (b *background) connect(ctx context.Context) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()
	conn, err := dial(ctx, "tcp", b.target.Endpoint)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if b.target.TLS {
		cfg := b.target.tlsConfig()
		cfg.ServerName, _, _ = net.SplitHostPort(b.target.Endpoint)
		conn = tls.Client(conn, cfg)
	}
	if _, err = fmt.Fprintf(conn, "HEAD / HTTP/1.1\r\nHost: %s\r\n\r\n", b.target.Endpoint); err == nil {
		_, err = conn.Read(make([]byte, 1))
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// upload writes an object over and over, after the first time with slowObject bytes.
func (b *background) upload(ctx context.Context, o Object) {
	for ; ctx.Err() == nil; o.Size = slowObject {
		switch err := b.slow.Put(ctx, o); {
		case err == nil:
			b.slowDone.Add(1)
		case ctx.Err() == nil:
			b.slowFailed.Add(1)
			retry.Pause(ctx, redial)
		}
	}
}

// dialSlowly opens a connection that sends slowly.
func dialSlowly(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return slowConn{c}, nil
}

type slowConn struct{ net.Conn }

func (c slowConn) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		var k int
		k, err = c.Conn.Write(b[n:min(n+slowPiece, len(b))])
		n += k
		time.Sleep(slowInterval)
	}
	return n, err
}
