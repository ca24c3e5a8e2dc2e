package edge

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// control calls f with the descriptor of a TCP connection, or of TLS over one. It returns an error if
// the connection is closed on our side, and does nothing for other connections.
func control(c net.Conn, f func(fd int)) error {
	tcp, ok := socketOf(c).(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return err
	}
	return raw.Control(func(fd uintptr) { f(int(fd)) })
}

// peerClosed reports whether the peer has closed its side. It finds that even if there is unread
// input, which remains unread.
func peerClosed(c net.Conn) bool { return poll(c, unix.POLLRDHUP) }

// peerReset reports whether the peer has reset a connection, or both sides are closed.
func peerReset(c net.Conn) bool { return poll(c, 0) }

func poll(c net.Conn, events int16) bool {
	n := 0
	err := control(c, func(fd int) {
		// POLLERR and POLLHUP are always reported.
		n, _ = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: events}}, 0)
	})
	return err != nil || n > 0
}

// unreadBytes returns the number of bytes that the kernel keeps because the client has not received
// them. A count above limit is reported as 0 if the connection has ended. Smaller counts skip that check.
func unreadBytes(c net.Conn, limit int) (n int) {
	_ = control(c, func(fd int) { // a closed connection keeps nothing
		if n, _ = unix.IoctlGetInt(fd, unix.SIOCOUTQ); n <= limit {
			return
		}
		// After a reset, the kernel has discarded the bytes but still counts them.
		if info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO); err != nil || info.State == unix.BPF_TCP_CLOSE {
			n = 0
		}
	})
	return n
}
