package store

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"catena/chain"
	"catena/objectd/store/internal/counts"
	"catena/objectd/store/internal/openchunk"
)

// replicaTable holds the replicas of a store. Lock order: a replica's mu comes before the table's, because updateMemory removes
// a replica while it holds the former.
type replicaTable struct {
	status *status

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

// find returns a replica for an operation. It returns an error if the store is unusable, or if the replica is dropped or missing.
func (t *replicaTable) find(op string, k Key, kind chain.Kind) (*replica, error) {
	if err := t.status.usable(); err != nil {
		return nil, err
	}
	r := t.get(k)
	if r == nil || r.kind != kind {
		return nil, &Error{Kind: ErrGone, Op: op, Key: k}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.dropped {
		return nil, &Error{Kind: ErrGone, Op: op, Key: k}
	}
	return r, nil
}

// openChunk returns a reserved chunk and its replica.
func (t *replicaTable) openChunk(op string, k Key, id chain.ChunkID) (*replica, *openchunk.Chunk, error) {
	r, err := t.find(op, k, chain.KindData)
	if err != nil {
		return nil, nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.open[id] == nil {
		return nil, nil, &Error{Kind: ErrGone, Op: op, Key: k, Chunk: id}
	}
	return r, r.open[id], nil
}

// load reads the metadata of each replica from the rows.
func (t *replicaTable) load(db pebble.Reader) error {
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: []byte{keyReplica}, UpperBound: []byte{keyReplica + 1}})
	if err != nil {
		return err
	}
	for ok := it.First(); ok && err == nil; {
		k, sub, rest, good := parseReplicaKey(it.Key())
		if !good || sub != subMeta || len(rest) != 1 {
			ok = it.SeekGE(replicaKey(k, subEnd))
			continue
		}
		err = t.loadMeta(k, rest[0], it.Value())
		ok = it.Next()
	}
	if err := errors.Join(err, it.Error(), it.Close()); err != nil {
		return err
	}
	for k, r := range t.byKey {
		if r.kind == 0 {
			return &Error{Kind: ErrDamaged, Op: "open", Key: k, Detail: "the rows do not record its kind"}
		}
	}
	return nil
}

func (t *replicaTable) loadMeta(k Key, what byte, v []byte) (err error) {
	r := t.get(k)
	if r == nil {
		r = newReplica(k, 0)
		t.add(r)
	}
	switch what {
	case metaKind:
		if len(v) == 1 {
			r.kind = chain.Kind(v[0])
		}
	case metaState:
		r.state = slices.Clone(v)
	case metaApplied:
		r.applied, err = decodeApplied(v)
	case metaShare:
		var sh *share
		sh, err = decodeShare(v)
		r.share.Store(sh)
	case metaReflects:
		r.reflected, err = parseUvarint(v)
	}
	return err
}
