package status

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// Overview arranges the findings of a status for people. `catena status` and the console show the same one.
type Overview struct {
	// Level is Good only if `catena status --wait` would not wait.
	Level Level
	// Effect states whether files can be read and written, and how many copies they have.
	Effect string
	// Problems has the news, the most urgent first, and Consequences what follows from them. Notes has the other findings.
	Problems, Consequences, Notes []Finding
	// Room is how much more fits. It is nil if that is unknown, or if writes fail although there is room.
	Room *adminapi.Usable
}

// OverviewOf arranges the findings of a status.
func OverviewOf(st adminapi.Status) (o Overview) {
	o.Level, o.Effect = effectOf(st)
	if u := st.Usable; u != nil && KnowsCluster(st) && !isCutOff(st) && withoutPositions(st).Unwritable == 0 && (u.Free == 0 || !lacksRoom(st)) {
		o.Room = u
	}
	for _, f := range FindingsOf(st) {
		switch {
		case f.IsConsequence:
			o.Consequences = append(o.Consequences, f)
		case f.IsNews():
			o.Problems = append(o.Problems, f)
		default:
			o.Notes = append(o.Notes, f)
		}
		if f.IsAwaited || f.Level >= Warning {
			o.Level = max(o.Level, f.Level)
		}
	}
	return o
}

// Headline returns the most urgent problem, and the effect of all of them.
func (o Overview) Headline() string {
	if len(o.Problems) == 0 {
		return o.Effect
	}
	first := o.Problems[0]
	what, isDiskFault := diskFaults[first.Kind]
	alike, more := 0, 0
	for _, f := range o.Problems[1:] {
		if isDiskFault && f.Kind == first.Kind {
			alike += len(f.Stores)
		} else {
			more++
		}
	}
	return strings.Join(nonEmpty(
		first.Title,
		when(alike > 0, phrase.Sentence(spelled(alike, "more disk "+what.one, "more disks "+what.many))),
		when(more > 0, fmt.Sprintf("There %s %s.", byCount(more, "is", "are"), spelled(more, "more problem", "more problems"))),
		o.Effect,
	), " ")
}

// PrintOverview prints the findings of a status without their details, and the disks.
func PrintOverview(w io.Writer, st adminapi.Status) error {
	var b strings.Builder
	printOverview(&b, st, false)
	b.WriteString("`catena status --verbose` has the details.\n")
	_, err := io.WriteString(w, phrase.Printable(b.String(), "\n"))
	return err
}

func printOverview(b *strings.Builder, st adminapi.Status, verbose bool) {
	o := OverviewOf(st)
	printLines(b, "", o.Headline())
	for i, f := range o.Problems {
		printLines(b, "\n", when(i > 0, f.Title))
		printBody(b, "  ", f, verbose)
	}
	for i, f := range o.Consequences {
		printLines(b, when(i == 0, "\n"), f.Title)
		printBody(b, "  ", f, verbose)
	}
	if KnowsCluster(st) {
		printDisks(b, st, verbose)
	}
	if !st.RestingSince.IsZero() {
		fmt.Fprintf(b, "The server is idle and lets its disks sleep. It last checked them at %s.\n", MomentText(st.RestingSince, time.Now()))
	}
	if o.Room != nil {
		printLines(b, "", phrase.Sentence(UsableText(*o.Room)))
	}
	for _, f := range o.Notes {
		label := "\nNote: "
		if f.Level >= Warning {
			label = "\nWarning: "
		}
		printLines(b, label, f.Title)
		printBody(b, "  ", f, verbose)
	}
	fmt.Fprintf(b, "\n%s\n", st.Software)
}

// printBody prints what follows the title of a finding.
func printBody(b *strings.Builder, indent string, f Finding, verbose bool) {
	printLines(b, indent, f.Lines...)
	printLines(b, indent+"Next: ", f.Step)
	printLines(b, indent+"      ", f.Command)
	if verbose {
		printLines(b, indent, f.Details...)
	}
}

// findingsText returns some findings with their details, for the commands about a single subject.
func findingsText(indent string, all []Finding) string {
	var b strings.Builder
	for _, f := range all {
		printLines(&b, indent, f.Title)
		printBody(&b, indent+"  ", f, true)
	}
	return b.String()
}

// printDisks prints a table of the disks in use. verbose adds columns, and the replaced disks while they may be needed.
func printDisks(b *strings.Builder, st adminapi.Status, verbose bool) {
	rows := [][]string{{"DISK", "ID", "STATE", "FULL", "FREE", "USED BY CATENA", "SIZE", "DEVICE", "CHAINS"}}
	for _, s := range st.Stores {
		if s.Removed || s.State == "replaced" && !(verbose && (s.OnlyCopy > 0 || replacedMayHelp(st))) {
			continue
		}
		_, condition := DiskCondition(st, s)
		space := []string{"?", "?", "?", when(verbose, "?"), when(verbose, "?")}
		if sp := s.Space; sp != nil {
			space = []string{
				fmt.Sprintf("%d%%", sp.Fill().Percent), phrase.FormatSize(sp.Fill().Available), phrase.FormatSize(sp.Used),
				when(verbose, phrase.FormatSize(sp.Total)), when(verbose, sp.Device),
			}
		}
		chains := when(verbose && KnowsChains(st), fmt.Sprint(s.Replicas))
		rows = append(rows, slices.Concat([]string{diskPlace(st, s), fmt.Sprintf("%.8s", s.ID), condition}, space, []string{chains}))
	}
	if len(rows) > 1 {
		b.WriteString("\n" + phrase.FormatTable("", rows))
	}
}

// lacksRoom reports whether disks are full, or too small for the present files.
func lacksRoom(st adminapi.Status) bool { return isFull(st) || isRoomObstacle(presentObstacle(st)) }
