package objectd

import (
	"cmp"
	"log/slog"
	"slices"
	"time"

	"catena/chain"
	"catena/objectd/store"
)

// minFreeChecks is how many checks in a row must find room before a full store counts as
// having room again. Writers take freed space at once, so after a single check the
// state would flap.
const minFreeChecks = 10

// fullness tracks whether a store is full, that is, refuses creates. Only the disk's ticker
// uses it.
type fullness struct {
	full bool
	// since is when the store became full. freeChecks counts the checks in a row that have
	// found room after that.
	since      chain.Instant
	freeChecks int
}

// update is called once a second with the space left for creates, and whenever there is none. spare is the result of
// Store.HasSpareSegment. It reports whether full has changed.
//
// An upload may take the last segment. It is then refused, and the segment is free again. So a full store without a
// spare segment stays full, although it has room between uploads.
func (f *fullness) update(free int64, spare bool, now chain.Instant) (changed bool) {
	switch {
	case free <= 0 && !f.full:
		*f = fullness{full: true, since: now}
		return true
	case !spare:
		f.freeChecks = 0
	case f.full:
		f.freeChecks++
		if f.freeChecks >= minFreeChecks {
			f.full = false
			return true
		}
	}
	return false
}

// capacity returns the space of a disk, free or in use.
func (d *disk) capacity() int64 { return d.st.LastFree() + d.st.SegmentsInUse() }

// noteSSDUse updates the space that a disk keeps for the index.
func (n *Node) noteSSDUse(d *disk) {
	var kept int64
	if m := n.cmap.Load(); m != nil && m.SSDs != chain.SSDsLikeOthers {
		if i := slices.IndexFunc(m.Stores, func(s chain.Store) bool { return s.ID == d.id }); i >= 0 {
			kept = m.SSDs.KeptForIndex(m.Stores[i].Class, d.capacity())
		}
	}
	d.keptForIndex.Store(kept)
}

// keptFrom returns the free space that the new chunks of a kind of chain leave on a disk. Repairs may take it.
func (d *disk) keptFrom(kind chain.Kind) int64 {
	if kind == chain.KindCoded {
		return max(d.keptForIndex.Load(), chain.KeptFromShards(d.capacity()))
	}
	return d.keptForIndex.Load()
}

// StoresOf returns the working stores of this node that have members of a chain. The one with the least free space
// comes first. StoresOf never waits for a disk. It returns none if another node has a member, because it cannot tell
// which store is the fullest.
func (n *Node) StoresOf(id chain.ChainID) (stores []chain.StoreID) {
	m := n.cmap.Load()
	if m == nil {
		return nil
	}
	free := map[chain.StoreID]int64{}
	for _, r := range slices.Concat(m.Chains[id].Serving, m.Chains[id].Syncing) {
		if n.isRemote(m, r.Store) {
			return nil
		}
		if d := n.disks()[r.Store]; d != nil && d.failure() == nil {
			free[r.Store] = d.st.LastFree()
			stores = append(stores, r.Store)
		}
	}
	slices.SortFunc(stores, func(a, b chain.StoreID) int { return cmp.Compare(free[a], free[b]) })
	return stores
}

// watchSpace logs when a disk becomes full and when it has room again.
func (n *Node) watchSpace(d *disk, free int64) {
	now := n.cfg.Clock.Now().Mono
	if !d.space.update(free, d.st.HasSpareSegment(), now) {
		return
	}
	log := n.cfg.Logger.With("store", d.id.String(), "dir", d.dir)
	if d.space.full {
		logFull(log, d.st.Stats())
		return
	}
	log.Info("store has room again", "free_bytes", free, "full_for", time.Duration(now-d.space.since).Round(time.Second).String())
}

// logFull logs that a store is full, and what to do about it.
func logFull(log *slog.Logger, sp store.Stats) {
	if sp.LacksInodes {
		log.Warn("store full: its file system has too few free inodes, so its chains refuse new objects with 507; " +
			"delete other files on its disk, or move them off it; `df -i` counts inodes")
		return
	}
	// others includes other stores on the same disk.
	others := max(sp.Total-sp.Withheld-sp.Used-sp.Kept-max(sp.Free, 0), 0)
	log.Warn("store full: its chains refuse new objects with 507; other_bytes include other stores on its disk; "+
		"if `catena status` reports other files, move them off the disk; "+
		"else delete objects and their versions, abort multipart uploads, or see `catena status` for other ways; "+
		"quarantined_bytes are freed if their objects are deleted or their chains have all members; "+
		"store_bytes include unfinished uploads, and large ones are ended automatically",
		"store_bytes", sp.Used, "other_bytes", others, "reserved_bytes", sp.ReservedBytes,
		"quarantined_bytes", sp.QuarantinedBytes, "disk_bytes", sp.Total)
}
