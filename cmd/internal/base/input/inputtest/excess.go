package inputtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Excess is a file that a parser must refuse.
type Excess struct {
	Name, Text string
	// Cause is a part of the error.
	Cause string
	// MiB bounds the allocations, including garbage.
	MiB int
}

// ExcessiveYAML returns a file for each way to make the library for YAML slow or large.
func ExcessiveYAML() []Excess {
	const deep, n = "nested more than 32 levels", 100_000
	repeat := strings.Repeat
	var indented, laughs strings.Builder
	for i := range 1000 {
		indented.WriteString(repeat(" ", i) + "a:\n")
	}
	for c := 'a'; c < 'k'; c++ {
		laughs.WriteString(string(c+1) + ": &" + string(c+1) + " [" + repeat("*"+string(c)+", ", 9) + "]\n")
	}
	return []Excess{
		{Name: "size", Text: repeat("\n", 2<<20), Cause: "larger than 1MiB", MiB: 48},
		{Name: "brackets", Text: "buckets: " + repeat("[", 2*n) + repeat("]", 2*n), Cause: deep, MiB: 16},
		{Name: "open brackets", Text: repeat("[", 1<<20), Cause: deep, MiB: 16},
		{Name: "late brackets", Text: repeat("# text\n", 1000) + "a: " + repeat("[", n), Cause: deep, MiB: 16},
		{Name: "very late brackets", Text: repeat("#", 3*n) + "\na: " + repeat("[", 7*n), Cause: "other symbols", MiB: 48},
		{Name: "items", Text: "[" + repeat("[],", 3*n) + "]", Cause: "other symbols", MiB: 192},
		{Name: "braces", Text: repeat("{a: ", n) + repeat("}", n), Cause: deep, MiB: 16},
		{Name: "dashes", Text: repeat("- ", n), Cause: deep, MiB: 16},
		{Name: "question marks", Text: repeat("? ", n) + "a", Cause: deep, MiB: 16},
		{Name: "colons", Text: repeat("a: ", n), Cause: deep, MiB: 16},
		{Name: "indentation", Text: indented.String(), Cause: deep, MiB: 16},
		{Name: "dashes and keys in one column", Text: repeat("-\na:\n", n), Cause: deep, MiB: 16},
		{Name: "tags", Text: repeat("a: !t\n", n), Cause: deep, MiB: 16},
		{Name: "anchors in a row", Text: repeat("&a\n", n) + "a", Cause: deep, MiB: 16},
		{Name: "anchors on their own lines", Text: repeat("a:\n  &a\n", n) + "  b", Cause: deep, MiB: 16},
		{Name: "aliases of aliases", Text: "a: &a [x]\n" + laughs.String(), Cause: "too many aliases", MiB: 4},
		{Name: "alias in itself", Text: "a: &a [*a, *a]", Cause: "too many aliases", MiB: 4},
		{Name: "merge key in itself", Text: "a: &a {<<: *a}", Cause: "too many aliases", MiB: 4},
		{Name: "aliases of a long value", Text: "a: &a " + repeat("x", n) + "\nb: [" + repeat("*a, ", 1000) + "]", Cause: "too many aliases", MiB: 16},
		{Name: "keys", Text: Numbered("k%d: 1\n", 90_000), Cause: "too many keys", MiB: 32},
		{Name: "keys of many mappings", Text: repeat("-\n"+Numbered(" k%d: 1\n", 2000), 50), Cause: "too many keys", MiB: 64},
		{Name: "documents", Text: repeat("---\na\n", n), Cause: "more than 100 documents", MiB: 16},
		{Name: "ends of documents", Text: repeat("[]\n...\n", n), Cause: "more than 100 documents", MiB: 16},
		{Name: "long key", Text: repeat("k", 30_000) + ": [" + repeat("a,", n) + "]", Cause: "below long keys", MiB: 32},
		{Name: "empty items", Text: repeat("-\n", n), Cause: "too many empty values", MiB: 100},
		{Name: "empty fields", Text: "{" + repeat("a,", 70_000) + "}", Cause: "too many empty values", MiB: 128},
		{Name: "blank lines after a block", Text: "a: |\n  x" + repeat("\n", n) + "b: 1", Cause: "blank lines", MiB: 16},
		{Name: "tabs", Text: `a: "` + repeat("\t", n) + `x"`, Cause: "too many tabs", MiB: 4},
		{Name: "merge keys", Text: repeat("<", n), Cause: "too many tabs or <", MiB: 4},
	}
}

// RequireRefused requires that read refuses each file within its bound, in one line that has the path and the cause.
func RequireRefused(t *testing.T, all []Excess, read func(path string) error) {
	for _, e := range all {
		t.Run(e.Name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "file")
			require.NoError(t, os.WriteFile(path, []byte(e.Text), 0o600))
			var err error
			allocated := AllocatedMiB(t, func() { err = read(path) })
			require.ErrorContains(t, err, path)
			require.ErrorContains(t, err, e.Cause)
			require.NotContains(t, err.Error(), "\n")
			require.Less(t, len(err.Error()), 1000)
			require.LessOrEqual(t, allocated, e.MiB)
		})
	}
}
