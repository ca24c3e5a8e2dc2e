package pointintime

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"catena/chain/tablet"
)

// KeyRows collects the rows of one key. It retains whole rows only for the wanted time, because an intruder chooses the size of
// later ones.
type KeyRows struct {
	at   int64
	live []liveVersion
	// wanted has the state of each version at the wanted time, and dataRows the kept row with its bytes. Both are keyed by the number
	// that identifies a version through all its states. Version ids cannot do that, because "null" is reused.
	wanted   map[uint64]*tablet.Object
	dataRows map[uint64]tablet.KeptID
	// byID has the values of wanted by their version ids.
	byID map[string]*tablet.Object
}

// liveVersion is what a plan needs of a version that exists now.
type liveVersion struct {
	id            string
	rev, identity uint64
	state         [sha256.Size]byte
}

// stateOf returns a digest of what can change in a version.
func stateOf(o *tablet.Object) [sha256.Size]byte {
	return sha256.Sum256(fmt.Appendf(nil, "%q %#v %q", o.Meta.Tags, o.Meta.Lock, o.Meta.ACL))
}

// NewKeyRows returns a Key for a time in milliseconds.
func NewKeyRows(at int64) *KeyRows {
	return &KeyRows{at: at, wanted: map[uint64]*tablet.Object{}, dataRows: map[uint64]tablet.KeptID{}, byID: map[string]*tablet.Object{}}
}

// want adds a state that was in effect at the time. After a clock was set back, several with one id seem so. The last to arrive counts.
func (k *KeyRows) want(o *tablet.Object) {
	if other := k.byID[o.VersionID]; other != nil {
		if cmp.Or(byRev(o, other), cmp.Compare(o.Updates, other.Updates)) < 0 {
			return
		}
		delete(k.wanted, other.Birth())
	}
	k.wanted[o.Birth()], k.byID[o.VersionID] = o, o
}

// AddLive adds a current or version row.
func (k *KeyRows) AddLive(o *tablet.Object) {
	k.live = append(k.live, liveVersion{id: strings.Clone(o.VersionID), rev: o.Rev, identity: o.Birth(), state: stateOf(o)})
	if o.Trace.Since <= k.at {
		k.want(o)
	}
}

// AddKept adds a kept row. They must come in the order of their ids, in which the row with the bytes is the last of a version.
func (k *KeyRows) AddKept(o *tablet.Object) {
	if o.Trace.Since <= k.at && k.at < o.Trace.Until {
		k.want(o)
	}
	if k.wanted[o.Birth()] != nil && !o.Trace.IsNote {
		k.dataRows[o.Birth()] = o.KeptID()
	}
}

// Steps has the steps for a key, in order.
type Steps struct {
	// Remove has the ids of the versions that arrived later.
	Remove    []string
	Reinstate []tablet.Reinstate
	// Lost is the number of versions whose bytes have been discarded.
	Lost int
	// NeedsVersioning and NeedsLock describe the bucket that the result needs.
	NeedsVersioning, NeedsLock bool
}

func byRev(a, b *tablet.Object) int { return cmp.Compare(a.Rev, b.Rev) }

// Steps returns the steps. A version can only be restored as the newest of its key. So the oldest versions stay in place as far as
// they are right, and all others are restored in their order.
func (k *KeyRows) Steps() (p Steps) {
	var staying []liveVersion
	isLive := map[uint64]bool{}
	slices.SortFunc(k.live, func(a, b liveVersion) int { return cmp.Compare(a.rev, b.rev) })
	for _, v := range k.live {
		if k.wanted[v.identity] == nil {
			p.Remove = append(p.Remove, v.id)
			continue
		}
		staying, isLive[v.identity] = append(staying, v), true
	}
	for _, o := range slices.SortedFunc(maps.Values(k.wanted), byRev) {
		dataRow, isKept := k.dataRows[o.Birth()]
		if !isKept && !isLive[o.Birth()] {
			p.Lost++
			continue
		}
		p.NeedsVersioning = p.NeedsVersioning || o.VersionID != tablet.NullVersion || o.DeleteMarker
		p.NeedsLock = p.NeedsLock || o.Meta.Lock != tablet.Lock{}
		if len(p.Reinstate) == 0 && len(staying) > 0 && staying[0].identity == o.Birth() && staying[0].state == stateOf(o) {
			staying = staying[1:]
			continue
		}
		p.Reinstate = append(p.Reinstate, tablet.Reinstate{
			From: dataRow, Version: o.VersionID, Birth: o.Birth(), Tags: o.Meta.Tags, Lock: o.Meta.Lock, ACL: o.Meta.ACL,
		})
	}
	return p
}
