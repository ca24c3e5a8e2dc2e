package damage

import (
	"cmp"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// Disk is the store whose damage is recorded.
type Disk struct {
	FS     vfs.FS
	Dir    string
	Logger *slog.Logger
	// Wake triggers a round of the store's maintenance.
	Wake func()
	Now  func() time.Time
}

// Chunks holds the chunks that reads since Open found damaged.
type Chunks struct {
	Disk
	// listed holds the chunks that listFile had at Open. It is immutable.
	listed map[Chunk]bool
	// reread is set when all chunks of the file have been read again. Only then may it be replaced.
	reread atomic.Bool
	// saved is the content of the file, or nil if it does not exist. Once reread is set, only Save uses it.
	saved []byte

	mu  sync.Mutex
	why map[Chunk]string
	// affected has the replicas that have had a chunk in why.
	affected map[storeerr.Key]bool
	// unchanged is set by takeChanged, and cleared when a chunk is added or removed.
	unchanged bool
}

// Chunk identifies a chunk of a replica.
type Chunk struct {
	Key storeerr.Key
	ID  chain.ChunkID
}

// Compare orders chunks by replica and id.
func (c Chunk) Compare(o Chunk) int { return cmp.Or(c.Key.Compare(o.Key), c.ID.Compare(o.ID)) }

// Note adds a chunk, and reports whether it was already known.
func (d *Chunks) Note(k storeerr.Key, id chain.ChunkID, why string) (known bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.why == nil {
		d.why, d.affected = map[Chunk]string{}, map[storeerr.Key]bool{}
	}
	d.affected[k] = true
	_, known = d.why[Chunk{k, id}]
	d.why[Chunk{k, id}] = why
	d.unchanged = d.unchanged && known
	return known
}

// Forget removes chunks that were deleted or replaced.
func (d *Chunks) Forget(k storeerr.Key, ids ...chain.ChunkID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	before := len(d.why)
	for _, id := range ids {
		delete(d.why, Chunk{k, id})
	}
	d.unchanged = d.unchanged && len(d.why) == before
}

// ForgetReplica removes the chunks of a dropped replica.
func (d *Chunks) ForgetReplica(k storeerr.Key) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.affected, k)
	for dk := range d.why {
		if dk.Key == k {
			delete(d.why, dk)
			d.unchanged = false
		}
	}
}

// takeChanged reports whether chunks were added or removed since its last call. The first call returns true.
func (d *Chunks) takeChanged() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	changed := !d.unchanged
	d.unchanged = true
	return changed
}

// Get returns why a chunk is damaged.
func (d *Chunks) Get(k storeerr.Key, id chain.ChunkID) (why string, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	why, ok = d.why[Chunk{k, id}]
	return why, ok
}

// Count returns the number of chunks in the replicas that isNeeded accepts. If that is nil, all count.
func (d *Chunks) Count(isNeeded func(storeerr.Key) bool) (n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for c := range d.why {
		if isNeeded == nil || isNeeded(c.Key) {
			n++
		}
	}
	return n
}

// HasAffected reports whether a chunk of a replica was ever in the set.
func (d *Chunks) HasAffected(k storeerr.Key) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.affected[k]
}

// All returns the chunks with their reasons.
func (d *Chunks) All() map[Chunk]string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.why)
}
