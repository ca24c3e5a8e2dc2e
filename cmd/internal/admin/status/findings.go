package status

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// Finding is one cause that needs attention.
type Finding struct {
	Level Level
	// IsStanding is set if it follows from the set-up or from the past, so that it is no news.
	IsStanding bool
	Title      string
	// Lines must be read before the step. Details are shown only on request, so nothing that can cost data is only there.
	Lines, Details []string
	// Step is what to do next. Command and Action are optional, and take that step in a shell and in the console.
	Step, Command, Action string
	// Stores and Hosts are what it is about, if anything.
	Stores []adminapi.Store
	Hosts  []string

	// diskFault is set if the finding is about a fault of Stores.
	diskFault fault
}

// The values of Finding.Action. The first two are about its only store.
const (
	ActionReplace     = "replace"
	ActionRemove      = adminapi.ActionRemove
	ActionScrub       = "scrub"
	ActionResume      = adminapi.ActionResume
	ActionMaintain    = "maintain"
	ActionTargets     = "targets"
	ActionReplication = "replication"
)

// IsNews reports whether something has gone wrong that an operator should hear of without asking.
func (f Finding) IsNews() bool { return f.Level >= Warning && !f.IsStanding }

type findings []Finding

func (all *findings) addIf(applies bool, f Finding) {
	if applies {
		*all = append(*all, f)
	}
}

// section prints a part of the full report.
type section func(*strings.Builder, adminapi.Status)

// linesOf returns the lines of some sections, without their indentation.
func linesOf(st adminapi.Status, sections ...section) []string {
	var b strings.Builder
	for _, write := range sections {
		write(&b, st)
	}
	return splitLines(b.String())
}

// bodyOf returns the lines of a section without its heading.
func bodyOf(st adminapi.Status, write section) []string {
	lines := linesOf(st, write)
	return lines[min(len(lines), 1):]
}

func splitLines(text string) (out []string) {
	for line := range strings.Lines(phrase.Printable(text, "\n")) {
		line = strings.TrimSpace(line)
		if line != "" {
			out = append(out, line)
		}
	}
	return out
}

// sentences returns a sentence for each phrase that is not empty.
func sentences(phrases ...string) (out []string) {
	for _, s := range phrases {
		if s != "" {
			out = append(out, phrase.Sentence(s))
		}
	}
	return out
}

// spelled is like phrase.CountText, with words for small numbers.
func spelled(n int, one, many string) string { return numberWord(n) + " " + byCount(n, one, many) }

func numberWord(n int) string {
	words := []string{"no", "one", "two", "three", "four", "five"}
	if n >= 0 && n < len(words) {
		return words[n]
	}
	return strconv.Itoa(n)
}

func byCount(n int, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}

// named returns a noun with the first of its names, as in "hosts h1 and h2".
func named(noun string, names []string) string {
	const most = 4
	switch n := len(names); {
	case n <= 1:
		return noun + " " + strings.Join(names, "")
	case n > most:
		return fmt.Sprintf("%ss %s and %d more", noun, strings.Join(names[:most-1], ", "), n-most+1)
	default:
		return fmt.Sprintf("%ss %s and %s", noun, strings.Join(names[:n-1], ", "), names[n-1])
	}
}

// appendNew appends the items that a list lacks.
func appendNew(list []string, items ...string) []string {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}
