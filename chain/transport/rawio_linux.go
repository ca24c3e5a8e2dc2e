//go:build !race

package transport

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// maxTransfer is the most bytes in one system call. It fits a batch with the overhead of TLS.
const maxTransfer = batchSize + bufferSize

// rawConn is a TCP connection whose system calls bypass Go's scheduler.
//
// An ordinary system call wakes the runtime's monitor thread, which then polls every 20 µs and hands the caller's processor
// to another thread. That costs more than a small message does. It is not needed here: the socket never blocks, and
// maxTransfer limits the work of one call. Waiting, deadlines and Close still go through the runtime's poller.
//
// The monitor also preempts goroutines. After an idle period, it sleeps until the process's next timer or ordinary system call,
// so a request from a peer may run unpreempted for up to 250 ms. For that reason, the sockets of S3 clients do not use rawConn.
type rawConn struct {
	net.Conn
	raw     syscall.RawConn
	in, out transfer
}

// withRawIO returns a rawConn for a TCP connection, and any other connection unchanged.
func withRawIO(c net.Conn) net.Conn {
	if tcp, ok := c.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			r := &rawConn{Conn: c, raw: raw}
			r.in.step, r.out.step = r.in.read, r.out.write
			return r
		}
	}
	return c
}

// Read implements net.Conn.
func (c *rawConn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	t := c.in.begin(p)
	defer t.end()
	if err := c.raw.Read(t.step); err != nil {
		return 0, err
	}
	if t.done == 0 && t.errno == 0 {
		return 0, io.EOF
	}
	return t.done, c.opError("read", t.errno)
}

// Write implements net.Conn.
func (c *rawConn) Write(p []byte) (int, error) {
	t := c.out.begin(p)
	defer t.end()
	if err := c.raw.Write(t.step); err != nil {
		return t.done, err
	}
	return t.done, c.opError("write", t.errno)
}

// opError returns the error that package net would return, or nil if errno is 0.
func (c *rawConn) opError(op string, errno syscall.Errno) error {
	if errno == 0 {
		return nil
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: os.NewSyscallError(op, errno)}
}

// transfer is the progress of one Read or Write. A connection reuses its two, so that neither call allocates.
type transfer struct {
	step func(fd uintptr) bool // read or write

	mu    sync.Mutex // held from begin to end
	buf   []byte
	done  int
	errno syscall.Errno // of the last system call
}

func (t *transfer) begin(buf []byte) *transfer {
	t.mu.Lock()
	t.buf, t.done, t.errno = buf, 0, 0
	return t
}

func (t *transfer) end() {
	t.buf = nil
	t.mu.Unlock()
}

// read reads once. It returns false if it has to wait for the socket.
func (t *transfer) read(fd uintptr) bool {
	t.call(syscall.SYS_READ, fd)
	return t.errno != syscall.EAGAIN
}

// write writes the rest of the buffer. It returns false if it has to wait for the socket.
func (t *transfer) write(fd uintptr) bool {
	for t.errno = 0; t.errno == 0 && t.done < len(t.buf); {
		t.call(syscall.SYS_WRITE, fd)
	}
	return t.errno != syscall.EAGAIN
}

// call makes one system call for the rest of the buffer, and repeats it if a signal interrupts it.
func (t *transfer) call(trap, fd uintptr) {
	rest := t.buf[t.done:]
	var n uintptr
	for t.errno = syscall.EINTR; t.errno == syscall.EINTR; {
		n, _, t.errno = syscall.RawSyscall(trap, fd, uintptr(unsafe.Pointer(&rest[0])), uintptr(min(len(rest), maxTransfer)))
	}
	if t.errno == 0 {
		t.done += int(n)
	}
}
