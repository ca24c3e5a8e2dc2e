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
	// retryInterval is the pause after a failed poll, and between two looks for new nodes.
	retryInterval = 250 * time.Millisecond
	// joinWait is how long a node that hangs delays a new listener.
	joinWait = 2 * time.Second
)

// Peers reaches the hubs of the other nodes.
type Peers interface {
	// Nodes returns the other nodes that may write. It must not block.
	Nodes() []chain.NodeID
	// Poll returns the result of Hub.Serve on a node.
	Poll(context.Context, chain.NodeID, Poll) (Batch, error)
}

// following polls the other nodes while this gateway has listeners.
type following struct {
	hub   *Hub
	peers Peers

	mu sync.Mutex
	// scopes has the number of listeners for each scope. version grows when it gains one.
	scopes  map[scope]int
	version uint64
	// followers and stop are nil without listeners.
	followers map[chain.NodeID]*follower
	stop      context.CancelFunc
	ctx       context.Context
	// progress is closed and replaced when a follower has tried a newer version.
	progress chan struct{}
}

// follower is the state of the polls of one node.
type follower struct {
	stop context.CancelFunc
	// interrupt ends the poll in progress, if there is one.
	interrupt context.CancelFunc
	// tried is the newest version for which a poll has succeeded or failed.
	tried uint64
}

func newFollowing(hub *Hub, peers Peers) *following {
	return &following{hub: hub, peers: peers, scopes: map[scope]int{}, progress: make(chan struct{})}
}

// join asks all nodes for the events of a scope, until leave is called. It returns the version for await.
func (f *following) join(s scope) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.scopes[s]++
	if f.scopes[s] == 1 {
		f.changeScopes()
	}
	if f.stop == nil {
		f.ctx, f.stop = context.WithCancel(context.Background())
		f.followers = map[chain.NodeID]*follower{}
		go f.watchNodes(f.ctx)
	}
	f.updateFollowers()
	return f.version
}

func (f *following) leave(s scope) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.scopes[s]--
	if f.scopes[s] > 0 {
		return
	}
	delete(f.scopes, s)
	if len(f.scopes) == 0 {
		f.stop()
		f.stop, f.followers = nil, nil
	}
	f.changeScopes()
}

func (f *following) changeScopes() {
	f.version++
	for _, w := range f.followers {
		w.interrupt()
	}
}

// await returns when each node records for a version, or has failed to answer.
func (f *following) await(ctx context.Context, version uint64) {
	ctx, cancel := context.WithTimeout(ctx, joinWait)
	defer cancel()
	for ctx.Err() == nil {
		f.mu.Lock()
		progress := f.progress
		isBehind := slices.ContainsFunc(slices.Collect(maps.Values(f.followers)), func(w *follower) bool { return w.tried < version })
		f.mu.Unlock()
		if !isBehind {
			return
		}
		select {
		case <-progress:
		case <-ctx.Done():
		}
	}
}

func (f *following) watchNodes(ctx context.Context) {
	for retry.Pause(ctx, retryInterval) {
		f.mu.Lock()
		if ctx.Err() == nil {
			f.updateFollowers()
		}
		f.mu.Unlock()
	}
}

func (f *following) updateFollowers() {
	nodes := f.peers.Nodes()
	for node, w := range f.followers {
		if !slices.Contains(nodes, node) {
			w.stop()
			delete(f.followers, node)
		}
	}
	for _, node := range nodes {
		if f.followers[node] == nil {
			ctx, stop := context.WithCancel(f.ctx)
			w := &follower{stop: stop, interrupt: func() {}}
			f.followers[node] = w
			go f.follow(ctx, node, w)
		}
	}
}

// follow relays the events of a node until ctx ends.
func (f *following) follow(ctx context.Context, node chain.NodeID, w *follower) {
	p := Poll{Session: rand.Text()}
	for ctx.Err() == nil {
		call, cancel := context.WithTimeout(ctx, pollWait+joinWait)
		f.prepare(&p, w, cancel)
		b, err := f.peers.Poll(call, node, p)
		wasInterrupted := call.Err() == context.Canceled
		cancel()
		switch {
		case ctx.Err() != nil, err != nil && wasInterrupted:
		case err != nil:
			f.noteTried(w, p.Version)
			retry.Pause(ctx, retryInterval)
		case b.HasOverflowed:
			f.hub.overflowListeners()
			p = Poll{Session: rand.Text()}
		default:
			f.hub.relay(b.Events)
			p.Queue, p.Next = b.Queue, b.Next
			f.noteTried(w, p.Version)
		}
	}
}

// prepare puts the current scopes into a poll. Their next change calls interrupt.
func (f *following) prepare(p *Poll, w *follower, interrupt context.CancelFunc) {
	f.mu.Lock()
	defer f.mu.Unlock()
	w.interrupt = interrupt
	if p.Version != f.version {
		p.Version, p.Scopes = f.version, slices.Collect(maps.Keys(f.scopes))
	}
}

func (f *following) noteTried(w *follower, version uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if version > w.tried {
		w.tried = version
		close(f.progress)
		f.progress = make(chan struct{})
	}
}
