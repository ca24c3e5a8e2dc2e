package server

import (
	"context"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// maxUnsent bounds the unsent response bytes that the kernel buffers for a client. Without
// a bound, a client that does not read takes up to 4 MiB. With 1,500 clients that do not read, the
// kernel needs 360 MiB. Half of maxUnsent must be sent before the next write, so a larger value would
// make a client of 60 KiB/s look stalled.
const maxUnsent = 128 << 10

// listenS3 returns a listener whose connections have at most maxUnsent bytes unsent.
func listenS3(addr string) (net.Listener, error) {
	c := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		var err error
		cerr := raw.Control(func(fd uintptr) {
			err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent)
		})
		if cerr != nil {
			return cerr
		}
		return err
	}}
	c.SetMultipathTCP(false) // accepted MPTCP connections do not inherit the option
	return c.Listen(context.Background(), "tcp", addr)
}
