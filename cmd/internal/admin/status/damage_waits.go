package status

import (
	"fmt"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// A chunk without an intact copy cannot be copied or decoded, so a repair or move that needs it never completes.
// That work goes on only when the chunk is readable again, or is removed.

const (
	heldByDamage    = "They can hold up repairs and drains until they can be read, or until `--release-grace` (15 minutes by default) after you upload them again or delete them."
	heldByOldDamage = "Until then, it can hold up repairs and drains."
)

// hasDataToMove reports whether the masters repair or move data, or have yet to.
func hasDataToMove(st adminapi.Status) bool { return st.Below > 0 || MovesLeft(st) > 0 }

// DamageWait returns how damaged files hold up repairs and drains, and what to do about it, or "". It names the first of these files.
func DamageWait(st adminapi.Status) string {
	keys := damagedKeys(st.DamagedObjects, false)
	for _, f := range lossFindings(st) {
		switch {
		case f.Kind == kindFilesDamaged && len(keys) > 0:
			others := when(len(keys) > 1, fmt.Sprintf(", and %s that `catena status` lists", phrase.CountOf(len(keys)-1, "more file")))
			return fmt.Sprintf("Files are damaged on all disks in use: %s%s. %s %s", keys[0], others, heldByDamage, f.Step)
		case f.Kind == kindOldDamage:
			return f.Title + " " + f.Lines[0] + " " + heldByOldDamage
		}
	}
	return ""
}
