package status

import (
	"fmt"
	"time"

	"catena/cmd/internal/manage/adminapi"
)

const maxMigrationLines = 10

// migrationLines describes the first buckets that a migration keeps read-only.
func migrationLines(st adminapi.Status) (lines []string) {
	open := filter(st.Migrations, func(m adminapi.Migration) bool { return m.State != "finished" })
	for _, m := range open[:min(len(open), maxMigrationLines)] {
		state := "no progress reported yet"
		if m.State == "abandoned" {
			state = "partly deleted; repeat `catena migrate abandon`"
		} else if m.Progress != nil {
			state = m.Progress.Summary(time.Now())
		}
		lines = append(lines, fmt.Sprintf("%s from %s: %s", m.Bucket, m.Source, state))
	}
	return append(lines, nonEmpty(when(len(open) > maxMigrationLines, "`catena migrate status` shows the others."))...)
}
