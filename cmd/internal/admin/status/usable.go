package status

import (
	"fmt"
	"slices"

	"catena/chain"
	"catena/cmd/internal/base/capacity"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/objectd/store"
)

// storeSlack is the free space that a store cannot fill with objects. It counts as full without a spare segment, and its
// open segments of chunks and of the log leave about one more unused.
const storeSlack = 2 * store.DefaultSegmentSize

// AddCapacity adds to a merged status how much fits, what another code would gain, and the space that conversions wait for.
func AddCapacity(st *adminapi.Status, views *ClusterView) {
	st.Usable = UsableOf(*st)
	if st.Usable != nil {
		st.Usable.Better = betterCode(*st, views)
	}
	addRoomWaits(st, views)
}

// UsableOf returns how much fits in the default class, or nil if that is unknown.
func UsableOf(st adminapi.Status) *adminapi.Usable {
	stores := storesWithSpace(st)
	if st.Factor == 0 || len(stores) == 0 {
		return nil
	}
	var code chain.Code
	if c := st.Coding; c != nil && c.IsDefault && len(stores) >= c.Code.Width() && !awaitsStores(st) {
		code = c.Code
	}
	u := UsableWith(st, code, min(st.Factor, len(stores)))
	if st.Full >= withoutPositions(st).Chains && slices.ContainsFunc(st.Stores, lacksRoom) {
		u.Free = 0 // all chains refuse new objects, whatever room the other stores have
	}
	return &u
}

// awaitsStores reports whether new objects are replicated until a store returns or is replaced.
func awaitsStores(st adminapi.Status) bool {
	return slices.Contains(st.Coding.Unwritable, st.Coding.Code) && HasStoreAway(st)
}

// HasStoreAway reports whether a store with replicas does not serve, or its space is unknown.
func HasStoreAway(st adminapi.Status) bool {
	return slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return s.Replicas > 0 && hasUnknownRoom(s) })
}

func hasUnknownRoom(s adminapi.Store) bool { return !s.Serves() || s.Space == nil }

// UsableWith returns how much would fit with a code, or with copies if it is zero.
func UsableWith(st adminapi.Status, code chain.Code, copies int) adminapi.Usable {
	u := adminapi.Usable{Code: code, Copies: copies}
	u.Total, u.Free = capacity.Usable(storesWithSpace(st), code, copies)
	return u
}

// storesWithSpace returns the stores that take new objects, unless they are full.
func storesWithSpace(st adminapi.Status) (stores []capacity.Store) {
	for _, s := range st.Stores {
		if hasUnknownRoom(s) || s.Intent != "" {
			continue
		}
		c := capacity.Store{Domain: [4]string{s.Zone, s.Rack, s.Host, s.ID}, Used: s.Space.Used, Free: s.Space.Free, Slack: storeSlack}
		if s.Space.Device != "" {
			c.Domain[3], c.Device = wholeDisk(s.Space), s.Machine()+" "+s.Space.Device
		}
		stores = append(stores, c)
	}
	return stores
}

// UsableText describes how much fits.
func UsableText(u adminapi.Usable) string {
	if u.Free == 0 {
		return fmt.Sprintf("no room for large objects %s, of %s in all", storageText(u), phrase.FormatSize(u.Total))
	}
	return fmt.Sprintf("room for about %s of large objects %s, of %s in all", phrase.FormatSize(u.Free), storageText(u), phrase.FormatSize(u.Total))
}

// storageText describes how large objects are stored.
func storageText(u adminapi.Usable) string {
	if u.Code.IsZero() {
		return "in " + copiesText(u.Copies)
	}
	return "with the code " + u.Code.String()
}
