package edge

import (
	"errors"
	"net"
	"os"
	"time"

	"catena/chain/transport/retry"
)

// The kernel accepts a response of 100 KiB at once and keeps it until the client has received it.
// So a request does not end when its response has been written, but when its client has received
// almost all of it. Until then it holds its slot. This limits the memory that the kernel needs for
// clients that do not read, and such a client loses its slot to others like any slow one.

// maxUnread is the number of response bytes that a client may still have to receive when its request
// ends. Most responses are smaller, so they cause no wait.
const maxUnread = 16 << 10

// These are the first pauses between two checks of what a client has received. Later ones are up to
// maxPauses times as long. The client's next request ends a pause early.
const (
	readPause = 5 * time.Millisecond
	// lingerPause is for connections that only wait for their client to receive the last response.
	// Nobody waits for them, and thousands of them must not keep the processors busy.
	lingerPause = 100 * time.Millisecond
	maxPauses   = 20
)

// maxLingerInput is the number of bytes that are read after the last response. It is more than a client
// has on its way when it reads the response.
const maxLingerInput = 16 << 20

// maxLinger is enough for maxUnread at 2 KiB/s with a long stall.
const maxLinger = 30 * time.Second

var errUnread = errors.New("client did not read the response in time")

// awaitReader waits until the client has received all but limit bytes of what was sent to it. If
// that takes longer than timeout, or if the request loses its slot, the connection is broken. first is
// readPause or lingerPause.
func (c *conn) awaitReader(limit int, timeout, first time.Duration) {
	if c.broken || c.unchecked <= limit {
		return
	}
	unread := unreadBytes(c.raw, limit)
	defer func() { c.unchecked = unread }()
	if unread <= limit {
		return
	}
	giveUp := c.srv.clock() + timeout
	open := true
	for pause := first; unread > limit; pause = retry.Backoff(pause, first, maxPauses*first) {
		switch {
		case c.interruptedIn(waitWrite):
			c.fail(errInterrupted)
			return
		case c.srv.clock() > giveUp:
			c.fail(errUnread)
			return
		}
		c.pace.begin(waitWrite, c.srv.clock())
		open = c.pause(pause, open)
		before := unread
		unread = unreadBytes(c.raw, limit)
		c.pace.end(c.srv.clock())
		c.pace.transferred(before - unread)
	}
}

// pause waits for d, until the next request arrives, or until another goroutine closes the connection.
// It reads only if open is true, and returns whether more input can follow.
func (c *conn) pause(d time.Duration, open bool) bool {
	deadline := time.Now().Add(d)
	if !open || c.r < c.w {
		c.raw.SetWriteDeadline(deadline)
		awaitClose(c.raw)
		return open
	}
	c.releaseIfEmpty()
	c.raw.SetReadDeadline(deadline)
	_, err := c.readFirst()
	return err == nil || os.IsTimeout(err)
}

// reset closes the connection from any goroutine. The kernel discards what the client has not
// received. After a normal close it would keep that for minutes.
func (c *conn) reset() {
	if tcp, ok := socketOf(c.raw).(*net.TCPConn); ok && unreadBytes(c.raw, 0) > 0 {
		_ = tcp.SetLinger(0) // fails only if the connection is already closed
	}
	c.closeHard()
}
