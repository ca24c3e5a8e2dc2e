package coded

import (
	"errors"

	"catena/chain"
	"catena/chain/tablet"
)

// IsWitness reports whether a failed read is evidence that the chunk was removed: the position lacks a shard that it should have.
// err is the result of a read from the position's tail in m.
//
// A member that was replaced behind a partition still answers in its old epoch, and lacks what was written since. A rebuild starts a
// generation, so the extent reveals that. A move does not, but the only member of a position knows of a move before it can end.
func IsWitness(m *chain.Map, e tablet.Extent, number int, err error) bool {
	cfg := m.Chains[e.Chain+chain.ChainID(number)]
	refusal, ok := errors.AsType[*chain.Refusal](err)
	if !ok || refusal.Kind != chain.RefusedGone || refusal.Newest.Epoch != cfg.Epoch {
		return false
	}
	isMoving := len(cfg.Serving)+len(cfg.Syncing) > 1
	return !m.Pending[cfg.Chain] && !isMoving && cfg.Shard.Generation >= e.Generation
}

// IsGone reports whether this many witnesses prove a removal. M of them may have disks that were restored from older images.
func IsGone(code chain.Code, witnesses int) bool { return witnesses > int(code.M) }
