package objectd

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/wire"
	"catena/objectd/store"

	"github.com/stretchr/testify/require"
)

// spread is a cluster in which each disk of a host has its own node. The nodes share a switch, and it is their Peers.
type spread struct {
	*host
	nodes []*Node
	// silent makes the calls to a node time out. lists counts the calls for lists and digests.
	silent []atomic.Bool
	lists  atomic.Int32
	sw     *Switch
}

func nodeID(i int) chain.NodeID { return chain.NodeID{byte(i + 1), 1} }

// startSpread starts a node for each disk. Every chunk is referenced. The first three nodes have the members.
func startSpread(h *host) *spread {
	h.master = newFakeMaster()
	s := &spread{host: h, silent: make([]atomic.Bool, len(h.disks)), sw: NewSwitch()}
	for i := range h.disks {
		s.nodes = append(s.nodes, s.startNode(i))
	}
	s.setMap(chainsOn(1, 1, []chain.ReplicaID{on(0), on(1), on(2)}[:min(3, len(h.disks))]...))
	return s
}

func (s *spread) startNode(i int) *Node {
	cfg := s.config()
	cfg.Disks, cfg.Switch, cfg.QuarantineGrace = cfg.Disks[i:i+1], s.sw, time.Minute
	cfg.FullyReplicated = func(chain.ChainID) bool { return false } // the leader is elsewhere
	cfg.IsReferenced = func(data.Header) (bool, error) { return true, nil }
	n, err := Start(cfg)
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = n.Stop() }) // a disk may have failed
	n.SetPeers(s)
	return n
}

// withNodes adds the nodes and their stores to a map.
func withNodes(m *chain.Map, nodes int) *chain.Map {
	m.Nodes, m.Stores = nil, nil
	for i := range nodes {
		m.Nodes = append(m.Nodes, chain.Node{ID: nodeID(i)})
		m.Stores = append(m.Stores, chain.Store{ID: disk1(i), State: chain.StoreLive, Node: nodeID(i)})
	}
	return m
}

func (s *spread) setMap(m *chain.Map) {
	withNodes(m, len(s.nodes))
	for _, n := range s.nodes {
		n.SetMap(m)
	}
}

// reach returns the node of a store.
func (s *spread) reach(ctx context.Context, id chain.StoreID) (*Node, error) {
	if i := id[0] - 1; !s.silent[i].Load() {
		return s.nodes[i], nil
	}
	<-ctx.Done()
	return nil, errors.New("timeout")
}

func (s *spread) ListChunks(ctx context.Context, c chain.ChainID, r chain.ReplicaID, after chain.ChunkID, max int) ([]data.Header, bool, error) {
	s.lists.Add(1)
	n, err := s.reach(ctx, r.Store)
	if err != nil {
		return nil, false, err
	}
	return n.ListChunks(ctx, c, r, after, max)
}

func (s *spread) AskMember(ctx context.Context, c chain.ChainID, r chain.ReplicaID, q wire.MemberRequest) (wire.MemberReply, error) {
	n, err := s.reach(ctx, r.Store)
	if err != nil {
		return wire.MemberReply{}, err
	}
	if q.Digests {
		s.lists.Add(1)
	}
	return n.AskMember(ctx, c, r, q)
}

func (s *spread) ReadCopy(ctx context.Context, at chain.StoreID, c chain.ChainID, q wire.CopyRequest) (Copy, error) {
	n, err := s.reach(ctx, at)
	if err != nil {
		return Copy{}, err
	}
	return n.ReadCopy(c, q)
}

func (s *spread) CheckDisks(ctx context.Context, at chain.StoreID) ([]wire.DiskState, error) {
	n, err := s.reach(ctx, at)
	if err != nil {
		return nil, err
	}
	return n.CheckDisks(), nil
}

// isComplete reports whether these disks tell the masters that they have everything in an epoch.
func (s *spread) isComplete(epoch uint64, disks ...int) bool {
	complete := 0
	for _, i := range disks {
		for _, r := range s.master.info(disk1(i)).Replicas {
			if r.Chain == dataChain && r.Epoch.N == epoch && !r.LacksChunks {
				complete++
			}
		}
	}
	return complete == len(disks)
}

// lose deletes a chunk from disks, behind the back of their replicas.
func (s *spread) lose(id chain.ChunkID, disks ...int) {
	for _, i := range disks {
		d := s.nodes[i].disks()[disk1(i)]
		remove := store.Remove(store.Key{Chain: dataChain, Incarnation: 1}, []chain.ChunkID{id})
		require.NoError(s.t, d.change(func(done func(error)) { d.st.Append(done, remove) }))
	}
}

// has reports whether each of these disks has an intact copy of a chunk in its replica.
func (s *spread) has(id chain.ChunkID, disks ...int) bool {
	for _, i := range disks {
		if s.nodes[i].ReadChunk(s.t.Context(), dataChain, on(i), id, make([]byte, len(spreadContent)), 0) != nil {
			return false
		}
	}
	return true
}

func (s *spread) stats(i int) store.Stats { return s.nodes[i].Stats(s.t.Context())[disk1(i)] }

var spreadContent = []byte("content of a chunk that an object needs")

// spreadWithChunk starts a cluster whose data chain has one chunk and has passed its first audit.
func spreadWithChunk(t *testing.T, nodes int) (*spread, chain.ChunkID) {
	s := startSpread(newHost(t, nodes))
	id := putChunk(t, s.nodes[0], on(0), 1, 1, spreadContent)
	waitFor(t, 2*time.Second, func() bool { return s.isComplete(1, 0, 1, 2) })
	return s, id
}
