package maptest

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"

	"catena/chain"
)

// The size of the largest cluster that tests cover.
const (
	Stores  = 600
	Chains  = 1 << 16
	Tablets = 4096
)

// New returns a map with the given number of stores, and their share of Chains and Tablets. Ids are random, tablets have the longest
// keys, and each chain has three members and has discarded three others.
func New(cluster chain.ClusterID, stores int) *chain.Map {
	source := rand.NewChaCha8([32]byte{})
	rng := rand.New(source)
	random := func(n int) []byte {
		b := make([]byte, n)
		_, _ = source.Read(b) // never fails
		return b
	}
	m := &chain.Map{
		Cluster: cluster, Version: 1, Feature: chain.NewestFeature,
		Chains: map[chain.ChainID]chain.Config{}, Started: map[chain.ChainID]bool{}, Discarded: map[chain.ChainID][]chain.ReplicaID{},
	}
	for i := range stores {
		m.Stores = append(m.Stores, chain.Store{ID: chain.StoreID(random(16)), State: chain.StoreLive, Domain: [4]string{2: fmt.Sprint("host", i/12), 3: fmt.Sprint("disk", i%12)}})
	}
	keys := make([][]byte, Tablets*stores/Stores+1)
	for i := 1; i < len(keys)-1; i++ {
		keys[i] = random(len(chain.BucketID{}) + chain.MaxKey)
	}
	slices.SortFunc(keys[:len(keys)-1], bytes.Compare)
	for i := range Chains * stores / Stores {
		var replicas []chain.ReplicaID
		for len(replicas) < 6 {
			r := chain.ReplicaID{Store: m.Stores[rng.IntN(stores)].ID, Incarnation: 1 + rng.Uint64N(9)}
			if !slices.ContainsFunc(replicas, func(o chain.ReplicaID) bool { return o.Store == r.Store }) {
				replicas = append(replicas, r)
			}
		}
		id, members, prev := chain.ChainID(i+1), replicas[:3:3], chain.Epoch{N: rng.Uint64N(1000)}
		cfg := chain.Config{Chain: id, Kind: chain.KindData, Prev: prev, Epoch: prev.Next(), Serving: members, Settled: members, Recoverable: members, Factor: 3, MinAck: 2}
		if i+1 < len(keys) {
			cfg.Kind = chain.KindIndex
			m.Tablets = append(m.Tablets, chain.Tablet{ID: chain.TabletID(id), Chain: id, Generation: 1, Start: keys[i], End: keys[i+1]})
		}
		m.Chains[id], m.Started[id], m.Discarded[id] = cfg, true, replicas[3:]
	}
	return m
}

// Next returns the next version of a map, in which one chain has a new epoch.
func Next(m *chain.Map, id chain.ChainID) *chain.Map {
	cfg := m.Chains[id]
	cfg.Prev, cfg.Epoch = cfg.Epoch, cfg.Epoch.Next()
	next := m.WithConfig(cfg)
	next.Version++
	return next
}
