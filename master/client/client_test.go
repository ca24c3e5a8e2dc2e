package client

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/transport"
	"catena/chain/transport/transporttest"
	"catena/master"

	"github.com/stretchr/testify/require"
)

var cluster = chain.ClusterID{9}

// testMap returns a map with three nodes. Only the first one has a voter.
func testMap(version uint64) *chain.Map {
	m := &chain.Map{Cluster: cluster, Version: version}
	for i := range byte(3) {
		m.Nodes = append(m.Nodes, chain.Node{ID: chain.NodeID{i + 1}, Address: fmt.Sprint("node", i), Roles: chain.AllRoles, Voter: i == 0})
	}
	return m
}

func listen(t *testing.T, net *transporttest.Network, i int) *transport.Endpoint {
	return listenAs(t, net, testMap(1).Nodes[i])
}

func listenAs(t *testing.T, net *transporttest.Network, n chain.Node) *transport.Endpoint {
	e, err := transport.New(transport.Config{
		Self: transport.Peer{Node: n.ID, Roles: n.Roles}, Cluster: cluster, Address: n.Address, Insecure: true, Dial: net.Dialer(n.Address),
	})
	require.NoError(t, err)
	l := net.Listen(n.Address)
	go func() { _ = e.Serve(l) }()
	t.Cleanup(func() { _ = e.Close() })
	return e
}

func start(t *testing.T, net *transporttest.Network, i int, version uint64, save func(*chain.Map) error) *Client {
	m := testMap(version)
	c, err := Start(Config{Endpoint: listen(t, net, i), Cluster: cluster, Self: m.Nodes[i], Map: m, Save: save})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

func TestAnyMasterServesTheMapWhileTheVotersAreDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := transporttest.NewNetwork()
		behind, ahead := start(t, net, 1, 5, nil), start(t, net, 2, 8, nil)
		time.Sleep(time.Minute)
		require.EqualValues(t, 8, behind.Map().Version)
		require.EqualValues(t, 8, ahead.Map().Version)
	})
}

func TestAMapOfAnotherClusterIsIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := transporttest.NewNetwork()
		foreign := testMap(2)
		foreign.Cluster = chain.ClusterID{8}
		start(t, net, 0, 1, nil).received.offer(foreign)
		c := start(t, net, 1, 1, nil)
		time.Sleep(5 * time.Second)
		require.EqualValues(t, 1, c.Map().Version)
	})
}

// The map calls the other node a voter with all roles. Only its certificate counts.
func TestAMapFromANodeWithoutTheMasterRoleIsIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, forged := transporttest.NewNetwork(), testMap(1<<62)
		self := forged.Nodes[0]
		self.Roles = chain.RoleStore | chain.RoleGateway
		liar, err := Start(Config{Endpoint: listenAs(t, net, self), Cluster: cluster, Self: self, Map: forged})
		require.NoError(t, err)
		defer liar.Close()
		c := start(t, net, 1, 1, nil)
		time.Sleep(time.Minute)
		require.EqualValues(t, 1, c.Map().Version)
	})
}

// fakeMaster counts what heartbeats have brought.
type fakeMaster struct {
	mu              sync.Mutex
	stores, reports int
	resend          bool
}

func (f *fakeMaster) serve(_ context.Context, _ transport.Peer, h master.Heartbeat) (master.Ack, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stores, f.reports = f.stores+len(h.Stores), f.reports+len(h.Reports)
	ack := master.Ack{Resend: f.resend}
	f.resend = false
	return ack, nil
}

// next returns the numbers of stores and reports that arrive within two seconds.
func (f *fakeMaster) next(resend bool) [2]int {
	f.mu.Lock()
	f.stores, f.reports, f.resend = 0, 0, resend
	f.mu.Unlock()
	time.Sleep(2 * time.Second)
	f.mu.Lock()
	defer f.mu.Unlock()
	return [2]int{f.stores, f.reports}
}

func TestNewsIsSentUntilAMasterHasIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, f := transporttest.NewNetwork(), &fakeMaster{}
		c := start(t, net, 1, 1, nil)
		c.StoreLost(chain.StoreID{1}, true, "I/O error")
		for n := range uint64(100) {
			c.Report(chain.Report{Kind: chain.ReportDamaged, Chain: 1, Epoch: chain.Epoch{N: n}})
		}
		time.Sleep(10 * time.Second)
		transport.HandleJSON(listen(t, net, 0), master.HeartbeatService, chain.AllRoles, master.MaxHeartbeat, f.serve)
		require.Equal(t, [2]int{1, 1}, f.next(false))
		require.Equal(t, [2]int{0, 0}, f.next(false))
		require.Equal(t, [2]int{1, 0}, f.next(true))
	})
}

func TestTheNewsOfALargeNodeFits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const disks, chains, reports = 60, 400, 1500
		net, f := transporttest.NewNetwork(), &fakeMaster{}
		c := start(t, net, 1, 1, nil)
		for d := range byte(disks) {
			info := master.StoreInfo{Sizes: map[chain.ChainID]int64{}}
			for id := range chain.ChainID(chains) {
				info.Replicas, info.Sizes[id] = append(info.Replicas, master.ReplicaInfo{Chain: id}), 1<<40
			}
			for i := range 20 {
				info.Replicas[i].Tablet = &chain.TabletStats{SizeKey: make([]byte, chain.MaxKey), LoadKey: make([]byte, chain.MaxKey)}
			}
			c.StoreAlive(chain.StoreID{d}, info)
		}
		for id := range chain.ChainID(reports) {
			c.Report(chain.Report{Kind: chain.ReportDamaged, Chain: id, Detail: strings.Repeat("x", 3000)})
		}
		transport.HandleJSON(listen(t, net, 0), master.HeartbeatService, chain.AllRoles, master.MaxHeartbeat, f.serve)
		require.Equal(t, [2]int{disks, reports}, f.next(false))
	})
}

func TestBusyStoresDelayNoOtherReportForLong(t *testing.T) {
	c, l := &Client{}, &link{}
	for turn := range byte(3) {
		for d := range byte(3) {
			c.StoreAlive(chain.StoreID{d}, master.StoreInfo{Replicas: make([]master.ReplicaInfo, 5000)})
		}
		c.StoreLost(chain.StoreID{3}, true, "I/O error")
		h, versions := c.nextHeartbeat(l)
		c.finishHeartbeat(l, &h, versions, true)
		require.Len(t, h.Stores, 2)
		require.Equal(t, []chain.StoreID{{turn}, {3}}, []chain.StoreID{h.Stores[0].ID, h.Stores[1].ID})
	}
}
