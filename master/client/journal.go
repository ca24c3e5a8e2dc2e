package client

import (
	"encoding/json"
	"slices"
	"sync"

	"catena/chain"
	"catena/chain/mapcodec"
)

// maxJournal bounds the changes that a journal keeps, in bytes. They travel on the control lane.
const maxJournal = 1 << 20

// journal encodes each map once for all nodes, and keeps the recent changes. The zero value is ready for use.
type journal struct {
	// mu is held during an encoding, so that concurrent calls share its result.
	mu   sync.Mutex
	last *chain.Map
	// changes leads from the first of steps to last. Replies share its bytes, so they are never overwritten.
	changes []byte
	steps   []step
	// whole and asJSON encode last. They do not hold mu.
	whole  func() []byte
	asJSON func() ([]byte, error)
}

// step describes one change in a journal.
type step struct {
	base uint64
	size int
}

// advance records the change to m, unless m is nil or the journal has a newer map.
func (j *journal) advance(m *chain.Map) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if m == nil || j.last != nil && m.Version <= j.last.Version {
		return
	}
	if j.last != nil {
		change := mapcodec.Encode(j.last, m)
		j.changes, j.steps = append(j.changes, change...), append(j.steps, step{j.last.Version, len(change)})
	}
	for len(j.changes) > maxJournal {
		j.changes, j.steps = j.changes[j.steps[0].size:], j.steps[1:]
	}
	j.last = m
	j.whole = sync.OnceValue(func() []byte { return mapcodec.Encode(nil, m) })
	j.asJSON = sync.OnceValues(func() ([]byte, error) { return json.Marshal(m) })
}

// update has the ways to send a map to one node.
type update struct {
	to *chain.Map
	// changes is empty if the journal lacks the node's version.
	changes []byte
	whole   func() []byte
	asJSON  func() ([]byte, error)
}

// since returns the update from a version to the newest map.
func (j *journal) since(version uint64) update {
	j.mu.Lock()
	defer j.mu.Unlock()
	u, start := update{to: j.last, whole: j.whole, asJSON: j.asJSON}, len(j.changes)
	for _, s := range slices.Backward(j.steps) {
		if start -= s.size; s.base == version {
			u.changes = slices.Clip(j.changes[start:])
			break
		}
	}
	return u
}
