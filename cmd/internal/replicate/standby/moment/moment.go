package moment

import (
	"cmp"
	"maps"
	"slices"

	"catena/chain/tablet"
)

// Key collects the rows of one key. It holds only those kept rows that the plan needs.
type Key struct {
	at   int64
	live []*tablet.Object
	// wanted has the state of each version at the time, and holders the kept rows with the bytes of those, both by birth.
	wanted  map[uint64]*tablet.Object
	holders map[uint64]tablet.KeptID
}

// NewKey returns a Key for a tablet time.
func NewKey(at int64) *Key {
	return &Key{at: at, wanted: map[uint64]*tablet.Object{}, holders: map[uint64]tablet.KeptID{}}
}

// AddLive adds a current or version row.
func (k *Key) AddLive(o *tablet.Object) {
	k.live = append(k.live, o)
	if o.Trace.Since <= k.at {
		k.wanted[o.Birth()] = o
	}
}

// AddKept adds a kept row. They must come in the order of their ids, in which the row with the bytes is the last of a version.
func (k *Key) AddKept(o *tablet.Object) {
	if o.Trace.Since <= k.at && k.at < o.Trace.Until {
		k.wanted[o.Birth()] = o
	}
	if k.wanted[o.Birth()] != nil && !o.Trace.IsNote {
		k.holders[o.Birth()] = o.KeptID()
	}
}

// Plan has the steps for a key, in order.
type Plan struct {
	// Remove has the ids of the versions that arrived later.
	Remove    []string
	Reinstate []tablet.Reinstate
	// Lost is the number of versions whose bytes have been discarded.
	Lost int
	// NeedsVersioning and NeedsLock describe the bucket that the result needs.
	NeedsVersioning, NeedsLock bool
}

func byRev(a, b *tablet.Object) int { return cmp.Compare(a.Rev, b.Rev) }

// Plan returns the steps. The oldest versions stay in place as far as they are right, and all others become the newest in turn.
func (k *Key) Plan() (p Plan) {
	var staying []*tablet.Object
	isLive := map[uint64]bool{}
	for _, o := range slices.SortedFunc(slices.Values(k.live), byRev) {
		if k.wanted[o.Birth()] == nil {
			p.Remove = append(p.Remove, o.VersionID)
			continue
		}
		staying, isLive[o.Birth()] = append(staying, o), true
	}
	for _, o := range slices.SortedFunc(maps.Values(k.wanted), byRev) {
		holder, isKept := k.holders[o.Birth()]
		if !isKept && !isLive[o.Birth()] {
			p.Lost++
			continue
		}
		p.NeedsVersioning = p.NeedsVersioning || o.VersionID != tablet.NullVersion || o.DeleteMarker
		p.NeedsLock = p.NeedsLock || o.Meta.Lock != tablet.Lock{}
		if len(p.Reinstate) == 0 && len(staying) > 0 && isSameState(staying[0], o) {
			staying = staying[1:]
			continue
		}
		p.Reinstate = append(p.Reinstate, tablet.Reinstate{
			From: holder, Version: o.VersionID, Birth: o.Birth(), Tags: o.Meta.Tags, Lock: o.Meta.Lock, ACL: o.Meta.ACL,
		})
	}
	return p
}

func isSameState(a, b *tablet.Object) bool {
	return a.Birth() == b.Birth() && slices.Equal(a.Meta.Tags, b.Meta.Tags) && a.Meta.Lock == b.Meta.Lock && a.Meta.ACL == b.Meta.ACL
}
