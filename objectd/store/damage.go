package store

import (
	"cmp"
	"slices"
	"sync"

	"catena/chain"
	"catena/objectd/store/internal/format"
)

// DamagedChunk is a sealed chunk that a read found damaged. It is kept and listed, and its
// intact blocks can still be read. Its id may be reserved again: sealing a good copy
// quarantines the damaged one, in the same record.
type DamagedChunk struct {
	Key Key
	ID  chain.ChunkID
	Why string
}

// damaged holds the chunks that reads since Open found damaged.
type damaged struct {
	mu  sync.Mutex
	why map[damagedKey]string
	// affected has the replicas that have had a chunk in why.
	affected map[Key]bool
	// unchanged is set by takeChanged, and cleared when a chunk is added or removed.
	unchanged bool
}

type damagedKey struct {
	key Key
	id  chain.ChunkID
}

func (d *damaged) note(k Key, id chain.ChunkID, why string) (known bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.why == nil {
		d.why, d.affected = map[damagedKey]string{}, map[Key]bool{}
	}
	d.affected[k] = true
	_, known = d.why[damagedKey{k, id}]
	d.why[damagedKey{k, id}] = why
	d.unchanged = d.unchanged && known
	return known
}

// forget removes chunks that were deleted or replaced.
func (d *damaged) forget(k Key, ids ...chain.ChunkID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	before := len(d.why)
	for _, id := range ids {
		delete(d.why, damagedKey{k, id})
	}
	d.unchanged = d.unchanged && len(d.why) == before
}

func (d *damaged) forgetReplica(k Key) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.affected, k)
	for dk := range d.why {
		if dk.key == k {
			delete(d.why, dk)
			d.unchanged = false
		}
	}
}

// takeChanged reports whether chunks were added or removed since its last call. The first call returns true.
func (d *damaged) takeChanged() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	changed := !d.unchanged
	d.unchanged = true
	return changed
}

func (d *damaged) get(k Key, id chain.ChunkID) (why string, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	why, ok = d.why[damagedKey{k, id}]
	return why, ok
}

// countDamaged returns the number of damaged chunks in the replicas that Config.IsNeeded accepts.
func (s *Store) countDamaged() (n int) {
	s.damaged.mu.Lock()
	defer s.damaged.mu.Unlock()
	for k := range s.damaged.why {
		if s.cfg.IsNeeded == nil || s.cfg.IsNeeded(k.key) {
			n++
		}
	}
	return n
}

// IsDamaged reports whether Damaged would return a chunk.
func (s *Store) IsDamaged(k Key, id chain.ChunkID) bool {
	_, damaged := s.damaged.get(k, id)
	return damaged
}

// HadDamagedChunk reports whether a read since Open found a chunk of a replica damaged, even one that was then replaced or removed.
func (s *Store) HadDamagedChunk(k Key) bool {
	s.damaged.mu.Lock()
	defer s.damaged.mu.Unlock()
	return s.damaged.affected[k]
}

// Damaged returns the chunks that reads since Open found damaged and that are not replaced yet,
// ordered by replica and id.
func (s *Store) Damaged() []DamagedChunk {
	s.damaged.mu.Lock()
	out := make([]DamagedChunk, 0, len(s.damaged.why))
	for k, why := range s.damaged.why {
		out = append(out, DamagedChunk{Key: k.key, ID: k.id, Why: why})
	}
	s.damaged.mu.Unlock()
	slices.SortFunc(out, func(a, b DamagedChunk) int {
		return cmp.Or(a.Key.Compare(b.Key), a.ID.Compare(b.ID))
	})
	return out
}

// badBlock returns the index of the first block that does not match its checksum, or -1. b is a
// part of the extent that begins at from.
func (c *sealedChunk) badBlock(b []byte, from uint32) int {
	for i := 0; i < len(b); i += sumBlock {
		n := (int(from) + i) / sumBlock
		if format.Sum(0, b[i:min(i+sumBlock, len(b))]) != c.sums[n] {
			return n
		}
	}
	return -1
}
