package transport

import (
	"errors"
	"hash/maphash"
	"runtime"
)

// Anybody who reaches the port can begin TLS handshakes. Hundreds at once would keep the processors from the node's work. So an
// accepted socket passes input to crypto/tls only in a turn, and the networks of the peers take turns.

// maxHandshake limits what a peer sends before its handshake is complete. Nodes send less than 4 KiB. crypto/tls alone accepts
// 256 KiB of certificates, which take 40 ms and megabytes to parse.
const maxHandshake = 8 << 10

var errLongHandshake = errors.New("TLS handshake is too long")

// handshakeTurns limits how many accepted sockets process handshake messages at once.
type handshakeTurns struct {
	// byNetwork has locks that networks share by their hash. So a flood takes only one place in the queue of all.
	byNetwork [64]chan struct{}
	seed      maphash.Seed
	all       chan struct{}
}

func newHandshakeTurns() *handshakeTurns {
	processors := min(runtime.GOMAXPROCS(0), runtime.NumCPU())
	t := &handshakeTurns{seed: maphash.MakeSeed(), all: make(chan struct{}, max(1, processors/2))}
	for i := range t.byNetwork {
		t.byNetwork[i] = make(chan struct{}, 1)
	}
	return t
}

// handshake is the state of an accepted socket during its TLS handshake. Only one goroutine uses the socket until then.
type handshake struct {
	// left is the number of bytes that the peer may still send.
	left int
	// locks has the locks of a turn in their order, and held is how many of them the socket has.
	locks [2]chan struct{}
	held  int
}

// begin returns the state for a new handshake with a peer in a network.
func (t *handshakeTurns) begin(network string) *handshake {
	own := t.byNetwork[maphash.String(t.seed, network)%uint64(len(t.byNetwork))]
	return &handshake{left: maxHandshake, locks: [2]chan struct{}{own, t.all}}
}

// read is socket.Read during the handshake. It returns input together with a turn, which lasts until the next read or write.
func (h *handshake) read(s *socket, p []byte) (int, error) {
	h.endTurn()
	if h.left == 0 {
		return 0, errLongHandshake
	}
	n, err := s.readRaw(p[:min(len(p), h.left)])
	if h.left -= n; n == 0 {
		return 0, err
	}
	for ; h.held < len(h.locks); h.held++ {
		select {
		case h.locks[h.held] <- struct{}{}:
		case <-s.closed:
			return 0, errClosed
		}
	}
	return n, err
}

// endTurn ends the turn, if any. h may be nil.
func (h *handshake) endTurn() {
	for ; h != nil && h.held > 0; h.held-- {
		<-h.locks[h.held-1]
	}
}
