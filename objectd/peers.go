package objectd

import (
	"context"
	"errors"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/wire"
)

// Peers calls the methods of the same names on other nodes. objectd/remote implements it. All calls may be repeated, and
// an error proves nothing about the other node. ReadCopy and CheckDisks go to the node that has the store.
type Peers interface {
	ListChunks(ctx context.Context, c chain.ChainID, r chain.ReplicaID, after chain.ChunkID, max int) ([]data.Header, bool, error)
	AskMember(ctx context.Context, c chain.ChainID, r chain.ReplicaID, q wire.MemberRequest) (wire.MemberReply, error)
	ReadCopy(ctx context.Context, at chain.StoreID, c chain.ChainID, q wire.CopyRequest) (Copy, error)
	CheckDisks(ctx context.Context, at chain.StoreID) ([]wire.DiskState, error)
}

const (
	// peerTimeout limits a call that reads another node's disk.
	peerTimeout = 5 * time.Second
	// broadcastTimeout limits a call to all nodes, some of which may be down. It is less than the second after which
	// the disks are checked again.
	broadcastTimeout = 500 * time.Millisecond
)

// errNoAnswer wraps the errors of calls to other nodes.
var errNoAnswer = errors.New("no answer from another node")

// SetPeers connects the node to the other nodes. Until then, none of them answers.
func (n *Node) SetPeers(p Peers) { n.peers.Store(&p) }

// callPeer runs a call to another node. It ends after the timeout, or when ctx ends.
func callPeer[T any](ctx context.Context, n *nodeView, timeout time.Duration, call func(context.Context, Peers) (T, error)) (T, error) {
	p := n.peers.Load()
	if p == nil {
		var none T
		return none, errNoAnswer
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	v, err := call(ctx, *p)
	if err != nil {
		return v, errors.Join(errNoAnswer, err)
	}
	return v, nil
}

// peerReply is the result of a call to one of several nodes.
type peerReply[T any] struct {
	at    chain.StoreID
	value T
	err   error
}

// broadcast calls all other nodes with live stores in parallel. It calls visit for each reply without error, in the order
// of arrival, until visit returns false.
func broadcast[T any](n *nodeView, call func(context.Context, Peers, chain.StoreID) (T, error), visit func(chain.StoreID, T) bool) {
	stores := n.storePerNode()
	replies := make(chan peerReply[T], len(stores))
	for _, at := range stores {
		go func() {
			v, err := callPeer(n.background, n, broadcastTimeout, func(ctx context.Context, p Peers) (T, error) { return call(ctx, p, at) })
			replies <- peerReply[T]{at, v, err}
		}()
	}
	for range stores {
		if r := <-replies; r.err == nil && !visit(r.at, r.value) {
			return
		}
	}
}

// selfID returns the id of this node according to a map. It is zero without a network, and until the map has a store of the node.
func (v *nodeView) selfID(m *chain.Map) chain.NodeID {
	for i := range m.Stores {
		if s := &m.Stores[i]; v.disks()[s.ID] != nil {
			return s.Node
		}
	}
	return chain.NodeID{}
}

// isRemote reports whether a store belongs to another node. A store of this node that is missing is not remote.
func (v *nodeView) isRemote(m *chain.Map, id chain.StoreID) bool {
	return v.disks()[id] == nil && m.NodeOf(id) != v.selfID(m)
}

// remoteStores returns the live stores of other nodes. m may be nil.
func (v *nodeView) remoteStores(m *chain.Map) (stores []chain.Store) {
	if m == nil {
		return nil
	}
	self := v.selfID(m)
	for _, s := range m.Stores {
		if s.State == chain.StoreLive && s.Node != self && v.disks()[s.ID] == nil {
			stores = append(stores, s)
		}
	}
	return stores
}

// storePerNode returns a live store of each other node that has one.
func (v *nodeView) storePerNode() map[chain.NodeID]chain.StoreID {
	stores := map[chain.NodeID]chain.StoreID{}
	for _, s := range v.remoteStores(v.Map()) {
		stores[s.Node] = s.ID
	}
	return stores
}
