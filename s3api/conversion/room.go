package conversion

import (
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

// Room decides whether the stores have space for a conversion, and on which chains. Only one goroutine may call Admit.
type Room struct {
	// Map returns the newest map, and Disks the state of the disks that respond.
	Map   func() *chain.Map
	Disks func() []wire.DiskState

	// targets has the disks of each group of code that takes chunks, or of each such data chain. taken is what was admitted since
	// measuredAt. It counts for each disk, because any may get it.
	targets    map[chain.ChainID][]wire.DiskState
	code       chain.Code
	measuredAt time.Time
	taken      int64

	mu        sync.Mutex
	crowded   []chain.ChainID
	shortage  Shortage
	refusedAt time.Time
}

// Admit implements cluster.Config.AdmitRewrite. A blob begins only if, on some target, its share, rounded up to a multiple of the headroom, leaves
// the headroom free. Stores take their space in whole segments, so it could otherwise be admitted and given up without end.
func (r *Room) Admit(code chain.Code, size int64, isFirst bool) error {
	if code != r.code || time.Since(r.measuredAt) >= measureEvery {
		r.measure(code)
	}
	share := size / max(int64(code.K), 1)
	crowded, least := r.findCrowded(func(headroom int64) int64 { return (2 + max(share-1, 0)/headroom) * headroom })
	if least != nil && !isFirst { // a blob that has begun goes on down to the headroom
		crowded, least = r.findCrowded(func(headroom int64) int64 { return headroom })
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if least != nil {
		r.shortage, r.refusedAt = *least, time.Now()
		return cluster.ErrNoRoom
	}
	r.crowded, r.refusedAt = crowded, time.Time{}
	if !isFirst {
		r.taken += share
	}
	return nil
}

// findCrowded returns the targets with a disk that has less than is needed. If there are no others, it also returns the worst
// disk of the target that lacks least.
func (r *Room) findCrowded(needed func(headroom int64) int64) (crowded []chain.ChainID, least *Shortage) {
	for id, disks := range r.targets {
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
	if len(crowded) < len(r.targets) {
		return crowded, nil
	}
	return crowded, least
}

// measure finds the targets of a code. It leaves out the disks of older releases, which report no headroom.
func (r *Room) measure(code chain.Code) {
	m, disks := r.Map(), map[chain.StoreID]wire.DiskState{}
	for _, d := range r.Disks() {
		disks[d.Store] = d
	}
	r.targets = map[chain.ChainID][]wire.DiskState{}
	for id, c := range m.Chains {
		chains, takesChunks := []chain.Config{c}, c.Kind == chain.KindData && c.Writable() && !m.Pending[id]
		if !code.IsZero() {
			chains, takesChunks = m.Positions(id)
		}
		if !takesChunks || c.Shard.Code != code {
			continue
		}
		r.targets[id] = nil
		for _, c := range chains {
			for _, member := range c.Serving {
				if d := disks[member.Store]; d.Headroom > 0 {
					r.targets[id] = append(r.targets[id], d)
				}
			}
		}
	}
	r.code, r.measuredAt, r.taken = code, time.Now(), 0
}

// Crowded returns the groups or data chains that must not get the chunks which were admitted last. It is safe for concurrent use.
func (r *Room) Crowded() []chain.ChainID {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.crowded
}

// Shortage returns what conversions wait for, or nil. It is safe for concurrent use.
func (r *Room) Shortage() *Shortage {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.refusedAt) > shortageLasts {
		return nil
	}
	return new(r.shortage)
}
