package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"catena/chain"
)

var (
	errNoService = errors.New("no such service")
	errRole      = errors.New("role not permitted")
	errExcluded  = errors.New("the calling node was removed from the cluster")
	errBusy      = errors.New("too many calls")
)

// service has a receiver or a handler, and the roles that may use it.
type service struct {
	from    chain.Roles
	receive func(Peer, Message)
	handle  func(context.Context, Peer, Message) (Message, error)
}

// serviceKey separates messages from calls, so that a name can be used for both.
type serviceKey struct {
	name string
	kind kind
}

// services holds what the user has registered.
type services struct {
	byKey   sync.Map // serviceKey to service
	streams sync.Map // protocol to func(net.Conn)
	// excluded is nil until the first call of Exclude.
	excluded atomic.Pointer[exclusion]
}

// exclusion holds the arguments of Exclude.
type exclusion struct {
	nodes  []chain.NodeID
	except string
}

// Exclude rejects messages and calls from the given nodes, except for one service. It replaces the previous list
// and retains the slice.
func (e *Endpoint) Exclude(nodes []chain.NodeID, except string) {
	e.services.excluded.Store(&exclusion{nodes, except})
}

// Receive sets the function that gets a service's one-way messages from peers with one of the given
// roles. It gets the messages of each peer and lane in order. It must not block, because it runs in
// the connection's reader.
func (e *Endpoint) Receive(name string, from chain.Roles, f func(Peer, Message)) {
	e.services.byKey.Store(serviceKey{name, kindMessage}, service{from: from, receive: f})
}

// Handle sets the function that answers a service's calls from peers with one of the given roles.
// Each call runs in its own goroutine. Its context ends when the caller gives up or the connection
// ends. The reply is written after f has returned, so its bytes must not be reused before [Message.OnWritten] is called.
func (e *Endpoint) Handle(name string, from chain.Roles, f func(context.Context, Peer, Message) (Message, error)) {
	e.services.byKey.Store(serviceKey{name, kindCall}, service{from: from, handle: f})
}

// HandleStream sets the function that serves another protocol on the endpoint's port. The protocol
// is the ALPN name. Streams are open to clients without a certificate, within the limits for
// unauthenticated connections, so f must authenticate the client itself.
//
// The function runs in its own goroutine. It owns the connection, may keep it after returning, and
// must close it. The connection is a *tls.Conn unless the endpoint is insecure.
func (e *Endpoint) HandleStream(protocol string, f func(net.Conn)) {
	e.services.streams.Store(protocol, f)
}

func (s *services) stream(protocol string) func(net.Conn) {
	v, _ := s.streams.Load(protocol)
	f, _ := v.(func(net.Conn))
	return f
}

func (s *services) protocols() []string {
	names := []string{frameProtocol}
	for name := range s.streams.Range {
		names = append(names, name.(string))
	}
	return names
}

// find returns the service of a request, if the peer may use it.
func (s *services) find(f *frame, peer Peer) (service, error) {
	if x := s.excluded.Load(); x != nil && slices.Contains(x.nodes, peer.Node) && f.service != x.except {
		return service{}, errExcluded
	}
	v, ok := s.byKey.Load(serviceKey{f.service, f.kind})
	if !ok {
		return service{}, errNoService
	}
	found := v.(service)
	if !peer.Roles.HasAny(found.from) {
		return service{}, fmt.Errorf("%w: peer is %v, want one of %v", errRole, peer.Roles, found.from)
	}
	return found, nil
}

// readRequest reads the rest of a message, call or cancellation, and acts on it. It never waits for
// a handler or for the writer, because they may be waiting for the next frame.
func (c *conn) readRequest(r *frameReader, f *frame) error {
	if err := r.finish(f, nil); err != nil {
		return err
	}
	c.proven.Store(true)
	if f.kind == kindCancel {
		c.cancelHandler(f.id)
		return nil
	}
	s, err := c.e.services.find(f, c.peer)
	switch {
	case err != nil:
	case f.kind == kindMessage:
		s.receive(c.peer, f.Message)
	default:
		err = c.startHandler(s, *f)
	}
	if err != nil && !errors.Is(err, errProtocol) {
		c.refuse(f, err)
		return nil
	}
	return err
}

func (c *conn) refuse(f *frame, err error) {
	c.e.metrics.drop(c.lane, dropRefused)
	// A service is missing during every start, and a busy peer is visible in the metrics.
	if errors.Is(err, errRole) {
		c.e.log.warn("request refused", c.peer.Node, err, "service", f.service)
	}
	if f.kind == kindCall {
		c.sendUrgent(textFrame(kindRefusal, f.id, err.Error()))
	}
}

func (c *conn) startHandler(s service, f frame) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.handlers[f.id] != nil {
		return fmt.Errorf("%w: call %d is already running", errProtocol, f.id)
	}
	if len(c.handlers) >= c.e.cfg.MaxHandlers || c.handlerBytes >= c.e.cfg.HandlerBytes {
		return errBusy
	}
	ctx, cancel := context.WithCancel(c.ctx)
	c.handlers[f.id] = cancel
	c.handlerBytes += f.size()
	c.e.goroutines.Add(1)
	c.e.handlers.Run(func() {
		defer c.e.goroutines.Done()
		defer cancel()
		reply, err := s.handle(ctx, c.peer, f.Message)
		// An error of put means that nobody waits for the answer.
		_ = c.put(ctx, &outgoing{frame: answerFrame(f.id, reply, err)})
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.handlers, f.id)
		c.handlerBytes -= f.size()
	})
	return nil
}

func answerFrame(id uint64, reply Message, err error) frame {
	if err == nil {
		err = reply.validate()
	}
	if err != nil {
		return textFrame(kindError, id, err.Error())
	}
	return frame{kind: kindReply, id: id, Message: reply}
}

func (c *conn) cancelHandler(id uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if cancel := c.handlers[id]; cancel != nil {
		cancel()
	}
}
