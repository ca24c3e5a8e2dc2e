package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// printDamagedObjects prints the section of `catena status` about objects without an intact copy.
func printDamagedObjects(b *strings.Builder, damaged []adminapi.DamagedObject) {
	if list := damagedKeysText(damaged, false); list != "" {
		b.WriteString("DAMAGED OBJECTS: no store in use has an intact copy of some of their data, so reads fail with ObjectDamaged\n" + list)
		if slices.ContainsFunc(damaged, func(o adminapi.DamagedObject) bool { return o.Unchecked }) {
			b.WriteString("  some of these keys cannot be checked now, and may already be replaced or deleted: first end any outage, then ask a gateway again\n")
		}
		b.WriteString("  they heal when a store with an intact copy returns; `catena object BUCKET KEY --version-id ID` shows the copies\n" +
			"  to use a replaced disk again, start once with its directory and --replaced-store DIR; if the log names a missing segment, put it back\n" +
			"  otherwise upload them again, or delete them; they leave this list after --release-grace at the latest\n" +
			"  in a bucket with versioning, both keep the damaged version: also delete it by its id\n")
	}
	b.WriteString(ResolvedText(damaged))
	if len(damaged) == adminapi.MaxDamagedObjects {
		b.WriteString("there may be more damaged objects\n")
	}
}

// ResolvedText lists the keys whose damaged data only awaits its repair or removal. Stores cannot tell which.
func ResolvedText(damaged []adminapi.DamagedObject) string {
	list := damagedKeysText(damaged, true)
	if list == "" {
		return ""
	}
	return "readable again, or already replaced or deleted: these keys need nothing more\n" +
		"  their damaged copies count until they are repaired, or until --release-grace has passed\n" + list
}

func damagedKeysText(damaged []adminapi.DamagedObject, resolved bool) string {
	var b strings.Builder
	for _, o := range damaged {
		if o.Resolved != resolved {
			continue
		}
		fmt.Fprintf(&b, "  %s %q\n", cmp.Or(o.Bucket, "bucket with id "+o.BucketID), o.Key)
		if slices.Equal(o.VersionIDs, []string{"null"}) { // it would double the list for a bucket without versions
			continue
		}
		for _, id := range o.VersionIDs {
			fmt.Fprintf(&b, "    version %s\n", phrase.Printable(id, ""))
		}
	}
	return b.String()
}
