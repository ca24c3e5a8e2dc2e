package status

import (
	"cmp"
	"fmt"
	"slices"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// This file names a store and its state, and relates stores to the disks that their operator knows.

// DiskName returns the directory of a store, or its abbreviated id if that has never been known.
func DiskName(s adminapi.Store) string { return cmp.Or(s.Path, s.LastPath, fmt.Sprintf("%.8s", s.ID)) }

// diskPlace returns the name of a disk, with its host if there are several nodes.
func diskPlace(st adminapi.Status, s adminapi.Store) string {
	s.Path = DiskName(s)
	return Location(st, s)
}

// Location returns the directory of a store, with its host if there are several nodes.
func Location(st adminapi.Status, s adminapi.Store) string {
	if !HasSeveralNodes(st) {
		return s.Path
	}
	if s.Path == "" { // only its node knows the path
		return s.Host
	}
	return s.Host + ":" + s.Path
}

func disksText(st adminapi.Status, stores []adminapi.Store) string {
	var names []string
	for _, s := range stores {
		names = append(names, diskPlace(st, s))
	}
	return named("disk", names)
}

// disksAre returns a sentence about some disks. It ends with one or many.
func disksAre(st adminapi.Status, stores []adminapi.Store, one, many string) string {
	return phrase.Sentence(disksText(st, stores) + " " + byCount(len(stores), one, many))
}

func idsOf(stores []adminapi.Store) (ids []string) {
	for _, s := range stores {
		ids = append(ids, s.ID)
	}
	return ids
}

// DiskCondition returns the urgency of a store's state, and a word or two for it.
func DiskCondition(st adminapi.Status, s adminapi.Store) (Level, string) {
	switch kind := worstFault(s); {
	case isOnSilentHost(st, s) && s.Space == nil && s.Intent == "" && s.State != "replaced":
		return Danger, "unreachable"
	case s.Drained, s.State == "replaced" && s.OnlyCopy == 0:
		return Notice, StateText(s)
	case kind != "":
		return diskFaults[kind].level, StateText(s)
	case hasDamage(s), hadDamage(s):
		return Warning, StateText(s)
	case s.Intent != "":
		return Notice, StateText(s)
	case isNearlyFull(s):
		return Warning, "nearly full"
	case isFilling(st, s):
		return Notice, "being filled"
	}
	return Good, "working"
}

// StateText returns the health of a store and its intent.
func StateText(s adminapi.Store) string {
	if s.Removed {
		return "removed"
	}
	return withIntent(HealthText(s), s.Intent, s.Drained)
}

// withIntent prefixes the health of a store or node with its intent. If there is an intent, good health is omitted.
func withIntent(health, intent string, drained bool) string {
	word := "draining"
	switch {
	case intent == "":
		return health
	case intent == adminapi.ActionRemove:
		word = "removing"
	case drained:
		word = "drained"
	}
	if health == "live" || health == "alive" {
		return word
	}
	return word + ", " + health
}

// HealthText returns the health of a store in a word or two.
func HealthText(s adminapi.Store) string {
	switch {
	case s.State != "live":
		return s.State
	case !s.Alive:
		return "silent"
	case worstFault(s) != "":
		return diskFaults[worstFault(s)].word
	case hasDamage(s):
		return fmt.Sprintf("%d damaged", s.Space.Damaged)
	case hadDamage(s):
		return "had damage"
	}
	return "live"
}

// isFilling reports whether a store has replaced another one, and still receives its copies or shards. While a store is away, all
// others may receive copies, so none is singled out.
func isFilling(st adminapi.Status, s adminapi.Store) bool {
	if s.Replaces == "" || !s.Serves() || hasDiskAway(st) {
		return false
	}
	isHere := func(r adminapi.Replica) bool { return r.Store.String() == s.ID }
	return slices.ContainsFunc(st.Trouble, func(c adminapi.Chain) bool {
		isRebuilt := IsPosition(c) && !c.Confirming && slices.ContainsFunc(c.Serving, isHere)
		return !c.Down && (isRebuilt || slices.ContainsFunc(c.Syncing, isHere))
	})
}

func hasDiskAway(st adminapi.Status) bool { return slices.ContainsFunc(StoresInUse(st.Stores), isAway) }

// isAway reports whether a store that still has data does not serve, or hangs.
func isAway(s adminapi.Store) bool { return !s.Drained && (!s.Serves() || s.IsStalled()) }

func isNearlyFull(s adminapi.Store) bool {
	return s.Space != nil && s.Space.NearlyFull && !s.Full && s.Serves()
}

// IsFailing reports whether a store's disk has damaged a copy that a repair had just written.
func IsFailing(s adminapi.Store) bool { return s.Space != nil && s.Space.Failing }

func hasDamage(s adminapi.Store) bool { return s.Alive && s.Space != nil && s.Space.Damaged > 0 }

func hadDamage(s adminapi.Store) bool { return s.Alive && s.Space != nil && s.Space.DamagedReads > 0 }

// isVerifiedSinceDamage reports whether a pass has ended since the store's last damaged read, and left no damage.
func isVerifiedSinceDamage(s adminapi.Store) bool {
	return s.Scrub != nil && s.Scrub.LastDamagedReads == s.Space.DamagedReads && len(ScrubProblems(s.Scrub)) == 0 && !IsFailing(s)
}

// StoresInUse returns the stores that are neither replaced nor removed.
func StoresInUse(stores []adminapi.Store) []adminapi.Store {
	return filter(stores, func(s adminapi.Store) bool { return s.State != "replaced" && !s.Removed })
}

// countUsable returns the number of stores that chains can count on for their copies.
func countUsable(stores []adminapi.Store) int {
	return len(filter(stores, func(s adminapi.Store) bool { return s.Serves() && s.Intent == "" && (!s.Full || s.Replicas > 0) }))
}

// liveStores returns how many stores work.
func liveStores(st adminapi.Status) int {
	return len(filter(st.Stores, func(s adminapi.Store) bool { return s.State == "live" }))
}

// wholeDisk returns the number of a store's disk, or "" if it is unknown.
func wholeDisk(sp *adminapi.Space) string { return cmp.Or(sp.Disk, sp.Device) }

// isSameDisk reports whether two stores are known to be on one physical disk.
func isSameDisk(a, b adminapi.Store) bool {
	return hasKnownDisk(a) && hasKnownDisk(b) && a.Machine() == b.Machine() && wholeDisk(a.Space) == wholeDisk(b.Space)
}

// storesByDisk returns the stores in use on each physical disk. A store on an unknown disk is alone.
func storesByDisk(st adminapi.Status) (disks [][]adminapi.Store) {
	for _, s := range StoresInUse(st.Stores) {
		if i := slices.IndexFunc(disks, func(disk []adminapi.Store) bool { return isSameDisk(disk[0], s) }); i >= 0 {
			disks[i] = append(disks[i], s)
		} else {
			disks = append(disks, []adminapi.Store{s})
		}
	}
	return disks
}
