package redundancy

import (
	"testing"

	"catena/chain"
	"catena/master"
	"catena/master/state"
	"catena/objectd"

	"github.com/stretchr/testify/require"
)

// codedCluster returns a cluster with one group of 4+2 on the chains 1 to 6. Each shard has 100 bytes, and chunks has their
// number at each position. A position with a negative number does not report.
func codedCluster(down, rebuilding []chain.ChainID, chunks ...int64) *Cluster {
	m, report := &chain.Map{Chains: map[chain.ChainID]chain.Config{}}, objectd.CopyReport{}
	for i, n := range chunks {
		id, r := chain.ChainID(i+1), chain.ReplicaID{Store: chain.StoreID{byte(i + 1)}, Incarnation: 1}
		m.Chains[id] = chain.Config{Chain: id, Kind: chain.KindCoded, Factor: 1, Serving: []chain.ReplicaID{r}, Shard: chain.Shard{Code: chain.DefaultCode, Number: uint8(i)}}
		if n >= 0 {
			report.Replicas = append(report.Replicas, objectd.Contents{Chain: id, Replica: r, Chunks: n, Bytes: 100 * n, Size: 100 * n})
		}
	}
	group := state.GroupStatus{ID: 1, Code: chain.DefaultCode, Down: down, Rebuilding: rebuilding}
	return New(&master.Status{Factor: 3, Coding: &master.CodingStatus{TabletFactor: 4, Groups: []state.GroupStatus{group}}}, m, []objectd.CopyReport{report})
}

func TestChunksThatLackShards(t *testing.T) {
	type ids = []chain.ChainID
	for name, c := range map[string]struct {
		cluster *Cluster
		want    Lacking
	}{
		"complete":            {codedCluster(nil, nil, 10, 10, 11, 10, 10, 10), Lacking{}},
		"silent position":     {codedCluster(nil, nil, 10, 10, -1, 10, 10, 10), Lacking{Uncounted: 1}},
		"two down":            {codedCluster(ids{1, 2}, nil, -1, -1, 11, 10, 10, 10), Lacking{Chunks: 10, Bytes: 4000}},
		"rebuilding":          {codedCluster(nil, ids{1}, 7, 10, 10, 10, 10, 10), Lacking{Chunks: 3, Bytes: 1200}},
		"rebuild not started": {codedCluster(nil, ids{1, 2}, 7, -1, 10, 10, 10, 10), Lacking{Chunks: 10, Bytes: 4000}},
		"two rebuilding":      {codedCluster(nil, ids{1, 2}, 7, 4, 10, 10, 10, 10), Lacking{Chunks: 6, Bytes: 2400, Uncounted: 1}},
		"down and rebuilding": {codedCluster(ids{2}, ids{1}, 7, -1, 10, 10, 10, 10), Lacking{Chunks: 10, Bytes: 4000}},
	} {
		require.Equal(t, c.want, c.cluster.LackingShards(), name)
		require.Zero(t, c.cluster.BelowFactor(), name)
	}
}

func TestARebuildHasTheSizeOfItsSiblings(t *testing.T) {
	c := codedCluster(nil, []chain.ChainID{1}, 7, 10, 10, 10, 10, 10)
	require.EqualValues(t, 300, c.Estimate([]state.Move{{Chain: 1, Kind: chain.KindCoded, To: chain.StoreID{1}}}).Bytes)
}

func TestARebuildIsEstimatedAtItsObservedRate(t *testing.T) {
	c, to := codedCluster(nil, []chain.ChainID{1}, 4, 10, 10, 10, 10, 10), chain.StoreID{1}
	c.rates[to] = objectd.CopyRate{Bytes: 30, Current: true, Yields: true}
	want := Estimate{Bytes: 600, Seconds: 20, Rate: 30, Basis: Measured, Yields: true}
	require.Equal(t, want, c.Estimate([]state.Move{{Chain: 1, Kind: chain.KindCoded, To: to}}))
}
