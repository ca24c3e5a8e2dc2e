package replicas

import (
	"fmt"
	"maps"

	"catena/chain"
	"catena/objectd/store"
)

// Amount is a number of chunks and their size.
type Amount struct{ Chunks, Bytes int64 }

func (a *Amount) add(size uint32) { a.Chunks, a.Bytes = a.Chunks+1, a.Bytes+int64(size) }

// Census has the numbers of chunks in the open stores. Stores that are not open count as lost.
type Census struct {
	// Below counts the chunks with fewer copies on serving replicas than the factor. Uncopied is the subset that stays below the
	// factor when the copies on joiners are included.
	Below, Uncopied Amount
	// Partial has the chunks that only some of the serving replicas have. A write that failed can leave such chunks.
	Partial Amount
	// Stores has the chunks of each store, including those of joiners and former members.
	Stores map[chain.StoreID]Amount
	// Chains has the chunks that all serving replicas of each chain have.
	Chains map[chain.ChainID]Amount
}

// Count counts the chunks. It does not read their contents.
func (s *Stores) Count() (Census, error) {
	c := Census{Stores: map[chain.StoreID]Amount{}, Chains: map[chain.ChainID]Amount{}}
	sizes := map[address]chunkSizes{}
	for at, found := range s.found {
		if found.Kind != chain.KindData {
			continue
		}
		chunks, err := listSizes(s.stores[at.store], at.key)
		if err != nil {
			return c, fmt.Errorf("replicas: list %s on store %s: %w", at.key, at.store, err)
		}
		sum := c.Stores[at.store]
		for _, size := range chunks {
			sum.add(size)
		}
		sizes[at], c.Stores[at.store] = chunks, sum
	}
	for id, cfg := range s.m.Chains {
		of := func(replicas []chain.ReplicaID) (all []chunkSizes) {
			for _, r := range replicas {
				if chunks, ok := sizes[address{r.Store, store.Key{Chain: id, Incarnation: r.Incarnation}}]; ok {
					all = append(all, chunks)
				}
			}
			return all
		}
		c.Chains[id] = c.addChain(int(cfg.Factor), of(cfg.Serving), of(cfg.Syncing))
	}
	return c, nil
}

// chunkSizes has the size of each chunk of a replica.
type chunkSizes map[chain.ChunkID]uint32

func listSizes(st *store.Store, key store.Key) (chunkSizes, error) {
	sizes := chunkSizes{}
	for after, more := (chain.ChunkID{}), true; more; {
		chunks, next, err := st.List(key, after, 128)
		if err != nil {
			return nil, err
		}
		for _, chunk := range chunks {
			after = chunk.Header.ID
			sizes[after] = chunk.Header.Size
		}
		more = next && len(chunks) > 0
	}
	return sizes, nil
}

// addChain counts the chunks of a chain, and returns those that all serving replicas have.
func (c *Census) addChain(factor int, serving, joining []chunkSizes) (common Amount) {
	union := chunkSizes{}
	for _, chunks := range serving {
		maps.Copy(union, chunks)
	}
	for id, size := range union {
		n := countCopies(id, serving)
		if n < len(serving) {
			c.Partial.add(size)
		} else {
			common.add(size)
		}
		if n < factor {
			c.Below.add(size)
		}
		if n+countCopies(id, joining) < factor {
			c.Uncopied.add(size)
		}
	}
	return common
}

func countCopies(id chain.ChunkID, replicas []chunkSizes) (n int) {
	for _, chunks := range replicas {
		if _, ok := chunks[id]; ok {
			n++
		}
	}
	return n
}
