package status

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// This file returns the text of `catena status` as paragraphs, so that the console gives the same advice in the same words.

// Finding is a paragraph of the status.
type Finding struct {
	Level Level
	Title string
	Lines []string
	// Stores is set for advice about stores.
	Stores []adminapi.Store
}

// section prints a part of the status.
type section func(*strings.Builder, adminapi.Status)

// findings splits the text of a section. A line that is indented further than the first one continues a paragraph.
func (write section) findings(st adminapi.Status, level Level) (out []Finding) {
	var b strings.Builder
	write(&b, st)
	indent := func(s string) int { return len(s) - len(strings.TrimLeft(s, " ")) }
	text := phrase.Printable(b.String(), "\n")
	for line := range strings.Lines(text) {
		if indent(line) <= indent(text) {
			out = append(out, Finding{Level: level, Title: strings.TrimSpace(line)})
		} else {
			last := &out[len(out)-1]
			last.Lines = append(last.Lines, strings.TrimSpace(line))
		}
	}
	return out
}

// KnowsCluster reports whether the nodes, stores and chains of a status are current.
func KnowsCluster(st adminapi.Status) bool { return st.Restore == nil && nodeWithLeader(st) == nil }

// Summary returns the paragraphs that add to the Verdict.
func Summary(st adminapi.Status) []Finding {
	return section(func(b *strings.Builder, st adminapi.Status) {
		printCutOff(b, st)
		switch {
		case st.Restore != nil:
			printRestore(b, st.Restore)
		case KnowsCluster(st):
			printFactor(b, st)
			printDataState(b, st, time.Now(), true)
		}
	}).findings(st, Notice)
}

// Work returns the paragraphs about repairs and moves.
func Work(st adminapi.Status) []Finding {
	return section(printCopies).findings(withoutPositions(st), Notice)
}

// ChainProblems returns what the incomplete chains and coding groups wait for.
func ChainProblems(st adminapi.Status) []Finding {
	return section(func(b *strings.Builder, st adminapi.Status) {
		printTrouble(b, withoutPositions(st).Trouble, false)
		printTrouble(b, troubledPositions(st), false)
	}).findings(st, Notice)
}

// problemSections print nothing for a cluster that needs no attention.
var problemSections = []struct {
	level Level
	write section
}{
	{Danger, printAccessProblems},
	{Danger, printKeyProblems},
	{Warning, printMissingKeyFiles},
	{Warning, printSettingDifferences},
	{Warning, printTokenWarnings},
	{Warning, printKeyChange},
	{Warning, printTrust},
	{Warning, printNodeProblems},
	{Warning, printKeptStores},
	{Danger, printSoleCopies},
	{Warning, printSpread},
	{Warning, printSharedDevices},
	{Warning, func(b *strings.Builder, st adminapi.Status) { printScrubProblems(b, StoresInUse(st.Stores)) }},
	{Warning, func(b *strings.Builder, st adminapi.Status) { printDirs(b, st.Ignored, st.StateDirError) }},
	{Warning, func(b *strings.Builder, st adminapi.Status) { b.WriteString(missingDataAdvice(st)) }},
	{Warning, func(b *strings.Builder, st adminapi.Status) {
		if e := st.Expiry; e != nil && (e.Error != "" || e.ShortDaySeconds > 0) {
			printExpiry(b, e)
		}
	}},
	{Warning, printUploadError},
	{Notice, printMaintenance},
	{Notice, printForgottenUploads},
	{Notice, printUnknownSettings},
	{Notice, printIgnoredSettings},
	{Notice, func(b *strings.Builder, st adminapi.Status) { printForced(b, st.Forced, false) }},
	{Notice, printHold},
}

// Problems returns the problems with their remedies, the most urgent first.
func Problems(st adminapi.Status) []Finding {
	if !KnowsCluster(st) {
		return nil
	}
	masters := Warning
	if st.Leader == "" {
		masters = Danger
	}
	out := slices.Concat(section(printBrokenLinks).findings(st, Danger), section(printMasterProblems).findings(st, masters), Advice(st.Stores), TargetFindings(st.Events))
	out = append(out, ReplicationFindings(st.Replication)...)
	for _, s := range problemSections {
		out = append(out, s.write.findings(st, s.level)...)
	}
	for _, s := range st.Stores {
		for _, f := range section(func(b *strings.Builder, _ adminapi.Status) { printSoftLimit(b, s) }).findings(st, Warning) {
			f.Stores = []adminapi.Store{s}
			out = append(out, f)
		}
	}
	slices.SortStableFunc(out, func(a, b Finding) int { return cmp.Compare(b.Level, a.Level) })
	return out
}

func printMasterProblems(b *strings.Builder, st adminapi.Status) {
	if st.Leader == "" || st.VotersReady < st.VotersWanted || needsBothDisks(st) || hasWitnessProblem(st) {
		printMasterSection(b, st)
	} else if HasSeveralNodes(st) {
		printVoterSpread(b, st)
	}
}

// Advice returns the advice for each store that has one. Stores with the same advice, like those on one full disk, share a finding.
func Advice(stores []adminapi.Store) (out []Finding) {
	index := map[string]int{}
	for _, s := range stores {
		if s.Next == "" {
			continue
		}
		lines := adviceLines(s)
		key := strings.Join(lines, "\n")
		if _, ok := index[key]; !ok {
			index[key], out = len(out), append(out, Finding{Level: max(StoreLevel(s), Notice), Title: lines[0], Lines: lines[1:]})
		}
		f := &out[index[key]]
		f.Stores = append(f.Stores, s)
	}
	return out
}
