package client

import (
	"sync"
	"time"

	"catena/chain"
)

// splitWaits tracks for how long tablets have refused keys that the map routes to them. A split that stalls is an outage of
// these keys, but not of the chain, which serves its other keys.
type splitWaits struct {
	mu sync.Mutex
	of map[chain.ChainID]splitWait
}

// splitWait is a series of refusals during which neither generation has changed.
type splitWait struct {
	inMap, inTablet uint64
	since           time.Time
}

// refused records that a tablet in the given generation has refused a key. It reports whether the split has stalled.
func (s *splitWaits) refused(t *chain.Tablet, generation uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w, ok := s.of[t.Chain]; ok && w.inMap == t.Generation && w.inTablet == generation {
		return time.Since(w.since) >= outageAfter
	}
	if s.of == nil {
		s.of = map[chain.ChainID]splitWait{}
	}
	s.of[t.Chain] = splitWait{inMap: t.Generation, inTablet: generation, since: time.Now()}
	return false
}
