package state

import (
	"cmp"

	"catena/chain"
	"catena/master/state/internal/balance"
)

// This file gives each chain its weight and each store its usage. Package balance compares them.

// measureUsage sets the weight of each chain and the usage of each store. The room must be measured first.
func (cv *clusterView) measureUsage(coding *chain.Coding, obs *Observed) {
	var dataBytes, dataCount int64
	for i := range cv.chains {
		c := &cv.chains[i]
		if c.weight.Size = c.estimate; obs.Weights != nil {
			c.weight.Size = finalSize(obs.Weights, c)
		}
		if c.Config.Kind.HasChunks() && !coding.IsLeaving(c.Config.Shard.Code) {
			dataBytes, dataCount = dataBytes+c.weight.Size, dataCount+1
		}
	}
	dataBase, largeFrom := max(dataBytes/max(dataCount, 1)/8, balance.MinDataBase), obs.Limits.largeTabletBytes()
	for i := range cv.chains {
		c, w := &cv.chains[i], &cv.chains[i].weight
		switch {
		case coding.IsLeaving(c.Config.Shard.Code):
			w.Kind = balance.LeavingPositions
		case c.Config.Kind != chain.KindIndex:
			w.Kind, w.Base = balance.DataChains, dataBase
		case w.Size >= largeFrom:
			w.Kind = balance.LargeTablets
		default:
			w.Kind, w.Base = balance.SmallTablets, balance.MinIndexBase
		}
		for _, s := range c.stores {
			if s.ID != c.Leaver.Store {
				s.usage.Add(w, 1)
			}
		}
	}
	cv.measureCapacities()
}

// measureCapacities sets the space that each store that is up can fill. Stores on one disk report the same free space, and get equal shares.
func (cv *clusterView) measureCapacities() {
	type disk struct{ free, used, stores int64 }
	disks, up := make([]disk, len(cv.load.domains)+1), cv.storesWhere(func(s *storeView) bool { return s.isUp })
	for _, s := range up {
		d := &disks[s.path[diskLevel]]
		*d = disk{max(d.free, s.health.Free), d.used + s.health.Used, d.stores + int64(oneIf(s.Stays()))}
	}
	for _, s := range up {
		d := disks[s.path[diskLevel]]
		s.usage.Capacity, s.usage.Kept = (d.free+d.used)/max(d.stores, 1), s.room.kept/max(d.stores, 1)
	}
}

// largeTabletBytes returns the size from which on a tablet counts as large.
func (l *Limits) largeTabletBytes() int64 { return cmp.Or(l.SplitBytes/4, balance.MinIndexBase) }
