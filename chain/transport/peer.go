package transport

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"syscall"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
)

const (
	minBackoff   = 20 * time.Millisecond
	maxBackoff   = 500 * time.Millisecond
	maxAddresses = 4 // of one peer
)

// peerState is what an endpoint knows about another node. Endpoint.mu guards it.
type peerState struct {
	addresses []string            // newest first
	conns     [2][laneCount]*conn // by direction and lane
	backoff   time.Duration       // zero unless the last dial failed
	retryAt   time.Time
	dialErr   error     // what requests fail with until retryAt
	failedAt  time.Time // when the last dial failed; zero after a hello
	reported  bool      // OnRefused has reported the node since its last hello
	silence   silence   // zero after a hello
}

// peer returns the state of a node, which it creates if necessary. The caller holds e.mu.
func (e *Endpoint) peer(node chain.NodeID) *peerState {
	p := e.peers[node]
	if p == nil {
		p = &peerState{}
		e.peers[node] = p
	}
	return p
}

// learn moves an address to the front. An unknown address ends the backoff.
func (p *peerState) learn(address string) {
	if address == "" {
		return
	}
	if i := slices.Index(p.addresses, address); i >= 0 {
		p.addresses = slices.Delete(p.addresses, i, i+1)
	} else {
		p.resetBackoff()
	}
	p.addresses = slices.Insert(p.addresses[:min(len(p.addresses), maxAddresses-1)], 0, address)
}

func (p *peerState) resetBackoff() { p.backoff, p.retryAt = 0, time.Time{} }

// Learn records a hint of where a node listens. A dial tries the newest address first, then up to
// three older ones. Existing connections are not affected.
func (e *Endpoint) Learn(node chain.NodeID, address string) {
	if node.IsZero() {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.peer(node).learn(address)
}

// OnRefused adds a function that is called when a connection with a node has broken and the
// immediate redial was refused or reset. That usually means that the node's process has ended. It is
// called once until the node is reached again, and must not block.
func (e *Endpoint) OnRefused(f func(chain.NodeID)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.onRefused = append(e.onRefused, f)
}

// reached records a valid hello from a node, and its addresses with the best one last.
func (e *Endpoint) reached(node chain.NodeID, addresses ...string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.peer(node)
	for _, a := range addresses {
		p.learn(a)
	}
	p.resetBackoff()
	p.reported, p.failedAt, p.silence = false, time.Time{}, silence{}
}

// unreachableFor is how long a failed dial counts. While there are messages for a node, dials follow each other more closely.
const unreachableFor = 5 * time.Second

// Unreachable returns the nodes that this endpoint has just failed to connect to, in no particular order.
func (e *Endpoint) Unreachable() (nodes []chain.NodeID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for id, p := range e.peers {
		if e.isRecent(p, p.failedAt) {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

// isRecent reports whether a failure to reach a peer still counts. A dial tries every address before it fails.
func (e *Endpoint) isRecent(p *peerState, failedAt time.Time) bool {
	return time.Since(failedAt) < unreachableFor+time.Duration(len(p.addresses)-1)*e.cfg.DialTimeout
}

// connTo returns the outbound connection of a lane, which may still be dialing.
func (e *Endpoint) connTo(node chain.NodeID, lane Lane) (*conn, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.peers[node]
	switch {
	case e.closed:
		return nil, errClosed
	case p == nil || len(p.addresses) == 0:
		return nil, errNoAddress
	case p.conns[outbound][lane] != nil:
	case time.Now().Before(p.retryAt):
		return nil, p.dialErr
	default:
		e.startDial(node, lane, false)
	}
	return p.conns[outbound][lane], nil
}

// startDial creates the outbound connection of a lane. The caller holds e.mu.
func (e *Endpoint) startDial(node chain.NodeID, lane Lane, isRedial bool) {
	p := e.peers[node]
	c := e.newConn(Peer{Node: node}, lane, outbound)
	p.conns[outbound][lane] = c
	addresses := slices.Clone(p.addresses)
	e.goroutines.Go(func() { e.dial(c, addresses, isRedial) })
}

// dial tries the addresses in turn, and runs the connection at the first one that has the node.
func (e *Endpoint) dial(c *conn, addresses []string, isRedial bool) {
	var errs []error
	began := time.Now()
	for _, address := range addresses {
		s, h, err := e.dialNode(c.ctx, address, c.peer.Node, c.lane)
		if err == nil {
			e.reached(c.peer.Node, h.address, address)
			c.hello = h
			c.run(s)
			return
		}
		errs = append(errs, err)
	}
	// The causes are only text, so that a dial's timeout does not look like the caller's deadline.
	err := fmt.Errorf("connect: %v", errors.Join(errs...))
	e.noteSilence(c, began)
	callbacks := e.dialFailed(c, err, isRedial && isRefusal(errs[0]))
	if e.ctx.Err() == nil {
		e.metrics.fail(c.lane, failDial)
		e.log.warn("peer unreachable", c.peer.Node, err)
	}
	c.drop(err)
	for _, f := range callbacks {
		f(c.peer.Node)
	}
}

// dialFailed starts the backoff and returns the OnRefused functions that are due.
func (e *Endpoint) dialFailed(c *conn, err error, refused bool) []func(chain.NodeID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.peers[c.peer.Node]
	p.conns[outbound][c.lane], p.failedAt = nil, time.Now()
	// Lanes that fail together count once.
	if now := time.Now(); !now.Before(p.retryAt) {
		p.backoff = retry.Backoff(p.backoff, minBackoff, maxBackoff)
		p.retryAt, p.dialErr = now.Add(p.backoff), fmt.Errorf("%w: %v", errBackoff, err)
	}
	if !refused || p.reported || e.closed {
		return nil
	}
	p.reported = true
	return e.onRefused
}

// isRefusal reports whether the peer's host ended a dial. A dying process may still accept a
// connection, which then ends during the handshake.
func isRefusal(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET) ||
		errors.Is(err, syscall.EPIPE) || errors.Is(err, io.EOF)
}

// disconnected forgets a connection that has ended. If redial is set, it finds out whether the peer
// still listens. For an inbound connection it does so on the control lane.
func (e *Endpoint) disconnected(c *conn, redial bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.peers[c.peer.Node]
	if p.conns[c.direction][c.lane] != c {
		return
	}
	p.conns[c.direction][c.lane] = nil
	lane := c.lane
	if c.direction == inbound {
		lane = LaneControl
	}
	if redial && !e.closed && !p.reported && len(p.addresses) > 0 && p.conns[outbound][lane] == nil {
		e.startDial(c.peer.Node, lane, true)
	}
}
