package store

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"catena/objectd/store/internal/counts"
)

// replicaTable holds the replicas of a store. Lock order: a replica's mu comes before the table's, because settle removes
// a replica while it holds the former.
type replicaTable struct {
	mu sync.RWMutex
	// byKey may be read without mu until Open returns.
	byKey map[Key]*replica
	// shareIndex is set once Open has loaded the replicas.
	shareIndex atomic.Pointer[shareIndex]
}

// get returns a replica, or nil.
func (t *replicaTable) get(k Key) *replica {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.byKey[k]
}

// add adds a replica, and returns false if its key is in use.
func (t *replicaTable) add(r *replica) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byKey[r.key] != nil {
		return false
	}
	t.byKey[r.key] = r
	return true
}

func (t *replicaTable) remove(k Key) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.byKey, k)
}

// list returns the replicas sorted by key.
func (t *replicaTable) list() []*replica {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.SortedFunc(maps.Values(t.byKey), func(a, b *replica) int { return a.key.Compare(b.key) })
}

// firstPending returns the number of the oldest record with a pending entry, but at most limit.
func (t *replicaTable) firstPending(limit uint64) uint64 {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, r := range t.byKey {
		if p := r.firstPending.Load(); p != 0 && p < limit {
			limit = p
		}
	}
	return limit
}

// wakeAll wakes the goroutines that wait for an entry, after the log has ended.
func (t *replicaTable) wakeAll() {
	for _, r := range t.list() {
		r.mu.Lock()
		r.changed.Broadcast()
		r.mu.Unlock()
	}
}

func (t *replicaTable) tallies() map[Key]counts.Tally {
	out := map[Key]counts.Tally{}
	for _, r := range t.list() {
		r.tallyMu.Lock()
		out[r.key] = r.tally
		r.tallyMu.Unlock()
	}
	return out
}

func (t *replicaTable) shares() map[Key]*share {
	shares := map[Key]*share{}
	for _, r := range t.list() {
		if sh := r.share.Load(); sh != nil {
			shares[r.key] = sh
		}
	}
	return shares
}

// indexShares must be called after a share has changed.
func (t *replicaTable) indexShares() { t.shareIndex.Store(new(newShareIndex(t.shares()))) }

func (t *replicaTable) parseOwnedKey(key []byte) (k Key, sub byte, rest []byte, ok bool) {
	return t.shareIndex.Load().parseOwnedKey(key)
}
