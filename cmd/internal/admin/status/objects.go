package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// ResolvedText lists the keys whose damaged data only awaits its repair or removal. Stores cannot tell which.
func ResolvedText(damaged []adminapi.DamagedObject) string {
	list := damagedKeys(damaged, true)
	return when(len(list) > 0, "readable again, or already replaced or deleted: these keys need nothing more\n"+
		"  their damaged copies count until they are repaired, or until --release-grace has passed\n  "+strings.Join(list, "\n  ")+"\n")
}

// damagedKeys returns a line for each object that is resolved, or for each that is not.
func damagedKeys(damaged []adminapi.DamagedObject, resolved bool) (lines []string) {
	for _, o := range filter(damaged, func(o adminapi.DamagedObject) bool { return o.Resolved == resolved }) {
		line := fmt.Sprintf("%s %q", cmp.Or(o.Bucket, "bucket with id "+o.BucketID), o.Key)
		if len(o.VersionIDs) > 0 && !slices.Equal(o.VersionIDs, []string{"null"}) {
			line += ", version " + phrase.Printable(strings.Join(o.VersionIDs, ", version "), "")
		}
		lines = append(lines, line)
	}
	return lines
}

// malformedLines names the first rows that cannot be decoded.
func malformedLines(rows []adminapi.MalformedRow) (lines []string) {
	const most = 10
	for _, r := range rows[:min(len(rows), most)] {
		owner := cmp.Or(r.Bucket, "bucket with id "+r.BucketID)
		if r.BucketID == "" {
			owner = fmt.Sprintf("chain %d, system key", r.Chain)
		}
		lines = append(lines, fmt.Sprintf("%s %q: %s", owner, r.Key, r.Error))
	}
	return append(lines, nonEmpty(when(len(rows) > most, "`catena fsck` lists the others."))...)
}
