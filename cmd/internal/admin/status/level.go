package status

import "catena/cmd/internal/manage/adminapi"

// Level is the urgency of a condition.
type Level int

// The levels, in rising order.
const (
	Good Level = iota
	Notice
	Warning
	Danger
)

// countDisks returns the number of disks with a store in use. A store on an unknown disk counts as one.
func countDisks(st adminapi.Status) int {
	disks := map[string]bool{}
	for _, s := range StoresInUse(st.Stores) {
		disk := s.ID
		if hasKnownDisk(s) {
			disk = s.Machine() + " " + wholeDisk(s.Space)
		}
		disks[disk] = true
	}
	return len(disks)
}

// StoreLevel returns the urgency of a store's state.
func StoreLevel(s adminapi.Store) Level {
	switch {
	case s.Drained, s.State == "replaced" && s.OnlyCopy == 0:
		return Notice
	case !s.Serves(), s.IsStalled(), IsFailing(s):
		return Danger
	case HealthText(s) != "live", s.Space != nil && s.Space.NearlyFull:
		return Warning
	case s.Intent != "":
		return Notice
	}
	return Good
}

// NodeLevel returns the urgency of a node's state.
func NodeLevel(n adminapi.Node) Level {
	switch {
	case isInMaintenance(n), n.Drained:
		return Notice
	case !n.Alive:
		return Danger
	case n.Error != "", n.MasterDiskFull:
		return Warning
	case n.Intent != "":
		return Notice
	}
	return Good
}
