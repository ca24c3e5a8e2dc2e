package conversion

import (
	"maps"
	"slices"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/wire"
	"catena/s3api/cluster"
)

// A conversion takes space before it frees any, and nobody waits for it. So it leaves the headroom of each store to clients, and
// continues when old chunks were released or the masters have moved replicas away.

const (
	// measureEvery is how long a Room uses one measurement of the disks.
	measureEvery = 250 * time.Millisecond
	// shortageLasts is how long a refusal is reported. A worker with work asks again within that time.
	shortageLasts = 3 * maxRest
)

// Shortage names a store that has too little free space for a conversion.
type Shortage struct {
	Store        chain.StoreID
	Free, Needed int64
}

func (s *Shortage) lack() int64 { return s.Needed - s.Free }

// Room decides whether the stores have space for a conversion, and on which chains. It is safe for concurrent use.
type Room struct {
	// Map returns the newest map, and Disks the state of the disks that respond.
	Map   func() *chain.Map
	Disks func() []wire.DiskState

	// admitting guards the next fields. It is held during a measurement, which may take long.
	admitting lock
	once      sync.Once
	// targets has the disks of each group that takes chunks, and of each such data chain, by their code. taken is what was admitted
	// since measuredAt. It counts for each disk, because any may get it.
	targets    map[chain.Code]map[chain.ChainID][]wire.DiskState
	measuredAt time.Time
	taken      int64

	mu        sync.Mutex
	crowded   map[chain.Code][]chain.ChainID
	shortage  Shortage
	refusedAt time.Time
}

// Admit implements cluster.Config.AdmitRewrite. A blob begins only if, on some target, its share, rounded up to a multiple of the headroom, leaves
// the headroom free. Stores take their space in whole segments, so it could otherwise be admitted and given up without end.
func (r *Room) Admit(code chain.Code, size int64, isFirst bool) error {
	r.once.Do(func() { r.admitting = make(lock, 1) })
	r.admitting.acquire()
	defer r.admitting.release()
	if time.Since(r.measuredAt) >= measureEvery {
		r.measure()
	}
	share := size / max(int64(code.K), 1)
	crowded, least := r.findCrowded(code, func(headroom int64) int64 { return (2 + max(share-1, 0)/headroom) * headroom })
	if least != nil && !isFirst { // a blob that has begun goes on down to the headroom
		crowded, least = r.findCrowded(code, func(headroom int64) int64 { return headroom })
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if least != nil {
		r.shortage, r.refusedAt = *least, time.Now()
		return cluster.ErrNoRoom
	}
	if r.crowded == nil {
		r.crowded = map[chain.Code][]chain.ChainID{}
	}
	r.crowded[code], r.refusedAt = crowded, time.Time{}
	if !isFirst {
		r.taken += share
	}
	return nil
}

// findCrowded returns the targets with a disk that has less than is needed. If there are no others, it also returns the worst
// disk of the target that lacks least.
func (r *Room) findCrowded(code chain.Code, needed func(headroom int64) int64) (crowded []chain.ChainID, least *Shortage) {
	for id, disks := range r.targets[code] {
		var worst Shortage
		for _, d := range disks {
			if s := (Shortage{Store: d.Store, Free: max(d.Free-r.taken, 0), Needed: needed(d.Headroom)}); s.lack() > worst.lack() {
				worst = s
			}
		}
		if worst.lack() == 0 {
			continue
		}
		crowded = append(crowded, id)
		if least == nil || worst.lack() < least.lack() {
			least = new(worst)
		}
	}
	if len(crowded) < len(r.targets[code]) {
		return crowded, nil
	}
	return crowded, least
}

// measure finds the targets of all codes. It leaves out the disks of older releases, which report no headroom.
func (r *Room) measure() {
	m, disks := r.Map(), map[chain.StoreID]wire.DiskState{}
	for _, d := range r.Disks() {
		disks[d.Store] = d
	}
	r.targets = map[chain.Code]map[chain.ChainID][]wire.DiskState{}
	for id, c := range m.Chains {
		code := c.Shard.Code
		chains, takesChunks := []chain.Config{c}, c.Kind == chain.KindData && c.Writable() && !m.Pending[id]
		if !code.IsZero() {
			chains, takesChunks = m.Positions(id)
		}
		if !takesChunks {
			continue
		}
		if r.targets[code] == nil {
			r.targets[code] = map[chain.ChainID][]wire.DiskState{}
		}
		r.targets[code][id] = nil
		for _, c := range chains {
			for _, member := range c.Serving {
				if d := disks[member.Store]; d.Headroom > 0 {
					r.targets[code][id] = append(r.targets[code][id], d)
				}
			}
		}
	}
	r.measuredAt, r.taken = time.Now(), 0
}

// Crowded returns the groups or data chains that must not get the chunks which were admitted last in their code.
func (r *Room) Crowded() []chain.ChainID {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Concat(slices.Collect(maps.Values(r.crowded))...)
}

// Shortage returns what conversions wait for, or nil.
func (r *Room) Shortage() *Shortage {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.refusedAt) > shortageLasts {
		return nil
	}
	return new(r.shortage)
}
