package edge

import (
	"bytes"
	"net/netip"
	"time"

	"catena/s3api/s3err"
)

// Thousands of slow uploads share a few hundred slots. Each loses its slot when another request needs one,
// and its client tries again at once. Others of the same network then had to wait for a slot behind
// hundreds of such uploads. So while slots are scarce, an upload takes one only after the start of its body
// has arrived. A small body needs a slot for milliseconds then, however slow its client is.

// maxArrival is how long the start of a body may take. A client of 1 KiB/s is fast enough.
const maxArrival = time.Minute

// areScarce reports whether a client network can take only an eighth of the slots in addition to those that
// it has.
func (s *slots) areScarce(from netip.Prefix) bool {
	q := s.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	left := q.share
	if n := q.networks[from]; n != nil {
		left -= n.held
	}
	return min(left, q.free) <= int64(s.total/8)
}

// awaitBody reads until the connection's buffer is full or has the whole body.
func (ex *exchange) awaitBody() error {
	c := ex.c
	if err := ex.sendContinue(); err != nil {
		return err
	}
	for last := time.Now().Add(maxArrival); !c.hasStartOfBody(); {
		// Each piece renews the connection's place. Otherwise silent connections, if they are opened again and
		// again, would evict all slow uploads.
		ex.srv.conns.allowEviction(c, func() { ex.cancel(nil) })
		if ex.ctx.Err() != nil {
			return ex.handleCancellation(disconnected())
		}
		stall := time.Now().Add(ex.srv.cfg.BodyTimeout)
		if stall.After(last) {
			stall = last
		}
		c.raw.SetReadDeadline(stall)
		if err := c.fill(); err != nil {
			return wireError(err)
		}
	}
	c.pace.reset() // this wait took no slot
	return nil
}

// hasStartOfBody reports whether the buffer is full or has the whole body of the current request.
func (c *conn) hasStartOfBody() bool {
	if c.buf == nil {
		return false
	}
	have := (*c.buf)[c.r:c.w]
	if c.head.Chunked {
		return len(have) == len(*c.buf) || hasLastChunk(have)
	}
	return int64(len(have)) >= min(c.head.ContentLength, int64(len(*c.buf)))
}

// hasLastChunk reports whether b is a whole chunked body, or one that is malformed and will be refused at once.
func hasLastChunk(b []byte) bool {
	if !bytes.HasSuffix(b, []byte("\r\n\r\n")) {
		return false
	}
	for len(b) > 0 {
		line, rest, _ := bytes.Cut(b, []byte("\r\n"))
		size, ok := chunkSize(line)
		if !ok || size == 0 {
			return true
		}
		b = rest[min(size+2, int64(len(rest))):]
	}
	return false
}

// sendContinue asks the client for the body if it waits for that.
func (ex *exchange) sendContinue() error {
	if !ex.h.Expect100 || ex.expectSent {
		return nil
	}
	ex.expectSent = true
	if _, err := ex.c.Write([]byte("HTTP/1.1 100 Continue\r\n\r\n")); err != nil {
		return s3err.New(s3err.IncompleteBody).Closing().WithCause(err)
	}
	return nil
}
