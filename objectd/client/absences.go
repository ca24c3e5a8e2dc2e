package client

import (
	"slices"
	"sync/atomic"
	"time"

	"catena/chain"
)

// restartTime is how long a store usually needs to return, and then to repair the copies of others.
const restartTime = time.Minute

// absences tracks when a store last failed or returned. Maps have no times, so a change dates from the first call that sees it.
type absences struct{ last atomic.Pointer[absentStores] }

// absentStores has the failed stores of a map. since is zero if no map had any.
type absentStores struct {
	version uint64
	stores  []chain.StoreID
	since   time.Time
}

// ObserveMap should be called with each new map. Otherwise an idle client takes an old failure of a store for a recent one.
func (c *Client) ObserveMap(m *chain.Map) { c.absences.observe(m) }

// observe records a map, which may be nil. It is cheap unless the map is new.
func (a *absences) observe(m *chain.Map) {
	for m != nil {
		last := a.last.Load()
		if last != nil && last.version >= m.Version {
			return
		}
		var next absentStores
		if last != nil {
			next = *last
		}
		next.version = m.Version
		if stores := failedStores(m); !slices.Equal(stores, next.stores) {
			next.stores, next.since = stores, time.Now()
		}
		a.last.CompareAndSwap(last, &next)
	}
}

func failedStores(m *chain.Map) (ids []chain.StoreID) {
	for _, s := range m.Stores {
		if s.State == chain.StoreFailed {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

func (a *absences) changedRecently() bool {
	last := a.last.Load()
	return last != nil && time.Since(last.since) < restartTime
}
