package transport

import (
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
)

// Serve accepts connections until the endpoint or the listener is closed. It returns nil after
// Close, and always closes the listener.
func (e *Endpoint) Serve(l net.Listener) error {
	defer l.Close()
	if _, isTCP := l.Addr().(*net.TCPAddr); isTCP && e.cfg.loopbackOnly() {
		if err := requireLoopback(l.Addr().String()); err != nil {
			return fmt.Errorf("transport: serve: %w", err)
		}
	}
	if !e.addListener(l) {
		return nil
	}
	defer e.goroutines.Done()
	err := e.acceptLoop(l)
	e.mu.Lock()
	defer e.mu.Unlock()
	if err != nil && !e.closed {
		return fmt.Errorf("transport: serve %v: %w", l.Addr(), err)
	}
	return nil
}

func (e *Endpoint) addListener(l net.Listener) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.closed {
		e.listeners = append(e.listeners, l)
		e.goroutines.Add(1)
	}
	return !e.closed
}

// acceptLoop retries after every error of an open listener, such as a lack of file descriptors.
func (e *Endpoint) acceptLoop(l net.Listener) error {
	var delay time.Duration
	for {
		raw, err := l.Accept()
		if err == nil {
			delay = 0
			e.admit(raw)
			continue
		}
		if errors.Is(err, net.ErrClosed) {
			return err
		}
		e.log.warn("accept failed", chain.NodeID{}, err)
		delay = retry.Backoff(delay, minBackoff, maxBackoff)
		if !retry.Pause(e.ctx, delay) {
			return nil
		}
	}
}

func (e *Endpoint) admit(raw net.Conn) {
	sock, err := e.sockets.add(raw)
	if err != nil {
		return
	}
	sock.restrict(e.cfg.MaxUnauthenticated, e.cfg.UnauthenticatedTimeout)
	e.goroutines.Go(func() {
		err := e.serveSocket(sock)
		if err == nil {
			return
		}
		sock.Close()
		// A port check connects and leaves without a byte.
		if e.ctx.Err() == nil && !errors.Is(err, io.EOF) {
			e.metrics.rejected.Inc()
			e.log.warn("connection rejected", chain.NodeID{}, err, "address", raw.RemoteAddr().String())
		}
	})
}

// serveSocket returns an error if it rejects the socket.
func (e *Endpoint) serveSocket(sock *socket) error {
	s, err := e.serverSession(sock)
	if err != nil {
		return err
	}
	if s.protocol == frameProtocol {
		return e.serveFrames(s)
	}
	f := e.services.stream(s.protocol)
	if f == nil {
		return fmt.Errorf("%w: unknown protocol %q", errProtocol, s.protocol)
	}
	if s.identifyErr == nil {
		sock.release()
		s.closeAtExpiry()
	}
	f(s.Conn)
	return nil
}

func (e *Endpoint) serveFrames(s *session) error {
	if s.identifyErr != nil {
		return s.identifyErr
	}
	h, err := e.receiveHello(s)
	if err != nil {
		// The refusal only improves the dialer's error, so it may be lost.
		_ = s.writeFrame(textFrame(kindRefusal, 0, err.Error()))
		return err
	}
	e.reached(h.from.Node, h.address)
	if err := s.writeFrame(e.newHello(h.from.Node, h.lane).frame()); err != nil {
		return err
	}
	if h.to.IsZero() {
		return s.socket.Close()
	}
	s.socket.release()
	c := e.newConn(h.from, h.lane, inbound)
	c.hello = h
	if err := e.takeOver(c); err != nil {
		c.cancel(err)
		return err
	}
	c.run(s)
	return nil
}

// takeOver makes c the inbound connection of its peer and lane. It waits until the previous one has
// ended, which keeps the lane's messages in order.
func (e *Endpoint) takeOver(c *conn) error {
	e.mu.Lock()
	slot := &e.peer(c.peer.Node).conns[inbound][c.lane]
	old := *slot
	if old != nil && old.hello.boot == c.hello.boot && old.hello.serial > c.hello.serial {
		e.mu.Unlock()
		return errReplaced // the network delayed this hello, and its sender has dialed again
	}
	*slot = c
	e.mu.Unlock()
	if old != nil {
		old.cancel(errReplaced)
		<-old.done
	}
	return nil
}
