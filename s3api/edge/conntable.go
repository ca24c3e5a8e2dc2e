package edge

import (
	"container/heap"
	"container/list"
	"net/netip"
	"sync"
	"time"
)

// connTable tracks the open connections. Every connection can be evicted to make room for a new
// one, unless its request holds a slot. There are fewer slots than connections (see New), so
// clients that send nothing, or only part of a request head, cannot block others.
type connTable struct {
	max int
	// evictFrom is the number of open connections at which each new one evicts another. It is
	// below max, so that a new client seldom has to wait until an evicted connection has ended.
	evictFrom int

	mu    sync.Mutex
	conns map[*conn]struct{}
	peers map[peerKey]*peerConns
	seq   uint64 // the last connEntry.seq

	anonymous, authenticated evictionOrder
}

// evictionOrder has the peers with evictable connections, either the anonymous or the authenticated ones.
type evictionOrder struct {
	peers peerHeap
	conns int // the number of their evictable connections
}

// peerKey identifies a peer: the connections of a client network on which a request had a valid signature, or
// the others, which are anonymous. Strangers can imitate every other sign of use with a few bytes.
type peerKey struct {
	network       netip.Prefix
	authenticated bool
}

// peerConns holds the connections of one peer.
type peerConns struct {
	peerKey
	order *evictionOrder
	total int
	// crowd is the number of evictable connections if that exceeds a fair share, otherwise 0. A client
	// with a few connections must not lose them to many clients with one connection each. Connections with
	// running requests do not count: others would then take turns to evict the new ones of a busy network.
	crowd     int
	lingering int
	evictable list.List // of *conn, the longest idle first
	index     int       // in order.peers, -1 if not there
}

// connEntry is the table's data about a connection. It is guarded by connTable.mu until the
// connection is evicted, and immutable after that.
type connEntry struct {
	peer *peerConns
	// evictable is the connection's element in peer.evictable; nil while its request holds a slot.
	evictable *list.Element
	// lingers is set when the connection only waits for its client to receive the last response.
	lingers bool
	// opened is when the connection was added.
	opened time.Time
	// seq orders connections by when they last became evictable.
	seq uint64
	// cancelWait ends the wait of a request for a slot; nil if none is waiting.
	cancelWait func()
	// gone is created when the connection is evicted, and closed when it has ended.
	gone chan struct{}
}

func newConnTable(max int) *connTable {
	return &connTable{max: max, evictFrom: max - max/64, conns: map[*conn]struct{}{}, peers: map[peerKey]*peerConns{}}
}

// clientNetwork returns the network to which per-client limits apply. It is a single IPv4
// address, or an IPv6 /48: providers give up to that to a customer, who can choose addresses in it.
func clientNetwork(a netip.Addr) netip.Prefix {
	bits := a.BitLen()
	if a.Is6() {
		bits = 48
	}
	p, _ := a.Prefix(bits) // the zero Addr of a pipe has the zero Prefix
	return p
}

// add adds c. If the table is nearly full, it evicts another connection, which the caller must
// close. ok is false if the table is full and every connection holds a slot.
func (t *connTable) add(c *conn) (evicted *conn, ok bool) {
	network := clientNetwork(addrOf(c.remote))
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.conns) >= t.evictFrom {
		if evicted = t.evictOne(); evicted == nil && len(t.conns) >= t.max {
			return nil, false
		}
	}
	t.conns[c] = struct{}{}
	c.entry.opened = time.Now()
	t.join(c, peerKey{network: network})
	t.addEvictable(c)
	return evicted, true
}

// join adds c to a peer, which it creates if necessary.
func (t *connTable) join(c *conn, key peerKey) {
	p := t.peers[key]
	if p == nil {
		p = &peerConns{peerKey: key, order: &t.anonymous, index: -1}
		if key.authenticated {
			p.order = &t.authenticated
		}
		t.peers[key] = p
	}
	p.total++
	c.entry.peer = p
}

// leave removes c from its peer. c must not be evictable.
func (t *connTable) leave(c *conn) {
	p := c.entry.peer
	if p.total--; p.total == 0 {
		delete(t.peers, p.peerKey)
	}
}

// evict evicts up to n connections. The caller must close them. They stay in the table until they
// have ended.
func (t *connTable) evict(n int) (evicted []*conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for range n {
		c := t.evictOne()
		if c == nil {
			break
		}
		evicted = append(evicted, c)
	}
	return evicted
}

// linger records that c has begun to linger. The connections of one peer can take an eighth of the table
// with that. Above it, linger evicts the peer's connection that has been idle longest, which the caller
// must close.
func (t *connTable) linger(c *conn) (evicted *conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := c.entry.peer
	c.entry.lingers = true
	if p.lingering++; p.lingering <= max(t.max/8, 1) || p.evictable.Len() == 0 {
		return nil
	}
	return t.evictOldest(p)
}

// nextToEvict returns the peer that loses the next connection, or nil. It is an anonymous one if more than a quarter of all
// connections are evictable and anonymous, and otherwise an authenticated one. So strangers cannot evict clients with a key,
// however many addresses they have, and clients with a key leave room for new connections, which are still anonymous.
func (t *connTable) nextToEvict() *peerConns {
	order := &t.authenticated
	if order.conns == 0 || 4*t.anonymous.conns > len(t.conns) {
		order = &t.anonymous
	}
	if order.conns == 0 {
		return nil
	}
	return order.peers[0]
}

func (t *connTable) evictOne() *conn {
	p := t.nextToEvict()
	if p == nil {
		return nil
	}
	return t.evictOldest(p)
}

// handshakeGrace is how long a new TLS connection is safe from eviction, unless its network has more than a fair share. Its
// client needs one or two round trips before it can sign a request.
const handshakeGrace = 500 * time.Millisecond

// graceLeft returns how long to wait before add, so that it evicts no connection within its handshakeGrace. Otherwise a flood
// could replace all connections faster than a distant client can finish its handshake.
func (t *connTable) graceLeft() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.nextToEvict()
	if len(t.conns) < t.evictFrom || p == nil || p.authenticated || p.crowd > 0 || !p.oldest().isTLS {
		return 0
	}
	return handshakeGrace - time.Since(p.oldest().entry.opened)
}

// largest returns the networks with the most connections, with their numbers, for the log.
func (t *connTable) largest() []any {
	t.mu.Lock()
	defer t.mu.Unlock()
	conns := map[netip.Prefix]int64{}
	for _, p := range t.peers {
		conns[p.network] += int64(p.total)
	}
	return largestAttrs(conns)
}

// evictOldest evicts the connection of p that has been idle longest.
func (t *connTable) evictOldest(p *peerConns) *conn {
	c := p.oldest()
	t.removeEvictable(c)
	c.entry.gone = make(chan struct{})
	return c
}

// protect protects c from eviction because its request got a slot. It returns false if c was
// already evicted. The request must then not start.
func (t *connTable) protect(c *conn) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c.entry.gone != nil {
		return false
	}
	t.removeEvictable(c)
	c.entry.cancelWait = nil
	return true
}

// unprotect makes c evictable because its request has lost its slot. Unlike allowEviction, any goroutine may call it.
func (t *connTable) unprotect(c *conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c.entry.gone == nil && c.entry.evictable == nil {
		t.addEvictable(c)
	}
}

// allowEviction makes c evictable again, as the most recently used connection of its peer. cancelWait
// is not nil if its request is waiting for a slot. It is called when c is evicted, or at once if
// that has already happened.
func (t *connTable) allowEviction(c *conn, cancelWait func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c.entry.gone != nil {
		if cancelWait != nil {
			cancelWait()
		}
		return
	}
	t.removeEvictable(c)
	if p := c.entry.peer; p.authenticated != c.authenticated {
		t.leave(c)
		t.join(c, peerKey{p.network, c.authenticated})
	}
	t.addEvictable(c)
	c.entry.cancelWait = cancelWait
}

func (t *connTable) remove(c *conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.conns, c)
	if c.entry.lingers {
		c.entry.peer.lingering--
	}
	t.removeEvictable(c)
	t.leave(c)
	if c.entry.gone != nil {
		close(c.entry.gone)
	}
}

func (t *connTable) len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.conns)
}

// each calls f for every connection.
func (t *connTable) each(f func(*conn)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for c := range t.conns {
		f(c)
	}
}

func (t *connTable) addEvictable(c *conn) {
	t.seq++
	c.entry.seq = t.seq
	c.entry.evictable = c.entry.peer.evictable.PushBack(c)
	c.entry.peer.order.conns++
	t.reorder(c.entry.peer)
}

func (t *connTable) removeEvictable(c *conn) {
	if c.entry.evictable != nil {
		c.entry.peer.evictable.Remove(c.entry.evictable)
		c.entry.evictable = nil
		c.entry.peer.order.conns--
	}
	t.reorder(c.entry.peer)
}

// reorder restores the heap after a change of p.
func (t *connTable) reorder(p *peerConns) {
	p.crowd = 0
	if n := p.evictable.Len(); n > t.max/fairShare {
		p.crowd = n
	}
	switch evictable := p.evictable.Len() > 0; {
	case evictable && p.index < 0:
		heap.Push(&p.order.peers, p)
	case evictable:
		heap.Fix(&p.order.peers, p.index)
	case p.index >= 0:
		heap.Remove(&p.order.peers, p.index)
	}
}

func (p *peerConns) oldest() *conn { return p.evictable.Front().Value.(*conn) }

// fairShare is the inverse of a peer's fair share of all connections. Peers with more idle ones lose theirs
// first. So an SDK can open dozens of connections at once while thousands of others have one each.
const fairShare = 64

// peerHeap orders peers by eviction. Peers with more than a fair share come first, those with the
// most idle connections at the top. The others follow by how long their oldest evictable connection
// has been idle.
type peerHeap []*peerConns

func (h peerHeap) Len() int { return len(h) }

func (h peerHeap) Less(i, j int) bool {
	if h[i].crowd != h[j].crowd {
		return h[i].crowd > h[j].crowd
	}
	return h[i].oldest().entry.seq < h[j].oldest().entry.seq
}

func (h peerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

// Push implements heap.Interface.
func (h *peerHeap) Push(x any) {
	p := x.(*peerConns)
	p.index = len(*h)
	*h = append(*h, p)
}

// Pop implements heap.Interface.
func (h *peerHeap) Pop() any {
	last := len(*h) - 1
	p := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	p.index = -1
	return p
}
