package objectd

import (
	"sync"

	"catena/chain"
)

// removalWatch records the chunks that a member removes while it works on a list of its siblings' shards. The list still has them, and
// their bytes may have been read already, but the member must not restore them: nothing would remove them again.
type removalWatch struct {
	mu sync.Mutex
	// removed is nil between pages.
	removed map[chain.ChunkID]bool
}

// begin starts to record removals. A member has one comparison at a time.
func (w *removalWatch) begin() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.removed = map[chain.ChunkID]bool{}
}

func (w *removalWatch) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.removed = nil
}

func (w *removalWatch) add(ids []chain.ChunkID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.removed == nil {
		return
	}
	for _, id := range ids {
		w.removed[id] = true
	}
}

func (w *removalWatch) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.removed)
}

func (w *removalWatch) has(id chain.ChunkID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.removed[id]
}
