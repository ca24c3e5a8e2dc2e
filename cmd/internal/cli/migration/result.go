package migration

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/migrate"
)

// rowBytes estimates the space of a version in the index.
const rowBytes = 512

// result is what a command prints at its end.
type result struct {
	migrate.Report
	Space *space `json:"space,omitempty"`
	Error string `json:"error,omitempty"`
	// heading replaces the title of the leftovers, and verdict follows them.
	heading, verdict string
}

// space is the estimate of a dry run. Needed and Free count all copies and shards. Usable is the figure of the status.
type space struct {
	Needed int64 `json:"needed_bytes"`
	Free   int64 `json:"free_bytes"`
	Usable int64 `json:"usable_bytes"`
	Fits   bool  `json:"fits"`
}

// judgeDryRun adds the estimate of space, and returns an error if the migration would not succeed.
func (r *result) judgeDryRun(st adminapi.Status) error {
	usable := st.Usable
	if usable == nil {
		return errors.New("dry run: the free space is unknown; see `catena status`")
	}
	rest := adminapi.ProgressCount{Objects: r.Total.Objects - r.Arrived.Objects, Bytes: r.Total.Bytes - r.Arrived.Bytes}
	needed := usable.DiskBytes(rest.Bytes-r.SmallBytes) + (r.SmallBytes+rest.Objects*rowBytes)*int64(status.TabletFactor(st))
	room := usable.DiskBytes(usable.Free)
	r.Space = &space{Needed: needed, Free: st.Space.Free, Usable: usable.Free, Fits: needed <= room}
	r.heading = "Cannot move"
	r.verdict = fmt.Sprintf("To copy: %s. There is %s.\nOn the disks, the copy takes about %s of %s.\n",
		rest, status.UsableText(*usable), phrase.FormatSize(needed), phrase.FormatSize(room))
	if r.SmallBytes > 0 && !usable.Code.IsZero() {
		r.verdict += fmt.Sprintf("That includes the copies of %s of objects that are too small to code.\n", phrase.FormatSize(r.SmallBytes))
	}
	if !r.Space.Fits {
		return errors.New("dry run: the data does not fit")
	}
	if r.verdict += "It fits. This was a dry run: nothing was changed.\n"; r.LeftoverCount > 0 {
		return errors.New("dry run: not everything can move")
	}
	return nil
}

func (r *result) text() string {
	var b strings.Builder
	rows := [][]string{{"BUCKET", "AT THE SOURCE", "HERE", "OPEN"}}
	if r.Error != "" { // a pass that has failed leaves the counts of an earlier one
		rows[0][1] = "LAST SEEN AT THE SOURCE"
	}
	for _, bucket := range r.Buckets {
		here := cmp.Or(bucket.Here, &bucket.Arrived)
		rows = append(rows, []string{bucket.Name, bucket.Total.String(), here.String(), phrase.YesNo(bucket.Open)})
	}
	if len(rows) > 1 {
		b.WriteString(phrase.FormatTable("", rows))
	}
	b.WriteString(section("Changes to users and policies", r.IdentityChanges))
	b.WriteString(section("Notes", r.Notes))
	b.WriteString(section(cmp.Or(r.heading, "Leftovers"), leftoverLines(r.Leftovers, r.LeftoverCount)))
	b.WriteString(section("Checked", r.Checked))
	b.WriteString(section("Not known", r.Unknown))
	b.WriteString(section("Keep the source running", r.KeepSource))
	switch {
	case r.SwitchOff && len(r.Unknown) > 0:
		b.WriteString("All that the source shows has arrived. You may switch off the source. Keep its data until you are sure of what is not known.\n")
	case r.SwitchOff:
		b.WriteString("Everything has arrived. You may switch off the source.\n")
	}
	return b.String() + r.verdict
}

func section(title string, lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	return title + ":\n  " + phrase.Printable(strings.Join(lines, "\n  "), "\n") + "\n"
}

func leftoverLines(leftovers []adminapi.Leftover, count int64) (lines []string) {
	for _, l := range leftovers {
		lines = append(lines, phrase.Printable(l.String(), ""))
	}
	if more := count - int64(len(leftovers)); more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}
	return lines
}
