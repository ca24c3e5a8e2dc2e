package client

import (
	"sync"
	"time"

	"catena/chain"
)

// splitWaits tracks for how long tablets have refused keys that the map routes to them. A split that stalls is an outage of
// these keys, but not of the chain, which serves its other keys.
type splitWaits struct {
	mu      sync.Mutex
	byChain map[chain.ChainID]splitWait
}

// splitWait is a series of refusals during which neither generation has changed. A gap of quietAfter ends it.
type splitWait struct {
	mapGen, tabletGen uint64
	first, last       time.Time
}

// recordRefusal records that a tablet in the given generation has refused a key. It reports whether the split has stalled.
func (s *splitWaits) recordRefusal(t *chain.Tablet, generation uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	w, now := s.byChain[t.Chain], time.Now()
	if w.mapGen != t.Generation || w.tabletGen != generation || now.Sub(w.last) > quietAfter {
		w = splitWait{mapGen: t.Generation, tabletGen: generation, first: now}
	}
	w.last = now
	if s.byChain == nil {
		s.byChain = map[chain.ChainID]splitWait{}
	}
	s.byChain[t.Chain] = w
	return now.Sub(w.first) >= outageAfter
}
