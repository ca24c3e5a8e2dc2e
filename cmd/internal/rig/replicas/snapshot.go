package replicas

import (
	"fmt"
	"maps"
	"slices"

	"catena/chain"
	"catena/cmd/internal/node/census"
	"catena/objectd/store"
)

// Snapshot has the chunks of the data replicas in some stores. All other stores count as lost.
type Snapshot struct {
	// Map names the members and joiners of each chain.
	Map *chain.Map
	// chunks omits the replicas without chunks.
	chunks map[address]census.Sizes
	// stores has the stores that were listed.
	stores map[chain.StoreID]bool
}

// Snapshot lists the chunks of the open stores. It does not read their contents.
func (s *Stores) Snapshot() (*Snapshot, error) {
	out := &Snapshot{Map: s.m}
	for id, st := range s.stores {
		if err := out.AddStore(id, st); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// AddStore lists the chunks of an open store, which may be in use.
func (s *Snapshot) AddStore(id chain.StoreID, st *store.Store) error {
	found, err := census.List(st)
	if err != nil {
		return fmt.Errorf("replicas: store %s: %w", id, err)
	}
	s.add(id, found)
	return nil
}

// Merge adds the stores of an encoded census.Report. Its map, if it has one, replaces s.Map.
func (s *Snapshot) Merge(body []byte) error {
	report, err := census.Decode(body)
	if err != nil {
		return err
	}
	if report.Map != nil {
		s.Map = report.Map
	}
	for id, found := range report.Stores {
		s.add(id, found)
	}
	return nil
}

func (s *Snapshot) add(id chain.StoreID, found census.Replicas) {
	if s.stores == nil {
		s.stores, s.chunks = map[chain.StoreID]bool{}, map[address]census.Sizes{}
	}
	s.stores[id] = true
	for key, sizes := range found {
		s.chunks[address{id, key}] = sizes
	}
}

// RemoveStores removes the stores with the given ids.
func (s *Snapshot) RemoveStores(stores []string) {
	maps.DeleteFunc(s.stores, func(id chain.StoreID, _ bool) bool { return slices.Contains(stores, id.String()) })
	maps.DeleteFunc(s.chunks, func(at address, _ census.Sizes) bool { return !s.stores[at.store] })
}

// copies has the chunks of the members and joiners of a chain, without those on lost stores.
type copies struct {
	factor           int
	serving, joining []census.Sizes
}

func (s *Snapshot) copiesOf(id chain.ChainID) copies {
	of := func(replicas []chain.ReplicaID) (all []census.Sizes) {
		for _, r := range replicas {
			if s.stores[r.Store] {
				all = append(all, s.chunks[address{r.Store, store.Key{Chain: id, Incarnation: r.Incarnation}}])
			}
		}
		return all
	}
	cfg := s.Map.Chains[id]
	return copies{int(cfg.Factor), of(cfg.Serving), of(cfg.Syncing)}
}

// CheckEqual returns an error unless both snapshots have the same chunks in the same replicas.
func (s *Snapshot) CheckEqual(o *Snapshot) error {
	if !maps.Equal(s.stores, o.stores) {
		return fmt.Errorf("replicas: the snapshots have the stores %v and %v", s.stores, o.stores)
	}
	for at := range merged(s.chunks, o.chunks) {
		if a, b := s.chunks[at], o.chunks[at]; !maps.Equal(a, b) {
			return fmt.Errorf("replicas: the snapshots of %s on store %s differ, with %d and %d chunks", at.key, at.store, len(a), len(b))
		}
	}
	return nil
}

// merged returns the union of some maps.
func merged[M ~map[K]V, K comparable, V any](all ...M) M {
	union := M{}
	for _, m := range all {
		maps.Copy(union, m)
	}
	return union
}
