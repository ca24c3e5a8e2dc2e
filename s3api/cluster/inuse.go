package cluster

import (
	"math"
	"sync"

	"catena/chain"
	"catena/chain/tablet"
)

// InUse tracks what requests may still use, so that the chunks of replaced objects and of uploads
// before a crash can be removed early from a nearly full disk. The zero value is ready for use.
type InUse struct {
	mu    sync.Mutex
	reads map[readState]int
	// oldest is the oldest stamp of a chunk that a request has written; 0 if there is none.
	oldest int64
}

// readState is what a read may use. While it looks up its row, that is each version of key. The
// bucket is ignored, because a read of the same key in another bucket only delays a removal. Once
// the read has its row, only content is set.
type readState struct {
	key     string
	content chain.ID128
}

// Reading reports whether a read may use the content of a row of the key. If it returns false after
// the row was replaced, no later read will use it either.
func (u *InUse) Reading(key string, content chain.ID128) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.reads[readState{key: key}] > 0 || u.reads[readState{content: content}] > 0
}

// OldestStamp returns a lower bound for the stamps of all chunks that this process has written
// before the call.
func (u *InUse) OldestStamp() int64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.oldest == 0 {
		return math.MaxInt64
	}
	return u.oldest
}

// stamped records a stamp before it is used for a chunk.
func (u *InUse) stamped(stamp int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.oldest == 0 || stamp < u.oldest {
		u.oldest = stamp
	}
}

// read is a read in progress.
type read struct {
	of    *InUse
	key   string
	state readState
	// stopHold ends the renewals of the hold on state.content. It may be nil.
	stopHold func()
}

// lookUp is called before the row is requested.
func (r *read) lookUp() { r.set(readState{key: r.key}) }

// found is called when the row is known.
func (r *read) found(l *tablet.Layout) { r.set(readState{content: l.Content()}) }

// end is called after the last chunk was fetched. It can be called more than once.
func (r *read) end() { r.set(readState{}) }

func (r *read) set(s readState) {
	if r.stopHold != nil {
		r.stopHold()
		r.stopHold = nil
	}
	u := r.of
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.reads == nil {
		u.reads = map[readState]int{}
	}
	if s != (readState{}) {
		u.reads[s]++
	}
	if old := r.state; old != (readState{}) {
		if u.reads[old]--; u.reads[old] == 0 {
			delete(u.reads, old)
		}
	}
	r.state = s
}
