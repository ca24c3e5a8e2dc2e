package replicas

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"catena/chain"
	"catena/objectd/store"
)

// Snapshot has the chunks of the data replicas in some stores. All other stores count as lost.
type Snapshot struct {
	// Map names the members and joiners of each chain.
	Map *chain.Map
	// chunks omits the replicas without chunks.
	chunks map[address]chunkSizes
	// stores has the stores that were listed.
	stores map[chain.StoreID]bool
}

// chunkSizes has the size of each chunk of a replica.
type chunkSizes map[chain.ChunkID]uint32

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

// AddStore lists the chunks of an open store, which may be in use. It reads the store's index, not the counters behind the status.
func (s *Snapshot) AddStore(id chain.StoreID, st *store.Store) error {
	s.markListed(id)
	for key := range st.Contents() {
		// A replica is gone if it has just been dropped, or belongs to a tablet.
		if err := s.addReplica(address{id, key}, st); err != nil && !errors.Is(err, store.ErrGone) {
			return err
		}
	}
	return nil
}

func (s *Snapshot) markListed(id chain.StoreID) {
	if s.stores == nil {
		s.stores, s.chunks = map[chain.StoreID]bool{}, map[address]chunkSizes{}
	}
	s.stores[id] = true
}

func (s *Snapshot) addReplica(at address, st *store.Store) error {
	sizes := chunkSizes{}
	for after, more := (chain.ChunkID{}), true; more; {
		chunks, next, err := st.List(at.key, after, 128)
		if err != nil {
			return fmt.Errorf("replicas: list %s on store %s: %w", at.key, at.store, err)
		}
		for _, chunk := range chunks {
			after = chunk.Header.ID
			sizes[after] = chunk.Header.Size
		}
		more = next && len(chunks) > 0
	}
	if len(sizes) > 0 {
		s.chunks[at] = sizes
	}
	return nil
}

// RemoveStores removes the stores with the given ids.
func (s *Snapshot) RemoveStores(stores []string) {
	maps.DeleteFunc(s.stores, func(id chain.StoreID, _ bool) bool { return slices.Contains(stores, id.String()) })
	maps.DeleteFunc(s.chunks, func(at address, _ chunkSizes) bool { return !s.stores[at.store] })
}

// copies has the chunks of the members and joiners of a chain, without those on lost stores.
type copies struct {
	factor           int
	serving, joining []chunkSizes
}

func (s *Snapshot) copiesOf(id chain.ChainID) copies {
	of := func(replicas []chain.ReplicaID) (all []chunkSizes) {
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
