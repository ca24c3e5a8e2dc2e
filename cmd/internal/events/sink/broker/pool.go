package broker

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/target"
)

// MaxBatch is the most messages in a call of Conn.Send.
const MaxBatch = 512

const (
	maxCalls = 8
	// maxCallTime bounds a call whose context has a later deadline, or none.
	maxCallTime = time.Minute
)

var errClosed = errors.New("the sink is closed")

// Conn is an authenticated connection to a broker. It has one caller at a time, whose context has a deadline.
type Conn interface {
	// Send returns a result for each message, as sink.Sink.Send does.
	Send(ctx context.Context, batch []sink.Message) []error
	// Check finds what would fail a Send, without sending a message. The connection is not used for a Send afterwards.
	Check(ctx context.Context) error
	// Close ends the connection's goroutines. Its sockets may have been reset.
	Close()
}

// Connect connects to a target. It must open all sockets with the dialer.
type Connect func(context.Context, target.Target, *Dialer) (Conn, error)

// pool is a sink that keeps the working connections to a broker for later batches. calls limits the batches in flight, and so the
// connections.
type pool struct {
	target  target.Target
	connect Connect
	calls   chan struct{}
	life    context.Context
	end     context.CancelFunc

	mu   sync.Mutex
	idle []*session
}

// NewSink returns a sink that opens connections as it needs them.
func NewSink(t target.Target, connect Connect) sink.Sink {
	life, end := context.WithCancel(context.Background())
	return &pool{target: t, connect: connect, calls: make(chan struct{}, maxCalls), life: life, end: end}
}

func (p *pool) Send(ctx context.Context, batch []sink.Message) []error {
	ctx, cancel := p.withDeadline(ctx)
	defer cancel()
	select {
	case p.calls <- struct{}{}:
		defer func() { <-p.calls }()
	case <-ctx.Done():
		return sink.FailAll(len(batch), context.Cause(ctx))
	}
	results := make([]error, 0, len(batch))
	for part := range slices.Chunk(batch, MaxBatch) {
		results = append(results, p.send(ctx, part)...)
	}
	return results
}

// Check uses a new connection, because an old one proves nothing about today's password or certificate.
func (p *pool) Check(ctx context.Context) error {
	ctx, cancel := p.withDeadline(ctx)
	defer cancel()
	s, err := p.open(ctx)
	if err != nil {
		return err
	}
	defer s.close()
	return s.check(ctx)
}

func (p *pool) Close() error {
	p.mu.Lock()
	p.end()
	idle := p.idle
	p.idle = nil
	p.mu.Unlock()

	var closing sync.WaitGroup
	for _, s := range idle {
		closing.Go(s.close)
	}
	closing.Wait()
	return nil
}

// withDeadline returns a context that has a deadline, and ends when the sink closes. Its cause explains its end.
func (p *pool) withDeadline(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	ctx, stopTimer := context.WithTimeout(ctx, maxCallTime)
	stopWatch := context.AfterFunc(p.life, func() { cancel(errClosed) })
	return ctx, func() {
		stopWatch()
		stopTimer()
		cancel(nil)
	}
}

func (p *pool) send(ctx context.Context, batch []sink.Message) []error {
	s := p.take()
	if s == nil {
		return p.sendOnNew(ctx, batch)
	}
	results := p.sendOn(ctx, s, batch)
	if ctx.Err() == nil {
		// The broker may have closed the connection while it was idle, which is no failure of the target.
		resend(batch, results, isFailure, func(failed []sink.Message) []error { return p.sendOnNew(ctx, failed) })
	}
	return results
}

func (p *pool) sendOnNew(ctx context.Context, batch []sink.Message) []error {
	s, err := p.open(ctx)
	if err != nil {
		return sink.FailAll(len(batch), err)
	}
	return p.sendOn(ctx, s, batch)
}

// sendOn keeps the session for the next batch only if nothing has failed.
func (p *pool) sendOn(ctx context.Context, s *session, batch []sink.Message) []error {
	results := s.send(ctx, batch)
	if ctx.Err() != nil || slices.ContainsFunc(results, isFailure) {
		s.abort()
	} else if !p.keep(s) {
		s.close()
	}
	return results
}

func (p *pool) open(ctx context.Context) (*session, error) {
	if p.life.Err() != nil {
		return nil, errClosed
	}
	return openSession(ctx, p.target, p.connect)
}

// take returns the idle session that was used last, or nil.
func (p *pool) take() *session {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := len(p.idle)
	if n == 0 {
		return nil
	}
	s := p.idle[n-1]
	p.idle = slices.Delete(p.idle, n-1, n)
	return s
}

// keep adds a session to the idle ones, and reports whether the sink is still open.
func (p *pool) keep(s *session) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.life.Err() != nil {
		return false
	}
	p.idle = append(p.idle, s)
	return true
}

func isFailure(err error) bool { return err != nil && !sink.IsRefused(err) }
