package client

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/transport/transporttest"

	"github.com/stretchr/testify/require"
)

// chainMap returns a map with one chain, whose members are on the nodes with these indexes.
func chainMap(version uint64, members ...int) *chain.Map {
	m := testMap(version)
	for i, n := range m.Nodes {
		m.Stores = append(m.Stores, chain.Store{ID: chain.StoreID{byte(i + 1)}, Node: n.ID})
	}
	cfg := chain.Config{Chain: 1, Kind: chain.KindData, Epoch: chain.Epoch{N: version}, Factor: 2, MinAck: 2}
	for _, i := range members {
		cfg.Serving = append(cfg.Serving, chain.ReplicaID{Store: m.Stores[i].ID, Incarnation: 1})
	}
	cfg.Settled, cfg.Recoverable = cfg.Serving, cfg.Serving
	m.Chains = map[chain.ChainID]chain.Config{1: cfg}
	return m
}

// startSaving starts node 1 as a member of the chain.
func startSaving(t *testing.T, save func(*chain.Map) error) *Client {
	m := chainMap(1, 0, 1)
	c, err := Start(Config{Endpoint: listen(t, transporttest.NewNetwork(), 1), Cluster: cluster, Self: m.Nodes[1], Map: m, Save: save})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// versionAfter waits, and returns the version of the map in use.
func (c *Client) versionAfter(d time.Duration) uint64 {
	time.Sleep(d)
	synctest.Wait()
	return c.Map().Version
}

func TestAMapIsSavedBeforeItIsUsedUnlessTheDiskHangs(t *testing.T) {
	for name, change := range map[string]func(*chain.Map){
		"address":        func(m *chain.Map) { m.Nodes[2].Address = "elsewhere" },
		"failed store":   func(m *chain.Map) { m.Stores[0].State = chain.StoreFailed },
		"feature level":  func(m *chain.Map) { m.Feature++ },
		"new chain":      func(m *chain.Map) { m.Chains[2] = chain.Config{} },
		"started":        func(m *chain.Map) { m.Started = map[chain.ChainID]bool{1: true} },
		"restore":        func(m *chain.Map) { m.Version = chain.FirstOfRecovery(1) },
		"replica leaves": func(m *chain.Map) { *m = *chainMap(m.Version, 0, 2) },
		"replica is discarded": func(m *chain.Map) {
			m.Discarded = map[chain.ChainID][]chain.ReplicaID{1: {{Store: m.Stores[1].ID, Incarnation: 2}}}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			disk := make(chan struct{})
			defer close(disk)
			c := startSaving(t, func(*chain.Map) error { <-disk; return nil })
			c.received.offer(chainMap(2, 0, 1, 2))
			require.EqualValues(t, 2, c.versionAfter(0))
			m := chainMap(3, 0, 1, 2)
			change(m)
			c.received.offer(m)
			require.EqualValues(t, 2, c.versionAfter(saveWait/2), name)
			began := time.Now()
			disk <- struct{}{}
			require.Zero(t, time.Since(began), "%s: the save waited for its batch", name)
			require.Equal(t, m.Version, c.versionAfter(0), name)
			c.received.offer(testMap(m.Version + 1))
			require.Equal(t, m.Version+1, c.versionAfter(saveWait), name)
		})
	}
}

func TestRoutineChangesAreSavedInBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		saves := make(chan uint64, 100)
		c := startSaving(t, func(m *chain.Map) error { saves <- m.Version; return nil })
		for version := uint64(2); version <= 6; version++ {
			c.received.offer(chainMap(version, 1, 2))
			require.Equal(t, version, c.versionAfter(0))
			time.Sleep(saveDelay * 3 / 10)
		}
		require.Len(t, saves, 1)
		require.EqualValues(t, 5, <-saves)
		c.Close()
		require.Len(t, saves, 1)
		require.EqualValues(t, 6, <-saves)
	})
}

func TestARoutineChangeKeepsAMemberAndPromotesNoLocalReplica(t *testing.T) {
	c := &Client{cfg: Config{Self: testMap(1).Nodes[1]}}
	c.saved.offer(chainMap(1, 0))
	require.True(t, c.isRoutine(chainMap(2, 0, 2)))
	require.False(t, c.isRoutine(chainMap(2, 2)))
	require.False(t, c.isRoutine(chainMap(2, 0, 1)))
}

func TestAFailedSaveIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		saves := make(chan uint64, 100)
		c := startSaving(t, func(m *chain.Map) error {
			if saves <- m.Version; len(saves) < 3 {
				return syscall.ENOSPC
			}
			return nil
		})
		c.received.offer(chainMap(2, 2))
		require.EqualValues(t, 2, c.versionAfter(saveDelay/2))
		require.Len(t, saves, 1)
		time.Sleep(10 * saveDelay)
		require.Len(t, saves, 3)
	})
}
