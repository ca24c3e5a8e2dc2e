package status

import (
	"slices"
	"strings"

	"catena/cmd/internal/manage/adminapi"
)

// UnhealthyError describes why a cluster is not healthy.
type UnhealthyError string

func (e UnhealthyError) Error() string { return string(e) }

// damageKinds are the findings that --ignore-damaged does not wait for.
var damageKinds = []Kind{diskDamaged, kindFilesDamaged, kindOldDamage, kindMalformed}

// CheckAwaited returns an UnhealthyError while `catena status --wait` must wait.
func CheckAwaited(st adminapi.Status, ignoreDamage bool) error {
	if err := CheckHealth(st, damageKinds...); err != nil || ignoreDamage {
		return err
	}
	if err := CheckHealth(st); err != nil {
		return UnhealthyError(err.Error() + " Add --ignore-damaged to continue without a repair.")
	}
	return nil
}

// CheckHealth returns an UnhealthyError with the most urgent finding that is awaited, apart from those of some kinds.
func CheckHealth(st adminapi.Status, except ...Kind) error {
	awaited := filter(FindingsOf(st), func(f Finding) bool { return f.IsAwaited && !slices.Contains(except, f.Kind) })
	if len(awaited) == 0 {
		return nil
	}
	f := awaited[max(slices.IndexFunc(awaited, Finding.IsNews), 0)]
	level, effect := effectOf(st)
	damage := when(f.Kind == kindCopying, DamageWait(st))
	return UnhealthyError(strings.Join(nonEmpty(damage, f.Title, when(level == Danger, effect), when(f.Kind == kindObstacle, f.Step)), " "))
}

// IsHopeless reports whether a wait cannot succeed, because the disks that a single server has lack the room for its files. A script
// may wait for anything else that an operator or a host does, and deleted files may still free room.
func IsHopeless(st adminapi.Status) bool {
	if !isRoomObstacle(presentObstacle(st)) || len(st.Nodes) > 0 || hasDiskAway(st) {
		return false
	}
	isFreeing := st.Releasing != nil && st.Releasing.Bytes > 0 || MovesLeft(st) > 0
	return !isFreeing && slices.ContainsFunc(FindingsOf(st), func(f Finding) bool { return f.Kind == kindObstacle && f.IsAwaited })
}
