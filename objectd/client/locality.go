package client

import (
	"math/rand/v2"
	"slices"
	"sync"

	"catena/chain"
)

// A chunk whose head is in this process crosses one link less. But a gateway that always chose such chains would fill its own host
// first. So it draws a random chain, and exchanges that for a local one only while the stores stay in balance.
//
// Invariant: the exchanges give no store more than maxSurplus chunks beyond those of the random draws.

const (
	maxSurplus = 16
	// localDraws is the number of local chains that are tried for a chunk.
	localDraws = 4
)

// locality keeps the account of the exchanges.
type locality struct {
	mu      sync.Mutex
	surplus map[chain.StoreID]int
}

// exchange returns one of the local chains instead of the drawn one, if balance allows it.
func (l *locality) exchange(m *chain.Map, drawn chain.ChainID, local []chain.ChainID) chain.ChainID {
	l.mu.Lock()
	defer l.mu.Unlock()
	losers := m.Chains[drawn].Serving
	hasEnough := func(r chain.ReplicaID) bool {
		return l.surplus[r.Store] >= maxSurplus && !slices.ContainsFunc(losers, func(o chain.ReplicaID) bool { return o.Store == r.Store })
	}
	for range localDraws {
		if c := m.Chains[local[rand.IntN(len(local))]]; len(c.Serving) == len(losers) && !slices.ContainsFunc(c.Serving, hasEnough) {
			for i := range losers {
				l.surplus[losers[i].Store]--
				l.surplus[c.Serving[i].Store]++
			}
			return c.Chain
		}
	}
	return drawn
}
