package status

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

const maxMigrationLines = 10

// printMigrations prints the buckets that a migration keeps read-only.
func printMigrations(b *strings.Builder, st adminapi.Status) {
	open := slices.DeleteFunc(slices.Clone(st.Migrations), func(m adminapi.Migration) bool { return m.State == "finished" })
	if len(open) == 0 {
		return
	}
	fmt.Fprintf(b, "migration: %s read-only until `catena migrate finish`\n", phrase.CountText(int64(len(open)), "bucket is", "buckets are"))
	for _, m := range open[:min(len(open), maxMigrationLines)] {
		state := "no progress reported yet"
		if m.State == "abandoned" {
			state = "partly deleted; repeat `catena migrate abandon`"
		} else if m.Progress != nil {
			state = m.Progress.Summary(time.Now())
		}
		fmt.Fprintf(b, "  %s from %s: %s\n", m.Bucket, phrase.Printable(m.Source, ""), phrase.Printable(state, ""))
	}
	if len(open) > maxMigrationLines {
		b.WriteString("  `catena migrate status` shows the others\n")
	}
}
