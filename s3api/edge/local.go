package edge

import (
	"cmp"
	"net"
	"net/http"
	"net/netip"
	"strings"

	"catena/s3api/edge/head"
)

// Client describes the sender of a request that another listener of this process has received.
type Client struct {
	Addr netip.Addr
	// TLS reports whether the client uses TLS to this process or to a trusted proxy.
	TLS bool
	// Host is the Host header, or the original one as reported by a trusted proxy.
	Host string

	tlsVersion uint16
}

// ClientOf returns the sender of r. It trusts the same proxies as the Server does.
func (s *Server) ClientOf(r *http.Request) (Client, error) {
	h := head.Head{Host: r.Host}
	for name, values := range r.Header {
		for _, value := range values {
			h.Fields = append(h.Fields, head.Field{Name: strings.ToLower(name), Value: value})
		}
	}
	remote, _ := netip.ParseAddrPort(r.RemoteAddr) // zero for a pipe
	p, err := s.peerOf(peer{ip: remote.Addr().Unmap(), tls: r.TLS != nil}, &h)
	c := Client{Addr: p.ip, TLS: p.tls, Host: cmp.Or(p.forwardedHost, r.Host)}
	if r.TLS != nil {
		c.tlsVersion = r.TLS.Version
	}
	return c, err
}

// Dial returns a connection to the Server within this process. Its requests need signatures like any others.
// Policies, limits and logs treat them as coming from the client, through the console.
func (s *Server) Dial(from Client) net.Conn {
	ours, theirs := net.Pipe()
	go func() {
		if c := s.admit(&localConn{ours, from}); c != nil {
			_ = s.fast.ServeConn(c) // the caller sees that the connection has closed
			c.Close()
		}
	}()
	return theirs
}

// localConn is the Server's end of a connection from Dial.
type localConn struct {
	net.Conn
	from Client
}

func (c *localConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.from.Addr, 0))
}

// peer returns the other end of the connection, which may be a proxy.
func (c *conn) peer() peer {
	local, isLocal := c.raw.(*localConn)
	return peer{ip: addrOf(c.remote), tls: c.isTLS || isLocal && local.from.TLS}
}
