package replicas

import (
	"catena/chain"
	"catena/cmd/internal/node/census"
)

// Amount is a number of chunks and their size.
type Amount struct{ Chunks, Bytes int64 }

func (a *Amount) add(size uint32) { a.Chunks, a.Bytes = a.Chunks+1, a.Bytes+int64(size) }

// Census has the numbers of chunks in a Snapshot.
type Census struct {
	// Below counts the chunks with fewer copies on serving replicas than the factor. Uncopied is the subset that stays below the
	// factor when the copies on joiners are included.
	Below, Uncopied Amount
	// Partial has the chunks that only some of the serving replicas have. A write that failed can leave such chunks.
	Partial Amount
	// Stores has the chunks of each store, including those of joiners and former members.
	Stores map[chain.StoreID]Amount
}

// Count counts the chunks.
func (s *Snapshot) Count() Census {
	c := Census{Stores: map[chain.StoreID]Amount{}}
	for at, chunks := range s.chunks {
		sum := c.Stores[at.store]
		for _, size := range chunks {
			sum.add(size)
		}
		c.Stores[at.store] = sum
	}
	for id := range s.Map.Chains {
		c.addChain(s.copiesOf(id))
	}
	return c
}

func (c *Census) addChain(of copies) {
	for id, size := range merged(of.serving...) {
		if !of.isOnAllMembers(id) {
			c.Partial.add(size)
		}
		if countCopies(id, of.serving) < of.factor {
			c.Below.add(size)
		}
		if of.isUncopied(id) {
			c.Uncopied.add(size)
		}
	}
}

func (c copies) isOnAllMembers(id chain.ChunkID) bool {
	return len(c.serving) > 0 && countCopies(id, c.serving) == len(c.serving)
}

// isUncopied reports whether a member has a chunk, but members and joiners together have fewer copies than the factor.
func (c copies) isUncopied(id chain.ChunkID) bool {
	n := countCopies(id, c.serving)
	return n > 0 && n+countCopies(id, c.joining) < c.factor
}

func countCopies(id chain.ChunkID, replicas []census.Sizes) (n int) {
	for _, chunks := range replicas {
		if _, ok := chunks[id]; ok {
			n++
		}
	}
	return n
}
