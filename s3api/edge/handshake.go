package edge

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"
)

// maxHandshake bounds what a client may send before its TLS handshake is complete, and later without
// any data for the server. Clients send less than 4 KiB today, and up to 16 KiB with post-quantum
// keys and long session tickets. A TLS record has up to 16 KiB of data. crypto/tls alone buffers a
// ClientHello of 64 KiB, and later a message of 256 KiB. With this bound, an unfinished handshake
// message holds no more memory than an unfinished request head.
const maxHandshake = 20 << 10

var (
	errLongHandshake  = errors.New("edge: the TLS handshake is too long")
	errHandshakeQueue = errors.New("edge: the TLS handshake was given up while it waited for others")
)

// ServeTLS is Serve for clients that speak TLS.
func (s *Server) ServeTLS(ln net.Listener, config *tls.Config) error {
	return s.Serve(tls.NewListener(handshakeListener{ln, s}, config))
}

// handshakeListener bounds the handshakes of its connections.
type handshakeListener struct {
	net.Listener
	srv *Server
}

// Accept implements net.Listener.
func (l handshakeListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &handshakeConn{Conn: c, srv: l.srv, left: maxHandshake, turns: l.srv.handshakes, waiting: l.srv.ctx}, nil
}

// handshakeConn is the connection below TLS. Its last read may return more than left: that can
// be the end of the handshake and the beginning of a request.
//
// It returns input only when it is the client's turn to use a processor, also after the handshake: a client can ask for
// a new key with each 27 bytes, and needs a thousandth of the server's time for that.
type handshakeConn struct {
	net.Conn
	srv  *Server
	left int // until the handshake ends or conn.readRaw returns data

	// turns is the budget for handshakes, and later that for arrivals.
	turns   *budget
	waiting context.Context // ends when the connection is evicted during its handshake
	turn    *claim          // held while crypto/tls processes input
	batch   []byte          // nil unless conn.writeRaw collects records
}

// Read implements net.Conn.
func (c *handshakeConn) Read(p []byte) (int, error) {
	c.endTurn()
	if c.left <= 0 {
		return 0, errLongHandshake
	}
	n, err := c.Conn.Read(p)
	c.left -= n
	if n > 0 {
		if err := c.takeTurn(); err != nil {
			return 0, err
		}
	}
	return n, err
}

// Write implements net.Conn. Nobody has a turn while waiting for a client. If crypto/tls responds to a message, it may
// have more input to process.
func (c *handshakeConn) Write(p []byte) (int, error) {
	if c.batch != nil {
		return c.collect(p)
	}
	responds := c.turn != nil && c.turns == c.srv.arrivals
	c.endTurn()
	n, err := c.Conn.Write(p)
	if err == nil && responds {
		err = c.takeTurn()
	}
	return n, err
}

// newHandshakeBudget returns the budget for handshakes that use a processor. The clients of one
// network can use half of the processors.
func newHandshakeBudget() *budget {
	processors := int64(Processors())
	b := newBudget(processors, max(1, processors/2))
	b.inOrder = true
	return b
}

// takeTurn waits until the client may use a processor. It gives up after half of HeadTimeout, or if
// the client has disconnected.
func (c *handshakeConn) takeTurn() error {
	gone := func() bool { return peerClosed(c.Conn) }
	c.turn = c.turns.add(&claim{size: 1, gone: gone}, clientNetwork(addrOf(c.RemoteAddr())))
	if c.turn.isReady() {
		return nil
	}
	select {
	case <-c.turn.ready:
		if !gone() {
			return nil
		}
	case <-time.After(c.srv.cfg.HeadTimeout / 2):
	case <-c.waiting.Done():
		return errHandshakeQueue
	}
	c.srv.overload.note(HandshakeAbandoned, nil)
	return errHandshakeQueue
}

func (c *handshakeConn) endTurn() {
	if c.turn != nil {
		c.turn.release()
		c.turn = nil
	}
}

// handshake completes the TLS handshake of the connection, if there is one.
func (c *conn) handshake() error {
	t, ok := c.raw.(*tls.Conn)
	if !ok {
		return nil
	}
	below, ok := t.NetConn().(*handshakeConn)
	if !ok {
		return t.Handshake()
	}
	ctx, cancel := context.WithCancel(c.srv.ctx)
	defer cancel()
	c.srv.conns.allowEviction(c, cancel)
	below.waiting = ctx
	err := t.Handshake()
	below.endTurn()
	if err != nil {
		return err
	}
	below.turns, below.waiting, below.left = c.srv.arrivals, c.srv.ctx, maxHandshake
	c.belowTLS = below
	return nil
}

// readRaw reads from the client, without its pace.
func (c *conn) readRaw(p []byte) (int, error) {
	n, err := c.raw.Read(p)
	if c.belowTLS != nil {
		c.belowTLS.endTurn()
		if n > 0 {
			c.belowTLS.left = maxHandshake
		}
	}
	return n, err
}
