package transport

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"

	"catena/chain"
	"catena/chain/transport/workers"
)

// Endpoint is a node's access to the network. Its methods are safe for concurrent use.
//
// No lock of this package is held during I/O or while a handler or callback runs.
type Endpoint struct {
	cfg        Config
	log        *limitedLog
	metrics    *metrics
	services   services
	sockets    socketSet
	handshakes *handshakeTurns
	boot       uint64
	serial     atomic.Uint64 // of the last hello

	ctx        context.Context // ends with Close
	cancel     context.CancelCauseFunc
	goroutines sync.WaitGroup
	closeOnce  sync.Once
	// handlers runs the handlers of calls. goroutines counts those that run.
	handlers *workers.Pool

	mu        sync.Mutex
	closed    bool // once it is set, only running goroutines of the endpoint start others
	listeners []net.Listener
	peers     map[chain.NodeID]*peerState
	onRefused []func(chain.NodeID)
}

// New returns an endpoint. It can send at once, and receives once Serve runs.
func New(cfg Config) (*Endpoint, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()
	m, err := newMetrics(cfg.Registerer)
	if err != nil {
		return nil, fmt.Errorf("transport: register metrics: %w", err)
	}
	e := &Endpoint{
		cfg:        cfg,
		log:        &limitedLog{logger: cfg.Logger},
		metrics:    m,
		sockets:    socketSet{all: map[*socket]struct{}{}},
		handshakes: newHandshakeTurns(),
		boot:       rand.Uint64(),
		peers:      map[chain.NodeID]*peerState{},
	}
	e.ctx, e.cancel = context.WithCancelCause(context.Background())
	e.handlers = workers.New(e.ctx.Done())
	e.Learn(cfg.Self.Node, cfg.Address)
	return e, nil
}

// Self returns the endpoint's own identity.
func (e *Endpoint) Self() Peer { return e.cfg.Self }

// Close closes all listeners, connections and streams, and fails the pending calls. It waits for
// all goroutines of the endpoint, so a handler or callback must not call it.
func (e *Endpoint) Close() error {
	e.closeOnce.Do(func() {
		e.mu.Lock()
		e.closed = true
		listeners := e.listeners
		e.mu.Unlock()
		// The listeners close first, so that the peers' immediate redials are refused.
		for _, l := range listeners {
			l.Close()
		}
		e.cancel(errClosed)
		e.sockets.close()
		e.goroutines.Wait()
		e.metrics.unregister()
	})
	return nil
}

// Send queues a one-way message and reports whether it did. It never blocks: it drops the message
// if the request is invalid, the queue is full or the peer is unreachable. A queued message is lost
// if its connection fails.
func (e *Endpoint) Send(r Request) bool {
	if err := r.validate(); err != nil {
		e.log.warn("invalid message dropped", r.To, err, "service", r.Service)
		return false
	}
	c, err := e.connTo(r.To, r.Lane)
	if err != nil {
		e.metrics.drop(r.Lane, dropUnreachable)
		return false
	}
	return c.offer(frame{kind: kindMessage, service: r.Service, Message: r.Message})
}

// Call sends a request at most once and returns the reply. If the queue is full, it waits for room.
//
// An error that matches ErrNotSent proves that the request had no effect. A *RemoteError is the
// handler's error. After any other error the outcome is unknown.
//
// The caller may reuse Head and Payload once Call has returned, with one exception: if ctx has ended
// and the outcome is unknown, the transport may still be reading them.
func (e *Endpoint) Call(ctx context.Context, r Request) (Message, error) {
	reply, err := e.call(ctx, &r)
	if err != nil {
		return Message{}, fmt.Errorf("transport: call %s on node %v: %w", r.Service, r.To, err)
	}
	return reply, nil
}

func (e *Endpoint) call(ctx context.Context, r *Request) (Message, error) {
	if err := r.validate(); err != nil {
		return Message{}, notSent(err)
	}
	c, err := e.connTo(r.To, r.Lane)
	if err != nil {
		return Message{}, notSent(err)
	}
	return c.call(ctx, r)
}
