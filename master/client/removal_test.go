package client

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/transport"
	"catena/chain/transport/transporttest"
	"catena/master"
)

// Regression: a node that was removed while it was away deleted the last copies of some chains. After a power loss, the map
// still showed their other stores as live.
func TestARemovedNodeLearnsOfItOnlyWhenAllChainsAreComplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, removal := transporttest.NewNetwork(), testMap(8)
		removal.RemovedNodes, removal.Nodes = []chain.NodeID{removal.Nodes[2].ID}, removal.Nodes[:2]
		start(t, net, 1, 5, nil).received.offer(removal)
		removed := start(t, net, 2, 5, nil)
		time.Sleep(time.Minute)
		require.EqualValues(t, 5, removed.Map().Version, "there is no leader")

		var below atomic.Int64
		below.Store(1)
		leader := listen(t, net, 0)
		transport.HandleJSON(leader, master.HeartbeatService, chain.AllRoles, master.MaxHeartbeat,
			func(context.Context, transport.Peer, master.Heartbeat) (master.Ack, error) {
				return master.Ack{Leader: &master.LeaderAck{}}, nil
			})
		transport.HandleJSON(leader, master.OrderService, chain.AllRoles, master.MaxHeartbeat,
			func(context.Context, transport.Peer, master.Order) (master.Outcome, error) {
				return master.Outcome{Status: &master.Status{Leader: chain.StoreID{1}, Chains: 2, BelowFactor: int(below.Load())}}, nil
			})
		time.Sleep(time.Minute)
		require.EqualValues(t, 5, removed.Map().Version, "a chain lacks a copy")
		require.True(t, removed.IsRemovalWithheld())

		below.Store(0)
		time.Sleep(2 * time.Minute)
		require.EqualValues(t, 8, removed.Map().Version)
	})
}

func TestANodeThatIsShutOutGetsNoGossipKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, removed := testMap(8), chain.NodeID{9}
		m.Trust.Gossip, m.RemovedNodes, m.Nodes[2].Trust.Locked = chain.GossipKey{Number: 1, Key: []byte("secret")}, []chain.NodeID{removed}, true
		c := start(t, transporttest.NewNetwork(), 1, 5, nil)
		c.received.offer(m)
		for id, want := range map[chain.NodeID]chain.GossipKey{m.Nodes[0].ID: m.Trust.Gossip, m.Nodes[2].ID: {}, removed: {}} {
			for _, r := range []mapRequest{{}, {Format: 1, After: 5}, {Format: 1, Whole: true}} {
				reply, err := c.serveMap(t.Context(), transport.Peer{Node: id, Roles: chain.RoleGateway}, r)
				require.NoError(t, err)
				got, err := c.decodeMap(testMap(5), reply)
				require.NoError(t, err)
				require.Equal(t, want, got.Trust.Gossip)
			}
		}
	})
}
