package phrase

import (
	"errors"
	"fmt"
	"strings"
	"text/tabwriter"
	"unicode"
	"unicode/utf8"

	"github.com/docker/go-units"
)

// FormatTable formats rows as aligned columns. The first row is the header. Columns that are empty below the header are omitted.
func FormatTable(indent string, rows [][]string) string {
	used := make([]bool, len(rows[0]))
	for _, row := range rows[1:] {
		for i, cell := range row {
			used[i] = used[i] || cell != ""
		}
	}
	var aligned, out strings.Builder
	t := tabwriter.NewWriter(&aligned, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		for i, cell := range row {
			if used[i] {
				fmt.Fprintf(t, "%s\t", Printable(cell, ""))
			}
		}
		fmt.Fprintln(t)
	}
	_ = t.Flush() // into memory
	for line := range strings.Lines(aligned.String()) {
		out.WriteString(indent + strings.TrimRight(line, " \n") + "\n")
	}
	return out.String()
}

// CountOf formats a count with its noun, adding "s" for the plural.
func CountOf(n int, noun string) string { return CountText(int64(n), noun, noun+"s") }

// FormatSize formats a number of bytes with one decimal.
func FormatSize(n int64) string {
	if n < 1024 {
		return fmt.Sprintf("%dB", n)
	}
	return units.CustomSize("%.1f%s", float64(n), 1024, []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"})
}

// CountText returns a number with its noun.
func CountText(n int64, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// ShortList joins the names of stores, and omits most of a long list.
func ShortList(names []string) string {
	if len(names) > 4 {
		return fmt.Sprintf("%s, %s and %d other stores", names[0], names[1], len(names)-2)
	}
	return strings.Join(names, ", ")
}

// FirstLine returns the first line of an error, or "" for nil. Joined errors have a line for each directory.
func FirstLine(err error) string {
	if err == nil {
		return ""
	}
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}

// AboutTime rounds seconds to the unit that suits them.
func AboutTime(seconds int64) string {
	switch minutes := (seconds + 30) / 60; {
	case seconds <= 1:
		return "a second"
	case seconds < 180:
		return fmt.Sprintf("%d seconds", seconds)
	case minutes < 180:
		return fmt.Sprintf("%d minutes", minutes)
	default:
		return fmt.Sprintf("%d hours", (minutes+30)/60)
	}
}

// ShellQuote quotes s for a shell, unless it is a plain word.
func ShellQuote(s string) string {
	for _, r := range s {
		plain := r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-' || r == '_' || r == '.' || r == '/'
		if !plain {
			return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
		}
	}
	return s
}

func YesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// ListError returns an error with a line for each item, or nil if there are none.
func ListError(title string, items []string) error {
	if len(items) == 0 {
		return nil
	}
	return errors.New(title + "\n  " + strings.Join(items, "\n  "))
}

// Printable returns s with a question mark for each character that is not printable, except for those in keep.
func Printable(s, keep string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) && !strings.ContainsRune(keep, r) {
			return '?'
		}
		return r
	}, s)
}

// Sentence adds a capital and a full stop to a phrase that is not empty.
func Sentence(s string) string {
	if s == "" {
		return ""
	}
	first, size := utf8.DecodeRuneInString(s)
	return string(unicode.ToUpper(first)) + strings.TrimSuffix(s[size:], ".") + "."
}
