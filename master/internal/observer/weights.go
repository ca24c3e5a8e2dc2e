package observer

import (
	"maps"
	"time"

	"catena/chain"
	"catena/master/state"
)

// Moves for balance end just below their threshold, so the next writes often cross it again. Each such move would extend a
// change beyond its estimate. The planner therefore balances by the sizes from the beginning of the change.

// weightsHold is how long the weights stay after the last copy of a data chain.
const weightsHold = time.Minute

// weights holds the sizes by which the planner balances data chains.
type weights struct {
	held  map[chain.ChainID]int64
	until chain.Instant
}

// update returns the current sizes, with those of data chains replaced by the held ones.
func (w *weights) update(st *state.State, sizes map[chain.ChainID]int64, now chain.Instant) map[chain.ChainID]int64 {
	for _, c := range st.Chains {
		if c.Config.Kind.HasChunks() && len(c.Config.Syncing) > 0 {
			w.until = now + chain.Instant(weightsHold)
		}
	}
	if w.held == nil || now >= w.until || w.hasDrifted(sizes) {
		w.held = make(map[chain.ChainID]int64, len(sizes))
	}
	for _, c := range st.Chains {
		id := c.Config.Chain
		size, isMeasured := sizes[id]
		if _, isHeld := w.held[id]; isMeasured && !isHeld && c.Config.Kind.HasChunks() {
			w.held[id] = size
		}
	}
	out := maps.Clone(sizes)
	maps.Copy(out, w.held)
	return out
}

// hasDrifted reports whether the chains have changed by more than a quarter of their size.
func (w *weights) hasDrifted(sizes map[chain.ChainID]int64) bool {
	var total, changed int64
	for id, held := range w.held {
		total += held
		changed += max(sizes[id]-held, held-sizes[id])
	}
	return changed > total/4
}
