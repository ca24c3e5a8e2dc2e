package objectd

import (
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// Regression: a directory had lost its store's files but not its identity. It started
// with empty replicas, which the chains trusted, and the good copies were overwritten.
func TestOnlyJoinersStartEmptyOnADiskThatLostItsFiles(t *testing.T) {
	id := chain.ReplicaID{Store: chain.StoreID{1}, Incarnation: firstIncarnation}
	first := chain.Config{Chain: 1, Epoch: chain.Epoch{N: 1}, Serving: []chain.ReplicaID{id}}
	later := chain.Config{Chain: 1, Epoch: chain.Epoch{N: 3}, Prev: chain.Epoch{N: 2}, Serving: []chain.ReplicaID{id}}
	joining := chain.Config{Chain: 1, Epoch: chain.Epoch{N: 3}, Prev: chain.Epoch{N: 2}, Syncing: []chain.ReplicaID{id}}
	tests := []struct {
		name string
		d    *disk
		c    chain.Config
		want bool
	}{
		{"first configuration", &disk{}, first, true},
		{"first configuration, disk lost its files", &disk{blank: true, refilled: true}, first, false},
		{"later configuration", &disk{}, later, false},
		{"later configuration, blank disk", &disk{blank: true}, later, true},
		{"later configuration, disk lost its files", &disk{blank: true, refilled: true}, later, false},
		{"joiner, disk lost its files", &disk{blank: true, refilled: true}, joining, true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			require.Equal(t, tt.want, tt.d.mayStartEmpty(&tt.c, id, &chain.Map{}))
		})
	}
}

// Regression: nothing on a host with one store knew that its empty directory once had replicas. They
// began empty and served.
func TestOnlyJoinersStartEmptyOnceAChainHasStarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, 1)
		n := h.start()
		synctest.Wait() // the first round would repeat the reports
		m := chainsOn(1, 1, on(0), on(1))
		m.Started = map[chain.ChainID]bool{indexChain: true, dataChain: true}
		n.SetMap(m)
		for c := range m.Chains {
			require.Nil(t, n.replicas.lookup(address{c, on(0)}))
			require.Equal(t, 1, h.master.lost(on(0), c))
		}

		joiner := chain.ReplicaID{Store: on(0).Store, Incarnation: 2}
		next := chainsOn(2, 2, on(1))
		next.Started = m.Started
		c := next.Chains[indexChain]
		c.Syncing = []chain.ReplicaID{joiner}
		next.Chains[indexChain] = c
		n.SetMap(next)
		require.NotNil(t, n.replicas.lookup(address{indexChain, joiner}))
		h.stop()
	})
}

// Masters on other nodes can restart, or get a voter, while this node has no new map.
func TestAMissingMemberIsReportedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, 1)
		m := chainsOn(1, 1, on(0), on(1))
		m.Started = map[chain.ChainID]bool{indexChain: true}
		h.start().SetMap(m)
		time.Sleep(5 * time.Second)
		require.Greater(t, h.master.lost(on(0), indexChain), 3)
		h.stop()
	})
}

// A member may never see the first configuration of a chain that was added while another member was about to fail.
func TestMembersOfAPendingChainStartEmptyInAnyEpoch(t *testing.T) {
	d, c := &disk{refilled: true}, chainsOn(2, 2, on(0), on(1)).Chains[dataChain]
	require.False(t, d.mayStartEmpty(&c, on(0), &chain.Map{}))
	require.True(t, d.mayStartEmpty(&c, on(0), &chain.Map{Pending: map[chain.ChainID]bool{dataChain: true}}))
}
