package store

import (
	"bytes"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store/internal/counts"
	"catena/objectd/store/internal/openchunk"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/store/internal/wal"
)

// replica is the state of a replica in memory. The writer updates pending, applied and
// state in log order, after a batch has become durable. The replay does the same.
type replica struct {
	key  Key
	kind chain.Kind
	// share is nil until the replica is part of a split.
	share atomic.Pointer[share]

	// firstPending is the record number of the first pending entry, or 0. It is read
	// without mu to compute the replay position.
	firstPending atomic.Uint64
	// version changes whenever existing rows or chunks were replaced or deleted.
	version atomic.Uint64
	cache   rowCache
	// tallyMu guards tally. It is separate from mu, which may be held during a read of the disk.
	tallyMu sync.Mutex
	// tally equals what a scan of the replica's rows would find, as of the last published record.
	tally counts.Tally

	mu sync.Mutex
	// changed is signaled when an entry becomes pending, and when the store fails.
	changed *sync.Cond
	// queued counts the entries that are appended but not durable.
	queued int
	// pending holds the durable entries above applied, in order. Their seqs are
	// consecutive. Their records are never freed, and a replay starts before them.
	pending []pendingEntry
	applied index.Applied
	backlog backlog
	state   []byte
	// creating is set until the create record is published.
	creating bool
	// dropped is set when the replica's drop is queued, dropPublished when it is published.
	// Only the goroutine that publishes records uses dropPublished.
	dropped, dropPublished bool
	// image is the use number of the segment that holds the newest create or image
	// record. imageSeq is the position in that record.
	image    uint64
	imageSeq uint64

	// open holds the reserved chunks by id, and cloning the ids of queued clones. removing counts the
	// queued removals by id.
	open     map[chain.ChunkID]*openchunk.Chunk
	cloning  map[chain.ChunkID]bool
	removing map[chain.ChunkID]int

	// retained holds entries up to applied that the replay found.
	retained []pendingEntry
	// reflected is the newest record, other than an entry, that the rows reflected at Open.
	reflected uint64
}

type pendingEntry struct {
	no    uint64
	at    wal.Place
	entry *index.Entry
	// damaged is set if the replay found the entry's payload damaged.
	damaged bool
}

func newReplica(k Key, kind chain.Kind) *replica {
	r := &replica{key: k, kind: kind, open: map[chain.ChunkID]*openchunk.Chunk{}, cloning: map[chain.ChunkID]bool{}, removing: map[chain.ChunkID]int{}}
	r.changed = sync.NewCond(&r.mu)
	r.cache.reset()
	return r
}

// position returns the position of the rows of an index replica.
func (r *replica) position() index.Applied {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.applied
}

// push adds a durable entry. It replaces all pending entries with the same or a higher seq.
// The caller holds mu.
func (r *replica) push(p pendingEntry) {
	r.cut(p.entry.Seq - 1)
	r.pending = append(r.pending, p)
	r.setFirst()
}

// cut removes the pending entries above seq. The caller holds mu.
func (r *replica) cut(seq uint64) {
	for n := len(r.pending); n > 0 && r.pending[n-1].entry.Seq > seq; n-- {
		r.pending[n-1] = pendingEntry{}
		r.pending = r.pending[:n-1]
	}
	r.setFirst()
}

// pop moves the pending entries up to seq to the backlog. The caller holds mu.
func (r *replica) pop(seq uint64) {
	n := 0
	for n < len(r.pending) && r.pending[n].entry.Seq <= seq {
		r.backlog.add(r.pending[n])
		r.pending[n] = pendingEntry{}
		n++
	}
	r.pending = r.pending[n:]
	if len(r.pending) == 0 {
		r.pending = nil
	}
	r.setFirst()
}

func (r *replica) setFirst() {
	var first uint64
	if len(r.pending) > 0 {
		first = r.pending[0].no
	}
	r.firstPending.Store(first)
}

// find returns the pending entry that equals e. The caller holds mu.
func (r *replica) find(e *index.Entry) (pendingEntry, bool) {
	i := sort.Search(len(r.pending), func(i int) bool { return r.pending[i].entry.Seq >= e.Seq })
	if i == len(r.pending) {
		return pendingEntry{}, false
	}
	p := r.pending[i]
	return p, p.entry == e || equalEntries(p.entry, e)
}

// equalEntries compares the content, not only the position. While a truncation is queued,
// pending may still hold a discarded entry at the position of a new one.
func equalEntries(a, b *index.Entry) bool {
	return a.Epoch == b.Epoch && a.Seq == b.Seq && a.Rev == b.Rev && a.Time == b.Time && a.OpID == b.OpID &&
		bytes.Equal(a.Body, b.Body) && bytes.Equal(a.Payload, b.Payload)
}

// waitDurable waits until an appended entry is durable and returns its location.
func (r *replica) waitDurable(e *index.Entry, st *status, log *wal.Log) (pendingEntry, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for {
		if err := st.Err(); err != nil {
			return pendingEntry{}, err
		}
		if r.dropped {
			return pendingEntry{}, &Error{Kind: ErrGone, Op: "apply", Key: r.key}
		}
		if p, ok := r.find(e); ok {
			return p, nil
		}
		if log.Abandoned() {
			return pendingEntry{}, storeerr.ClosedFull("apply")
		}
		if r.queued == 0 {
			return pendingEntry{}, &Error{Kind: ErrInvalid, Op: "apply", Key: r.key, Detail: "entry was not appended, or was already applied"}
		}
		r.changed.Wait()
	}
}

// rowDecoder is the type of Config.DecodeRows.
type rowDecoder func(body []byte) (tablet.Rows, error)

// pendingRows returns the keys of the rows that the pending entries of a replica change. ok is false
// if they may change any row, or if the replica was dropped.
func (r *replica) pendingRows(decode rowDecoder) (keys map[string]bool, ok bool) {
	r.mu.Lock()
	pending, dropped := slices.Clone(r.pending), r.dropped
	r.mu.Unlock()
	if dropped {
		return nil, false
	}
	keys = map[string]bool{}
	for _, p := range pending {
		rows, err := decode(p.entry.Body)
		if err != nil {
			return nil, false
		}
		for i := range rows.Puts {
			keys[string(rows.Puts[i].Key)] = true
		}
		for _, d := range rows.Deletes {
			keys[string(d)] = true
		}
	}
	return keys, true
}
