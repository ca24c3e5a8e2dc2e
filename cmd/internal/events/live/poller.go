package live

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
)

const (
	// retryInterval is the pause after a failed poll, and between two checks for new nodes.
	retryInterval = 250 * time.Millisecond
	// newListenerWait is how long a node that hangs delays a new listener.
	newListenerWait = 2 * time.Second
)

// Peers reaches the hubs of the other nodes.
type Peers interface {
	// Nodes returns the other nodes that may write. It must not block.
	Nodes() []chain.NodeID
	// Poll returns the result of Hub.Serve on a node.
	Poll(context.Context, chain.NodeID, Poll) (Batch, error)
}

// poller fetches the events of the other nodes while this gateway has listeners. It keeps one long poll open at each node, which names
// the buckets and accounts that the listeners watch, and adds the events to this node's hub.
type poller struct {
	hub   *Hub
	peers Peers

	mu sync.Mutex
	// scopes has the number of listeners for each scope. version grows whenever a scope is added or removed.
	scopes  map[scope]int
	version uint64
	// nodes and stop are nil without listeners.
	nodes map[chain.NodeID]*nodePoll
	stop  context.CancelFunc
	ctx   context.Context
	// progress is closed and replaced when the poll of a node has tried a newer version.
	progress chan struct{}
}

// nodePoll is the state of the polls of one node.
type nodePoll struct {
	stop context.CancelFunc
	// interrupt ends the poll in progress, if there is one.
	interrupt context.CancelFunc
	// tried is the newest version for which a poll has succeeded or failed.
	tried uint64
}

func newPoller(hub *Hub, peers Peers) *poller {
	return &poller{hub: hub, peers: peers, scopes: map[scope]int{}, progress: make(chan struct{})}
}

// addListener asks all nodes for the events of a scope, until removeListener is called. It returns the version for await.
func (pl *poller) addListener(s scope) uint64 {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	pl.scopes[s]++
	if pl.scopes[s] == 1 {
		pl.changeScopes()
	}
	if pl.stop == nil {
		pl.ctx, pl.stop = context.WithCancel(context.Background())
		pl.nodes = map[chain.NodeID]*nodePoll{}
		go pl.watchNodes(pl.ctx)
	}
	pl.updateNodes()
	return pl.version
}

func (pl *poller) removeListener(s scope) {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	pl.scopes[s]--
	if pl.scopes[s] > 0 {
		return
	}
	delete(pl.scopes, s)
	if len(pl.scopes) == 0 {
		pl.stop()
		pl.stop, pl.nodes = nil, nil
	}
	pl.changeScopes()
}

// changeScopes interrupts the open polls, so that the next ones carry the new scopes. The caller must hold pl.mu.
func (pl *poller) changeScopes() {
	pl.version++
	for _, w := range pl.nodes {
		w.interrupt()
	}
}

// await returns when each node collects the events for a version of the scopes, or has failed to answer.
func (pl *poller) await(ctx context.Context, version uint64) {
	ctx, cancel := context.WithTimeout(ctx, newListenerWait)
	defer cancel()
	for ctx.Err() == nil {
		pl.mu.Lock()
		progress := pl.progress
		isBehind := slices.ContainsFunc(slices.Collect(maps.Values(pl.nodes)), func(w *nodePoll) bool { return w.tried < version })
		pl.mu.Unlock()
		if !isBehind {
			return
		}
		select {
		case <-progress:
		case <-ctx.Done():
		}
	}
}

func (pl *poller) watchNodes(ctx context.Context) {
	for retry.Pause(ctx, retryInterval) {
		pl.mu.Lock()
		if ctx.Err() == nil {
			pl.updateNodes()
		}
		pl.mu.Unlock()
	}
}

// updateNodes starts to poll new nodes, and stops polling those that have left. The caller must hold pl.mu.
func (pl *poller) updateNodes() {
	nodes := pl.peers.Nodes()
	for node, w := range pl.nodes {
		if !slices.Contains(nodes, node) {
			w.stop()
			delete(pl.nodes, node)
		}
	}
	for _, node := range nodes {
		if pl.nodes[node] == nil {
			ctx, stop := context.WithCancel(pl.ctx)
			w := &nodePoll{stop: stop, interrupt: func() {}}
			pl.nodes[node] = w
			go pl.pollNode(ctx, node, w)
		}
	}
}

// pollNode passes the events of a node to the hub until ctx ends.
func (pl *poller) pollNode(ctx context.Context, node chain.NodeID, w *nodePoll) {
	p := Poll{Session: rand.Text()}
	for ctx.Err() == nil {
		call, cancel := context.WithTimeout(ctx, pollWait+newListenerWait)
		pl.prepare(&p, w, cancel)
		b, err := pl.peers.Poll(call, node, p)
		wasInterrupted := call.Err() == context.Canceled
		cancel()
		switch {
		case ctx.Err() != nil, err != nil && wasInterrupted:
		case err != nil:
			pl.recordTried(w, p.Version)
			retry.Pause(ctx, retryInterval)
		case b.HasOverflowed:
			pl.hub.overflowListeners()
			p = Poll{Session: rand.Text()}
		default:
			pl.hub.relay(b.Events)
			p.Queue, p.Next = b.Queue, b.Next
			pl.recordTried(w, p.Version)
		}
	}
}

// prepare puts the current scopes into a poll. Their next change calls interrupt.
func (pl *poller) prepare(p *Poll, w *nodePoll, interrupt context.CancelFunc) {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	w.interrupt = interrupt
	if p.Version != pl.version {
		p.Version, p.Scopes = pl.version, slices.Collect(maps.Keys(pl.scopes))
	}
}

func (pl *poller) recordTried(w *nodePoll, version uint64) {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	if version > w.tried {
		w.tried = version
		close(pl.progress)
		pl.progress = make(chan struct{})
	}
}
