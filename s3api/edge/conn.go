package edge

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime/debug"
	"sync/atomic"
	"time"

	"catena/s3api/edge/head"
	"catena/s3api/guess"
	"catena/s3api/s3err"
	"catena/s3api/stage"
)

// Responses are written in pieces, each with its own deadline. A client that receives 60 KiB/s needs
// about a second for the smallest piece. It must be less than slowAfter, or the client would count as
// slow. Fast clients get larger pieces, which cost less.
const (
	minPiece  = 64 << 10
	maxPiece  = 256 << 10
	fastWrite = 100 * time.Millisecond
)

// conn is the net.Conn between a client and fasthttp. It reads and checks every head itself.
// fasthttp only reads a constant head for each request that conn has parsed. The body is read
// through wire.
//
// Everything except raw, active, entry, evicted, pace and interrupted belongs to the connection's goroutine.
type conn struct {
	raw    net.Conn // TCP, or TLS over it
	srv    *Server
	isTLS  bool
	remote net.Addr
	sites  *Websites // nil for S3

	// first receives the first bytes of a request, so that an idle connection needs no buffer. Most
	// heads fit, which saves a second system call.
	first [1024]byte
	// buf holds the unread input, buf[r:w]. It is nil if there is none.
	buf  *[]byte
	r, w int

	handshaken bool
	belowTLS   *handshakeConn // nil without TLS
	requests   int
	pipelined  int         // requests in a row that had arrived before the previous response
	active     atomic.Bool // set from the first byte of a request until the connection is idle again
	closed     bool
	// authenticated is set once a request had a valid signature.
	authenticated bool
	// proven is the client and key of the last request with a short secret, if its signature was valid.
	proven guess.Source

	synthetic string     // the part of the constant head that fasthttp has not read yet
	head      *head.Head // of the current request; not nil while a request is running
	headErr   error      // why the head was refused
	wire      *wire      // the body of the current request; nil before the first one
	exchange  *exchange  // the current request until its response is written

	closeAfterReply bool // the connection is closed after the current response
	broken          bool // a write failed, so the client is gone

	piece     int // size of the next piece; see minPiece
	unchecked int // at most so many bytes that were sent are not received yet

	entry connEntry
	// evicted is closed when the connection is evicted.
	evicted    chan struct{}
	pace       pace
	disconnect disconnectWatch
	// interrupted is the waitKind in which the current request lost its slot.
	interrupted atomic.Int32
}

// The constant heads for fasthttp. It only uses them to decide whether the response has a body,
// and its HTTP version. conn decides whether to close the connection.
const (
	synthGet    = "GET / HTTP/1.1\r\nHost: a\r\n\r\n"
	synthHead   = "HEAD / HTTP/1.1\r\nHost: a\r\n\r\n"
	synthGet10  = "GET / HTTP/1.0\r\nHost: a\r\nConnection: keep-alive\r\n\r\n"
	synthHead10 = "HEAD / HTTP/1.0\r\nHost: a\r\nConnection: keep-alive\r\n\r\n"
)

func syntheticHead(h *head.Head) string {
	switch {
	case h.HTTP10 && h.Method == "HEAD":
		return synthHead10
	case h.HTTP10:
		return synthGet10
	case h.Method == "HEAD":
		return synthHead
	}
	return synthGet
}

// Read is called by fasthttp for the next request. The previous response has been flushed by
// then, because fasthttp never has a second request in its buffer.
func (c *conn) Read(p []byte) (int, error) {
	if c.synthetic == "" {
		if err := c.next(); err != nil {
			return 0, err
		}
	}
	n := copy(p, c.synthetic)
	c.synthetic = c.synthetic[n:]
	return n, nil
}

// next ends the previous request and reads the next head. Its only error is io.EOF, on which
// fasthttp closes the connection silently.
func (c *conn) next() error {
	c.awaitReader(maxUnread, c.writeTimeout(), readPause)
	c.endExchange()
	c.interrupted.Store(int32(waitNone))
	if c.closeAfterReply || (c.wire != nil && !c.wire.drain(c.srv.cfg.MaxDrain)) {
		return io.EOF
	}
	c.wire = nil
	c.releaseIfEmpty()
	if err := c.readHead(); err != nil {
		return io.EOF
	}
	c.requests++
	c.active.Store(true)
	c.synthetic = syntheticHead(c.head)
	return nil
}

// noHead stands for a head that could not be read. Nothing modifies it.
var noHead = &head.Head{ContentLength: head.UnknownLength}

// readHead sets head and headErr. It returns an error if there is no request to respond to,
// because the client closed the connection or sent nothing in time.
func (c *conn) readHead() (err error) {
	c.head, c.headErr = noHead, nil
	defer func() {
		if v := recover(); v != nil {
			c.srv.cfg.Logger.Error("panic while reading a request head", "panic", fmt.Sprint(v), "stack", string(debug.Stack()))
			c.headErr, err = s3err.New(s3err.InternalError).Closing(), nil
		}
	}()
	c.pipelined++
	if c.w == c.r {
		c.pipelined = 0
		if err := c.waitFirst(); err != nil {
			return err
		}
	}
	for scanned := 0; ; {
		unread := (*c.buf)[c.r:c.w]
		n, err := head.FindEnd(unread, scanned, c.srv.cfg.Head)
		if err != nil {
			c.headErr = err
			return nil
		}
		if n > 0 {
			c.head, c.headErr = head.Parse(unread[:n], c.srv.cfg.Head)
			c.r += n
			return nil
		}
		if scanned == 0 { // set lazily: most heads arrive in one read
			c.raw.SetReadDeadline(time.Now().Add(c.srv.cfg.HeadTimeout))
		}
		scanned = len(unread)
		if err := c.fill(); err != nil {
			c.headErr = headReadError(err)
			return nil
		}
	}
}

func headReadError(err error) error {
	if os.IsTimeout(err) {
		return s3err.New(s3err.RequestTimeout).Closing()
	}
	return s3err.NewMessage(s3err.BadRequest, "The request head is incomplete.").Closing().WithCause(err)
}

// waitFirst waits for the first bytes of a request. It holds no buffer while it waits.
func (c *conn) waitFirst() error {
	c.active.Store(false)
	if c.srv.stopping.Load() {
		return io.EOF
	}
	wait := c.srv.cfg.IdleTimeout
	if c.requests == 0 {
		wait = c.srv.cfg.HeadTimeout
	}
	deadline := time.Now().Add(wait)
	if !c.handshaken {
		c.handshaken = true
		c.raw.SetDeadline(deadline)
		if err := c.handshake(); err != nil {
			return err
		}
	}
	c.raw.SetReadDeadline(deadline)
	if n, err := c.readFirst(); n == 0 {
		return err
	}
	c.active.Store(true)
	return nil
}

// readFirst reads the first bytes of a request. It needs a buffer only once they have arrived.
func (c *conn) readFirst() (int, error) {
	n, err := c.readRaw(c.first[:])
	if n > 0 {
		c.acquire()
		c.w = copy(*c.buf, c.first[:n])
	}
	return n, err
}

func (c *conn) acquire() {
	if c.buf == nil {
		c.buf = c.srv.buffers.Get().(*[]byte)
		c.r, c.w = 0, 0
	}
}

func (c *conn) releaseIfEmpty() {
	if c.buf != nil && c.r == c.w {
		c.srv.buffers.Put(c.buf)
		c.buf = nil
		c.r, c.w = 0, 0
	}
}

// fill reads more input into buf, which is larger than any head. The caller must have set a
// deadline.
func (c *conn) fill() error {
	c.acquire()
	if c.r > 0 {
		c.w = copy(*c.buf, (*c.buf)[c.r:c.w])
		c.r = 0
	}
	if c.w == len(*c.buf) {
		return io.ErrShortBuffer
	}
	n, err := c.receive((*c.buf)[c.w:])
	c.w += n
	if n > 0 {
		return nil
	}
	return err
}

// receive reads from the client. The caller must have set a deadline.
func (c *conn) receive(p []byte) (int, error) {
	// interrupt stores interrupted before it sets the deadline. The caller set the deadline before
	// this check. So either the check or the deadline ends the wait.
	if c.interruptedIn(waitRead) {
		return 0, errInterrupted
	}
	began := c.srv.clock()
	c.pace.begin(waitRead, began)
	n, err := c.readRaw(p)
	c.endWait(stage.Body, began)
	return n, err
}

// endWait records the end of a wait for the client.
func (c *conn) endWait(s stage.Stage, began time.Duration) {
	now := c.srv.clock()
	c.pace.end(now)
	if c.exchange != nil { // nil while a head is read
		c.exchange.stages[s] += now - began
		c.exchange.clientWait.Add(int64(now - began))
	}
}

// Causes of requests that lose their slots.
var (
	errInterrupted = errors.New("ended during a wait for the client, because others needed its slot or space")
	errQueued      = errors.New("request was queued while others waited for a slot")
)

// interrupt ends the current request if it is waiting, and reports whether it was. cancel is the
// request's. cause becomes its response. If it is nil, the response depends on the wait.
func (c *conn) interrupt(cancel context.CancelCauseFunc, cause *s3err.Error) bool {
	w := waitKind(c.pace.wait.Load())
	if w == waitNone || w == waitTurn && cause == nil {
		return false
	}
	if w == waitQueue && cause == nil {
		cause = slowDown().WithCause(errQueued)
	}
	c.interrupted.Store(int32(w))
	if cause != nil {
		cancel(cause)
	}
	switch past := time.Unix(1, 0); w {
	case waitRead:
		c.raw.SetWriteDeadline(time.Now().Add(c.srv.cfg.LingerTimeout)) // TLS may write during a read, to update its keys
		c.raw.SetReadDeadline(past)
	case waitWrite:
		c.raw.SetWriteDeadline(past)
	}
	return true
}

// interruptedIn reports whether the current request lost its slot in this kind of wait.
func (c *conn) interruptedIn(w waitKind) bool { return waitKind(c.interrupted.Load()) == w }

// Write sends response bytes, with a deadline for each piece.
func (c *conn) Write(p []byte) (n int, err error) {
	if c.exchange != nil {
		c.exchange.firstWrite()
	}
	for len(p) > 0 && err == nil {
		var m int
		m, err = c.send(p[:min(len(p), max(c.piece, minPiece))])
		n += m
		p = p[m:]
	}
	if err != nil {
		c.fail(err)
	}
	return n, err
}

// fail records that the client cannot get the rest of its response.
func (c *conn) fail(err error) {
	c.closeAfterReply, c.broken = true, true
	if c.exchange != nil {
		c.exchange.writeFailed(err)
	}
}

// writeTimeout returns the time in which the client must receive a piece.
func (c *conn) writeTimeout() time.Duration {
	if c.interruptedIn(waitRead) || c.interruptedIn(waitQueue) || c.interruptedIn(waitTurn) {
		return c.srv.cfg.LingerTimeout // the request has lost its slot
	}
	return c.srv.cfg.WriteTimeout
}

// send writes a piece.
func (c *conn) send(piece []byte) (int, error) {
	c.raw.SetWriteDeadline(time.Now().Add(c.writeTimeout()))
	if c.interruptedIn(waitWrite) { // as in receive
		return 0, errInterrupted
	}
	began := c.srv.clock()
	c.pace.begin(waitWrite, began)
	n, err := c.writeRaw(piece)
	c.endWait(stage.Send, began)
	c.pace.transferred(n)
	c.unchecked += n
	if c.srv.clock()-began < fastWrite {
		c.piece = min(2*len(piece), maxPiece)
	} else {
		c.piece = minPiece
	}
	if err != nil && c.interruptedIn(waitWrite) {
		err = errInterrupted
	}
	return n, err
}

func (c *conn) endExchange() {
	if ex := c.exchange; ex != nil {
		c.exchange = nil
		ex.end()
	}
}

// Close closes the connection. Only the connection's own goroutine calls it. fasthttp's Shutdown,
// which would close connections from another goroutine, is not used.
func (c *conn) Close() error {
	if c.closed {
		return nil
	}
	c.closed = true
	c.disconnect.close()
	c.awaitReader(maxUnread, c.writeTimeout(), readPause)
	c.endExchange()
	c.lingeringClose()
	if c.broken {
		c.reset()
	}
	err := c.raw.Close()
	if c.buf != nil {
		c.srv.buffers.Put(c.buf)
		c.buf = nil
	}
	c.srv.forget(c)
	return err
}

// mayHaveInput reports whether the client may still be sending after our response.
func (c *conn) mayHaveInput() bool {
	if c.requests == 0 || c.broken {
		return false
	}
	return c.headErr != nil || c.r < c.w || (c.wire != nil && !c.wire.ended)
}

// lingeringClose closes our side. It then waits until the client has received everything, because the
// kernel would keep the rest for minutes if the client does not read it. It also reads for a short
// time if the client may still be sending. Closing with unread input would send a reset, and the client
// could lose the response.
func (c *conn) lingeringClose() {
	input := c.mayHaveInput()
	if c.broken || (!input && unreadBytes(c.raw, 0) == 0) {
		return
	}
	half, ok := c.raw.(interface{ CloseWrite() error })
	input = ok && half.CloseWrite() == nil && input
	c.r = c.w // it is not needed any more
	if evicted := c.srv.conns.linger(c); evicted != nil {
		c.srv.closeEvicted(evicted)
	}
	c.awaitReader(0, min(c.writeTimeout(), maxLinger), lingerPause)
	if !input || c.broken {
		return
	}
	c.raw.SetReadDeadline(time.Now().Add(c.srv.cfg.LingerTimeout))
	c.acquire()
	for rest := maxLingerInput; rest > 0; {
		n, err := c.readRaw(*c.buf)
		if err != nil {
			return
		}
		rest -= n
		c.readSurplus(n)
	}
}

// closeHard closes the connection from another goroutine. It closes the TCP connection below TLS,
// because the Close of a tls.Conn can block on a client that does not read.
func (c *conn) closeHard() {
	socketOf(c.raw).Close()
}

func (c *conn) LocalAddr() net.Addr                { return c.raw.LocalAddr() }
func (c *conn) RemoteAddr() net.Addr               { return c.remote }
func (c *conn) SetDeadline(t time.Time) error      { return c.raw.SetDeadline(t) }
func (c *conn) SetReadDeadline(t time.Time) error  { return c.raw.SetReadDeadline(t) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.raw.SetWriteDeadline(t) }
