package master

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/mapcodec/maptest"
	"catena/chain/transport"
	"catena/chain/transport/transporttest"
	"catena/master/internal/observer"
	"catena/master/raftlog"
	"catena/master/state"
)

// largeState returns the state behind maptest.New.
func largeState(stores int) *state.State {
	m := maptest.New(chain.ClusterID{9}, stores)
	st := &state.State{Cluster: m.Cluster, Version: m.Version, Feature: m.Feature, Factor: 3, Tablets: m.Tablets}
	for _, s := range m.Stores {
		st.Stores = append(st.Stores, &state.Store{Store: s, Incarnation: 1})
	}
	for id := range chain.ChainID(len(m.Chains)) {
		c := &state.Chain{Config: m.Chains[id+1], Next: 10, Started: true}
		for _, r := range m.Discarded[id+1] {
			c.Former = append(c.Former, state.Former{Replica: r, Void: true, Discarded: true})
		}
		st.Chains = append(st.Chains, c)
	}
	return st
}

// linkedServers returns two servers without voters on a network of 100 Mbit/s.
func linkedServers(t *testing.T) (servers [2]*Server) {
	net := transporttest.NewNetwork()
	net.SetRate(12 << 20)
	for i := range servers {
		self := chain.Node{ID: chain.NodeID{byte(i + 1)}, Address: fmt.Sprint("node", i), Roles: chain.AllRoles}
		e, err := transport.New(transport.Config{Self: transport.Peer{Node: self.ID, Roles: self.Roles}, Address: self.Address, Insecure: true, Dial: net.Dialer(self.Address)})
		require.NoError(t, err)
		l := net.Listen(self.Address)
		go func() { _ = e.Serve(l) }()
		e.Learn(chain.NodeID{2}, "node1")
		s, err := Start(Config{Cluster: chain.ClusterID{9}, Network: &Network{Endpoint: e, Self: self, Shared: true}})
		require.NoError(t, err)
		t.Cleanup(func() { _, _ = s.Close(), e.Close() })
		servers[i] = s
	}
	return servers
}

// linkedVoters returns the transport of a leader, and the address of a follower on another node.
func linkedVoters(t *testing.T, follow func(raft.RPC) any) (*raftlog.Transport, raft.ServerAddress) {
	servers := linkedServers(t)
	follower := servers[1].local.hub.Attach("b", raftlog.Floor{})
	go func() {
		for {
			select {
			case rpc := <-follower.Consumer():
				rpc.Respond(follow(rpc), nil)
			case <-t.Context().Done():
				return
			}
		}
	}()
	return servers[0].local.hub.Attach("a", raftlog.Floor{}), raftlog.Address("b", chain.NodeID{2}.String())
}

func TestTheLargestSnapshotArrivesAndDelaysNoHeartbeat(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	snapshot, err := largeState(maptest.Stores).EncodeSnapshot()
	require.NoError(t, err)
	t.Logf("%d MB", len(snapshot)/1e6)
	synctest.Test(t, func(t *testing.T) {
		leader, to := linkedVoters(t, func(rpc raft.RPC) any {
			if _, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
				return &raft.AppendEntriesResponse{}
			}
			got, err := io.ReadAll(rpc.Reader)
			return &raft.InstallSnapshotResponse{Success: err == nil && bytes.Equal(got, snapshot)}
		})
		var installed raft.InstallSnapshotResponse
		done := make(chan error, 1)
		go func() {
			done <- leader.InstallSnapshot("", to, &raft.InstallSnapshotRequest{Size: int64(len(snapshot))}, &installed, bytes.NewReader(snapshot))
		}()
		for ; len(done) == 0; time.Sleep(100 * time.Millisecond) {
			began := time.Now()
			require.NoError(t, leader.AppendEntries("", to, &raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{}))
			require.Less(t, time.Since(began), 200*time.Millisecond)
		}
		require.NoError(t, <-done)
		require.True(t, installed.Success)
	})
}

func TestABatchLargerThanAMessageArrivesInOrder(t *testing.T) {
	longtest.Skip(t)
	batch := raft.AppendEntriesRequest{LeaderCommitIndex: 12}
	for i := range uint64(12) {
		batch.Entries = append(batch.Entries, &raft.Log{Index: i + 1, Term: i + 1, Data: make([]byte, []int{state.MaxEntry, 10, 1000}[i%3])})
	}
	synctest.Test(t, func(t *testing.T) {
		var last uint64
		leader, to := linkedVoters(t, func(rpc raft.RPC) any {
			r := rpc.Command.(*raft.AppendEntriesRequest)
			end := last + uint64(len(r.Entries))
			follows := r.PrevLogEntry == last && r.PrevLogTerm == last && r.Entries[0].Index == last+1 && r.LeaderCommitIndex == end
			if follows {
				last = end
			}
			return &raft.AppendEntriesResponse{Success: follows, LastLog: last}
		})
		for _, isNew := range []bool{true, false} {
			var got raft.AppendEntriesResponse
			require.NoError(t, leader.AppendEntries("", to, &batch, &got))
			require.Equal(t, raft.AppendEntriesResponse{Success: isNew, LastLog: 12}, got)
		}
	})
}

func TestTheLargestStatusArrives(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	var status Status
	for _, c := range largeState(maptest.Stores).Chains {
		status.Below = append(status.Below, ChainStatus{Chain: *c, Next: "waits for store " + c.Config.Tail().String()})
	}
	synctest.Test(t, func(t *testing.T) {
		servers := linkedServers(t)
		transport.HandleJSON(servers[1].cfg.Network.Endpoint, OrderService, chain.AllRoles, maxOrder, func(_ context.Context, _ transport.Peer, r orderRequest) (json.RawMessage, error) {
			b, err := r.encode(Outcome{Status: &status})
			t.Logf("%d MB", len(b)/1e6)
			return b, err
		})
		out, err := SendOrder(t.Context(), servers[0].cfg.Network.Endpoint, chain.NodeID{2}, Order{})
		require.NoError(t, err)
		require.Equal(t, len(status.Below), len(out.Status.Below))
	})
	plain, err := new(orderRequest).encode(Outcome{Status: &Status{Below: status.Below[:1000]}})
	require.NoError(t, err)
	require.True(t, json.Valid(plain), "an older release reads only JSON")
}

// BenchmarkStep measures the parts of a leader's step.
func BenchmarkStep(b *testing.B) {
	for _, stores := range []int{maptest.Stores / 10, maptest.Stores} {
		st, limits := largeState(stores), state.DefaultLimits()
		limits.Rebalance = false
		s := &Server{obs: observer.New(observer.Config{Limits: &limits, Now: func() chain.Instant { return 1 }, Wake: func() {}})}
		infos := map[chain.StoreID]*StoreInfo{}
		for _, store := range st.Stores {
			infos[store.ID] = &StoreInfo{Free: 1 << 42, Sizes: map[chain.ChainID]int64{}}
		}
		for _, c := range st.Chains {
			for _, r := range c.Config.Serving {
				info, id := infos[r.Store], c.Config.Chain
				info.Replicas, info.Sizes[id] = append(info.Replicas, ReplicaInfo{Chain: id, Incarnation: r.Incarnation, Epoch: c.Config.Epoch}), 1<<35
			}
		}
		report := func() {
			for id, info := range infos {
				s.StoreAlive(id, *info)
			}
		}
		run := func(name string, f func()) {
			b.Run(fmt.Sprintf("disks=%d/%s", stores, name), func(b *testing.B) {
				for b.Loop() {
					f()
				}
			})
		}
		report()
		run("reports", report)
		s.obs.Lose(st.Stores[0].ID, true, "I/O error")
		obs := s.obs.Observed(st)
		cmds := state.Next(st, obs)
		run("observe", func() { s.obs.Observed(st) })
		run("plan", func() { state.Next(st, obs) })
		run("apply", func() {
			next := st.Clone()
			for _, c := range cmds {
				next.Apply(2, c)
			}
		})
		run("publish", func() { st.Map() })
		run("discard", func() { state.Unneeded(st, obs, s.obs.Confirm(), 1, 1) })
	}
}
