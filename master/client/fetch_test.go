package client

import (
	"context"
	"encoding/json"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/mapcodec"
	"catena/chain/mapcodec/maptest"
	"catena/chain/transport"
	"catena/chain/transport/retry"
	"catena/chain/transport/transporttest"
)

// largeMap returns version 2 of testMap, with many chains and two voters.
func largeMap(stores int) *chain.Map {
	m := maptest.New(cluster, stores)
	m.Version, m.Nodes = 2, testMap(1).Nodes
	m.Nodes[1].Voter = true
	return m
}

func startWith(t *testing.T, net *transporttest.Network, i int, m *chain.Map) *Client {
	c, err := Start(Config{Endpoint: listen(t, net, i), Cluster: cluster, Self: m.Nodes[i], Map: m})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// requireMap waits, and returns the bytes that all nodes have sent meanwhile.
func requireMap(t *testing.T, net *transporttest.Network, c *Client, want *chain.Map, d time.Duration) int {
	t.Helper()
	before := net.Sent()
	require.Equal(t, want.Version, c.versionAfter(d))
	require.True(t, reflect.DeepEqual(want, c.Map()), "the maps differ")
	return int(net.Sent() - before)
}

func slowNetwork(rate int) *transporttest.Network {
	net := transporttest.NewNetwork()
	net.SetRate(int64(rate))
	net.SetDelay(time.Millisecond)
	return net
}

func TestANodeGetsOneWholeMapAndThenChanges(t *testing.T) {
	stores := maptest.Stores
	if longtest.Short() {
		stores /= 20
	}
	synctest.Test(t, func(t *testing.T) {
		m := largeMap(stores)
		whole := len(mapcodec.Encode(nil, m))
		require.Less(t, whole, transport.MaxHead/2)
		net := slowNetwork(whole / 5)
		voters := []*Client{startWith(t, net, 0, m), startWith(t, net, 1, m)}
		c := startWith(t, net, 2, &chain.Map{Cluster: cluster, Version: 1, Nodes: m.Nodes})

		time.Sleep(time.Second)
		for _, v := range voters {
			_, err := transport.CallJSON[*chain.Map](t.Context(), c.cfg.Endpoint, v.cfg.Self.ID, 0, MapService, mapRequest{After: m.Version})
			require.NoError(t, err)
		}
		require.EqualValues(t, 1, c.versionAfter(time.Second), "the control lane has waited for the whole map")
		requireMap(t, net, c, m, 10*time.Second)
		require.Less(t, int(net.Sent()), whole*3/2)

		for i := range 3 {
			m = maptest.Next(m, 7)
			voters[i%2].received.offer(m)
			require.Less(t, requireMap(t, net, c, m, 100*time.Millisecond), 5000)
		}
	})
}

func TestANodeThatWasAwayGetsTheChangesThatItMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, stored := slowNetwork(1<<20), largeMap(12)
		voter, other, m := startWith(t, net, 0, stored), startWith(t, net, 1, stored), stored
		time.Sleep(time.Second)
		for id := range chain.ChainID(5) {
			m = maptest.Next(m, id+1)
			voter.received.offer(m)
			requireMap(t, net, other, m, time.Second)
		}
		require.Less(t, requireMap(t, net, startWith(t, net, 2, stored), m, time.Second), 20000)
	})
}

func TestAMapThatDiffersFromItsVersionIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, base := transporttest.NewNetwork(), largeMap(6)
		voter, c := startWith(t, net, 0, maptest.Next(base, 1)), startWith(t, net, 2, maptest.Next(base, 2))
		time.Sleep(time.Second)
		m := maptest.Next(voter.Map(), 3)
		voter.received.offer(m)
		requireMap(t, net, c, m, time.Second)
	})
}

func TestMapsPassBetweenReleases(t *testing.T) {
	type olderRequest struct {
		After uint64 `json:"after"`
	}
	synctest.Test(t, func(t *testing.T) {
		net, m := transporttest.NewNetwork(), largeMap(6)
		older := listen(t, net, 0)
		transport.HandleJSON(older, MapService, chain.AllRoles, maxMapRequest, func(ctx context.Context, _ transport.Peer, r olderRequest) (*chain.Map, error) {
			if r.After < m.Version {
				return m, nil
			}
			retry.Pause(ctx, time.Second)
			return nil, nil
		})
		c := start(t, net, 2, 1, nil)
		requireMap(t, net, c, m, 3*time.Second)
		for after, want := range map[uint64]*chain.Map{1: m, 2: nil} {
			got, err := transport.CallJSON[json.RawMessage](t.Context(), older, c.cfg.Self.ID, 0, MapService, olderRequest{after})
			require.NoError(t, err)
			text, err := json.Marshal(want)
			require.NoError(t, err)
			require.EqualValues(t, text, got)
		}
	})
}

func TestTheJournalDropsItsOldestChanges(t *testing.T) {
	at := func(version uint64) *chain.Map {
		return &chain.Map{Version: version, Tablets: []chain.Tablet{{Generation: version, End: make([]byte, maxJournal/4)}}}
	}
	var j journal
	for _, version := range []uint64{1, 2, 3, 5, 4, 6, 7} {
		j.advance(at(version))
	}
	for _, version := range []uint64{1, 2, 4, 7} {
		require.Empty(t, j.since(version).changes)
	}
	for _, version := range []uint64{3, 5, 6} {
		m, err := mapcodec.Decode(at(version), j.since(version).changes)
		require.NoError(t, err)
		require.EqualValues(t, 7, m.Tablets[0].Generation)
	}
}
