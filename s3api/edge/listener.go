package edge

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"catena/chain/transport/retry"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

const (
	// evictOnFailure is how many connections are evicted after a failed accept. This frees file
	// descriptors for new clients and for the rest of the process.
	evictOnFailure = 16
	minAcceptWait  = 5 * time.Millisecond
	maxAcceptWait  = 200 * time.Millisecond
	// maxEnding is the inverse of how many connections may exceed MaxConns. Those have been evicted
	// and closed, but their goroutines have not ended yet.
	maxEnding = 8
)

// listener wraps all connections and limits their number.
type listener struct {
	net.Listener
	srv   *Server
	sites *Websites // nil for S3
}

// Accept returns the next admitted connection. It returns an error only when the listener is
// closed. All other errors of accept(2) are treated as temporary.
func (l *listener) Accept() (net.Conn, error) {
	var wait time.Duration
	for {
		raw, err := l.Listener.Accept()
		if err == nil {
			wait = 0
			if c := l.srv.admit(raw); c != nil {
				c.(*conn).sites = l.sites
				return c, nil
			}
			continue
		}
		if l.srv.stopping.Load() || errors.Is(err, net.ErrClosed) {
			return nil, err
		}
		l.srv.overload.note(AcceptFailed, err)
		for _, c := range l.srv.conns.evict(evictOnFailure) {
			l.srv.closeEvicted(c)
		}
		wait = retry.Backoff(wait, minAcceptWait, maxAcceptWait)
		time.Sleep(wait)
	}
}

// admit returns the conn for an accepted connection, or refuses the connection and returns nil.
func (s *Server) admit(raw net.Conn) net.Conn {
	_, isTLS := raw.(*tls.Conn)
	c := &conn{raw: raw, srv: s, isTLS: isTLS, remote: raw.RemoteAddr(), evicted: make(chan struct{})}
	for wait := s.conns.graceLeft(); wait > 0 && !s.stopping.Load(); wait = s.conns.graceLeft() {
		time.Sleep(min(wait, minAcceptWait)) // another connection may end or sign a request meanwhile
	}
	if s.stopping.Load() {
		s.refuse(raw, isTLS)
		return nil
	}
	evicted, ok := s.conns.add(c)
	if !ok {
		s.overload.note(ConnRefused, nil)
		s.refuse(raw, isTLS)
		return nil
	}
	if evicted != nil {
		s.overload.noteHolders("most_connections", s.conns.largest)
		s.closeEvicted(evicted) // its descriptor must be free before another connection is accepted
		if s.conns.len() > s.cfg.MaxConns+s.cfg.MaxConns/maxEnding {
			<-evicted.entry.gone
		}
	}
	s.cfg.Observer.ConnOpened()
	return c
}

// closeEvicted closes a connection that was evicted from the table.
func (s *Server) closeEvicted(c *conn) {
	s.overload.note(ConnEvicted, nil)
	c.reset()
	close(c.evicted)
	if c.entry.cancelWait != nil {
		c.entry.cancelWait()
	}
}

// refuse closes a connection. It sends a response only if that needs no TLS handshake.
func (s *Server) refuse(raw net.Conn, isTLS bool) {
	if !isTLS {
		id := s.ids.next()
		doc := s3xml.AppendError(nil, s3err.New(s3err.SlowDown), "", id)
		raw.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
		fmt.Fprintf(raw, "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/xml\r\nx-amz-request-id: %s\r\n"+
			"Retry-After: 1\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", id, len(doc), doc)
	}
	raw.Close()
}
