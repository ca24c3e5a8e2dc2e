package status

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"catena/cmd/internal/base/phrase"
)

// This file has the small parts that sentences are made of.

func nonEmpty(texts ...string) []string {
	return slices.DeleteFunc(slices.Clone(texts), func(s string) bool { return s == "" })
}

// sentences returns a sentence for each phrase that is not empty.
func sentences(phrases ...string) (out []string) {
	for _, s := range nonEmpty(phrases...) {
		out = append(out, phrase.Sentence(s))
	}
	return out
}

// when returns a text if it applies, and otherwise "".
func when(applies bool, text string) string {
	if applies {
		return text
	}
	return ""
}

func quoted(command string) string { return when(command != "", "`"+command+"`") }

func timeText(t time.Time) string { return t.Format(time.RFC3339) }

func copiesText(n int) string { return phrase.CountText(int64(n), "copy", "copies") }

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

// filter returns the items that match.
func filter[T any](items []T, matches func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool { return !matches(item) })
}

// printLines prints each text that is not empty as one line, so that a name in it cannot pass for advice.
func printLines(b *strings.Builder, prefix string, lines ...string) {
	for _, line := range nonEmpty(lines...) {
		fmt.Fprintf(b, "%s%s\n", prefix, phrase.Printable(line, ""))
	}
}
