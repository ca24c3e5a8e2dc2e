package broker

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/target"
)

// dialTime leaves a call the time to try another address.
const dialTime = 5 * time.Second

// Dialer opens the sockets of one connection, and can reset them all. It is safe for concurrent use.
type Dialer struct {
	life context.Context
	end  context.CancelFunc
	// failure is the last error of a dial or a handshake.
	failure atomic.Pointer[error]

	mu      sync.Mutex
	sockets map[*socket]struct{}
}

func newDialer() *Dialer {
	life, end := context.WithCancel(context.Background())
	return &Dialer{life: life, end: end, sockets: map[*socket]struct{}{}}
}

// Dial opens a TCP socket. With it, a Dialer suits the libraries that pass no context.
func (d *Dialer) Dial(_, address string) (net.Conn, error) {
	return d.DialTLS(context.Background(), address, nil)
}

// DialTLS opens a TCP socket, and completes a TLS handshake unless config is nil.
func (d *Dialer) DialTLS(ctx context.Context, address string, config *tls.Config) (net.Conn, error) {
	conn, err := d.dialTCP(ctx, address)
	if err == nil && config != nil {
		conn, err = handshake(ctx, conn, address, config)
	}
	if err != nil {
		d.failure.Store(&err)
	}
	return conn, err
}

func (d *Dialer) dialTCP(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	defer context.AfterFunc(d.life, cancel)()
	if d.life.Err() != nil {
		return nil, net.ErrClosed
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.life.Err() != nil {
		_ = conn.Close() // nothing was sent
		return nil, net.ErrClosed
	}
	s := &socket{TCPConn: conn.(*net.TCPConn), dialer: d}
	d.sockets[s] = struct{}{}
	return s, nil
}

func handshake(ctx context.Context, conn net.Conn, address string, config *tls.Config) (net.Conn, error) {
	config = config.Clone()
	config.ServerName, _, _ = net.SplitHostPort(address) // the dial has checked it
	secure := tls.Client(conn, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = conn.Close() // the handshake's error is the cause
		return nil, fmt.Errorf("TLS handshake with %s: %w", address, err)
	}
	return secure, nil
}

// reset closes all sockets, and fails later dials. The kernel discards what it has not sent,
// which it would otherwise deliver when a broken network heals.
func (d *Dialer) reset() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.end()
	for s := range d.sockets {
		_ = s.SetLinger(0) // both fail only if the socket is closed
		_ = s.TCPConn.Close()
	}
	clear(d.sockets)
}

type socket struct {
	*net.TCPConn
	dialer *Dialer
}

func (s *socket) Close() error {
	s.dialer.mu.Lock()
	delete(s.dialer.sockets, s)
	s.dialer.mu.Unlock()
	return s.TCPConn.Close()
}

// TLSConfig returns the TLS configuration of a target, or nil if it uses no TLS. A CA or a client certificate
// implies TLS, so that a forgotten option does not expose a password.
func TLSConfig(t target.Target) (*tls.Config, error) {
	files := sink.TLSOptionsOf(t)
	if !t.Bool("tls") && files.CA == "" && files.Cert == "" {
		return nil, nil
	}
	return sink.TLSConfig(files)
}

// lastFailure returns nil if no dial or handshake has failed.
func (d *Dialer) lastFailure() error {
	if failure := d.failure.Load(); failure != nil {
		return *failure
	}
	return nil
}
