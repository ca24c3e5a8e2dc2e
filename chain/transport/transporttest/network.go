package transporttest

import (
	"context"
	"net"
	"sync"
	"syscall"
	"time"
)

// Network connects hosts. A host is named by its address, which may be any string.
type Network struct {
	mu        sync.Mutex
	changed   sync.Cond // wakes Accept and dials
	uplinks   uplinks
	listeners map[string]*listener
	conns     map[*conn]struct{} // the ends that are open or have something left to deliver
	blocked   map[route]bool
	firewalls map[string]bool
	killed    map[string]bool
	damaging  map[route]bool
	delay     time.Duration
}

type route struct{ from, to string }

// NewNetwork returns a network without hosts.
func NewNetwork() *Network {
	n := &Network{
		listeners: map[string]*listener{}, conns: map[*conn]struct{}{},
		blocked: map[route]bool{}, firewalls: map[string]bool{}, killed: map[string]bool{}, damaging: map[route]bool{},
	}
	n.changed.L = &n.mu
	return n
}

// Listen returns a listener for an address. It closes the address's previous listener.
func (n *Network) Listen(address string) net.Listener {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listeners[address].close()
	l := &listener{n: n, address: address}
	n.listeners[address] = l
	delete(n.killed, address)
	return l
}

// Dialer returns the dial function of the host with the given address. A dial waits while either
// direction is blocked, and is refused if nothing listens.
func (n *Network) Dialer(from string) func(ctx context.Context, address string) (net.Conn, error) {
	return func(ctx context.Context, to string) (net.Conn, error) {
		c, err := n.dial(ctx, from, to)
		if err != nil {
			return nil, &net.OpError{Op: "dial", Net: networkName, Addr: addr(to), Err: err}
		}
		return c, nil
	}
}

func (n *Network) dial(ctx context.Context, from, to string) (*conn, error) {
	defer context.AfterFunc(ctx, func() { broadcast(&n.changed) })()
	n.mu.Lock()
	defer n.mu.Unlock()
	for ctx.Err() == nil && (n.blocked[route{from, to}] || n.blocked[route{to, from}] || n.firewalls[to]) {
		n.changed.Wait()
	}
	l := n.listeners[to]
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case n.killed[from]:
		return nil, syscall.ENETDOWN
	case l == nil:
		return nil, syscall.ECONNREFUSED
	}
	client, server := n.newConn(from, to), n.newConn(to, from)
	client.peer, server.peer = server, client
	l.backlog = append(l.backlog, server)
	n.changed.Broadcast()
	return client, nil
}

// Block silently holds back everything that one host sends to another, until Heal.
func (n *Network) Block(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.blocked[route{from, to}] = true
}

// Firewall resets all connections of a host, and lets dials to it wait until Heal. Its own dials still succeed.
func (n *Network) Firewall(address string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.firewalls[address] = true
	n.reset(func(r route) bool { return r.from == address || r.to == address })
}

// SetDelay makes bytes take up to d to arrive. Without a delay, nothing is in flight while the time of a bubble passes.
func (n *Network) SetDelay(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delay = d
}

// Reset resets the connections between two hosts, as a firewall would. Bytes in flight are lost.
func (n *Network) Reset(a, b string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.reset(func(r route) bool { return r == route{a, b} || r == route{b, a} })
}

// reset resets the connections on some routes. The caller holds mu.
func (n *Network) reset(matches func(route) bool) {
	for c := range n.conns {
		if matches(c.route) {
			c.held.Reset()
			c.peerErr = syscall.ECONNRESET
			c.changed.Broadcast()
		}
	}
}

// minDamaged is the size of the smallest write that Damage changes.
const minDamaged = 1 << 10

// Damage flips the last bit of the next write of at least 1 KiB from one host to another.
func (n *Network) Damage(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.damaging[route{from, to}] = true
}

// Heal ends all blocks, and cancels damage that has not happened yet. What the blocks held back arrives late,
// as TCP's retransmissions would.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.blocked)
	clear(n.firewalls)
	clear(n.damaging)
	for c := range n.conns {
		c.deliver()
	}
	n.changed.Broadcast()
}

// Kill closes a host's listener and resets its connections. Until the next Listen, the host refuses
// connections and cannot dial.
func (n *Network) Kill(address string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.killed[address] = true
	n.listeners[address].close()
	for c := range n.conns {
		if c.from == address {
			c.held.Reset()
			c.close(syscall.ECONNRESET)
		}
	}
}

// broadcast takes the lock, so that a goroutine that is about to wait does not miss the signal.
func broadcast(c *sync.Cond) {
	c.L.Lock()
	defer c.L.Unlock()
	c.Broadcast()
}

type listener struct {
	n       *Network
	address string
	backlog []*conn
	closed  bool
}

func (l *listener) Accept() (net.Conn, error) {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	for !l.closed && len(l.backlog) == 0 {
		l.n.changed.Wait()
	}
	if l.closed {
		return nil, net.ErrClosed
	}
	c := l.backlog[0]
	l.backlog = l.backlog[1:]
	return c, nil
}

func (l *listener) Close() error {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	l.close()
	return nil
}

func (l *listener) close() {
	if l == nil || l.closed {
		return
	}
	l.closed = true
	delete(l.n.listeners, l.address)
	for _, c := range l.backlog {
		c.close(syscall.ECONNRESET)
	}
	l.n.changed.Broadcast()
}

func (l *listener) Addr() net.Addr { return addr(l.address) }

const networkName = "memory"

type addr string

func (addr) Network() string  { return networkName }
func (a addr) String() string { return string(a) }
