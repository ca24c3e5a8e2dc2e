package listener

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"catena/chain/transport/retry"
)

// MaxConnections is the maximum number of open connections.
const MaxConnections = 32

const (
	// clientGrace is how long a connection is safe from eviction while its client sends a request or
	// reads a scrape. It is short because idle connections delay new ones by that time.
	clientGrace = 25 * time.Millisecond
	// scrapeGrace is the grace period of a scrape that waits for the collection of metrics.
	scrapeGrace = time.Second
)

// listener limits the number of open connections. At the limit, a new connection replaces the oldest one that is not
// protected and whose grace period is over, or the oldest one if all are protected. If an address has a quarter of all
// connections, only the address with the most loses any. Until there is one to replace, new connections wait in the
// kernel's queue, in order. Thus a few strangers, who can open any number of connections, cannot keep the operator out.
type listener struct {
	net.Listener
	max     int
	log     *slog.Logger
	evicted prometheus.Counter

	mu sync.Mutex
	// conns are the open connections, oldest first.
	conns []*conn
	// logged is when the last eviction was logged.
	logged time.Time
}

// maxAcceptPause is the maximum time between two attempts to accept a connection.
const maxAcceptPause = 200 * time.Millisecond

// Accept implements net.Listener. It fails only if the listener is closed, and retries after
// every other error, because http.Server would give up after ENOBUFS.
func (l *listener) Accept() (net.Conn, error) {
	for pause := time.Duration(0); ; pause = retry.Backoff(pause, time.Millisecond, maxAcceptPause) {
		c, err := l.Listener.Accept()
		if err == nil {
			return l.admit(c), nil
		}
		if errors.Is(err, net.ErrClosed) {
			return nil, err
		}
		if pause == 0 {
			l.log.Warn("cannot accept admin connections; retrying", "err", err)
		}
		time.Sleep(pause)
	}
}

// admit waits until there is room for a new connection. Only Accept calls it, so no other one takes that room.
func (l *listener) admit(raw net.Conn) net.Conn {
	victim, ok := l.findRoom()
	for ; !ok; victim, ok = l.findRoom() {
		time.Sleep(time.Millisecond)
	}
	if victim != nil {
		_ = victim.Close() // only its client would care about an error
		l.noteEviction()
	}
	host, _, _ := net.SplitHostPort(raw.RemoteAddr().String()) // empty for a pipe
	c := &conn{Conn: raw, l: l, host: host, safeUntil: time.Now().Add(clientGrace)}
	c.closed, c.noteClosed = context.WithCancel(context.Background())
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns = append(l.conns, c)
	return c
}

// findRoom reports whether a new connection can be admitted now. It returns the one to evict for it, if any.
func (l *listener) findRoom() (victim *conn, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.conns) < l.max {
		return nil, true
	}
	unprotected, most := map[string]int{}, 0
	for _, c := range l.conns {
		if !c.protected {
			unprotected[c.host]++
			most = max(most, unprotected[c.host])
		}
	}
	// If an address with fewer connections had to lose all, the queue would move too slowly.
	now, anyHost := time.Now(), 4*most < l.max
	for _, c := range l.conns {
		if !c.protected && (anyHost || unprotected[c.host] == most) && !now.Before(c.safeUntil) {
			return c, true
		}
	}
	return l.conns[0], most == 0
}

// noteEviction counts an eviction. It logs at most one per minute, so that a client cannot fill
// the log.
func (l *listener) noteEviction() {
	l.evicted.Inc()
	l.mu.Lock()
	now := time.Now()
	quiet := now.Sub(l.logged) < time.Minute
	if !quiet {
		l.logged = now
	}
	l.mu.Unlock()
	if !quiet {
		l.log.Warn("closed an admin connection to make room for a new one; see catena_node_admin_connections_evicted_total", "max", l.max)
	}
}

// conn is a connection that the listener may close to make room.
type conn struct {
	net.Conn
	l *listener
	// host is the address of the client.
	host string
	// protected connections are not evicted. Guarded by l.mu.
	protected bool
	// safeUntil is the end of its grace period. Guarded by l.mu.
	safeUntil time.Time
	// closed ends with Close. net/http does not notice a close while a request has an unread body.
	closed     context.Context
	noteClosed context.CancelFunc
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.l.mu.Lock()
	c.l.conns = slices.DeleteFunc(c.l.conns, func(o *conn) bool { return o == c })
	c.l.mu.Unlock()
	c.noteClosed()
	return c.Conn.Close()
}

// protect protects the connection from eviction until it closes, which is after its only
// request. Anonymous requests can protect at most half of the connections. The others are
// evicted in order of age, so a new client has time to send its request.
func (c *conn) protect(signed bool) {
	c.l.mu.Lock()
	defer c.l.mu.Unlock()
	n := 0
	for _, o := range c.l.conns {
		if o.protected {
			n++
		}
	}
	c.protected = signed || n < c.l.max/2
}

type connKey struct{}

// withConn is the ConnContext of the http.Server. protectConn finds the conn in it. The context ends when the conn is evicted.
func withConn(ctx context.Context, c net.Conn) context.Context {
	if t, ok := c.(*tls.Conn); ok {
		c = t.NetConn()
	}
	if ours, ok := c.(*conn); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		context.AfterFunc(ours.closed, cancel)
	}
	return context.WithValue(ctx, connKey{}, c)
}

// protectConn protects the connection of a request, if the listener accepted it.
func protectConn(r *http.Request, signed bool) {
	if c, ok := r.Context().Value(connKey{}).(*conn); ok {
		c.protect(signed)
	}
}

// setGrace ends the grace period of a request's connection after d, if the listener accepted it.
func setGrace(r *http.Request, d time.Duration) {
	if c, ok := r.Context().Value(connKey{}).(*conn); ok {
		c.l.mu.Lock()
		defer c.l.mu.Unlock()
		c.safeUntil = time.Now().Add(d)
	}
}

// protected protects the connections of anonymous requests to next, which must respond soon.
func protected(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		protectConn(r, false)
		next.ServeHTTP(w, r)
	})
}
