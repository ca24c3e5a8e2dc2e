package folder

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The next run skips the lines that are out of order, so the encoded keys must sort like compareKeys.
func FuzzASortedJournalHasEachEntryInOrder(f *testing.F) {
	f.Add(`{"type":"object","key":"a\u0000"}` + "\n" + `{"type":"object","key":"a","rev":1}` + "\n" + `{"type":"object","key":"a","rev":2}` + "\n{")
	f.Add(`{"type":"object","key_base64":"/w=="}` + "\nx\n" + `{"type":"object","key":"a\u0000\u0000"}` + "\n" + `{"type":"object","key":"a\u0001"}` + "\n")
	entries := func(journal string) (all []*Entry) {
		for line := range strings.Lines(journal) {
			if e := parseEntry([]byte(line)); e != nil && strings.HasSuffix(line, "\n") {
				all = append(all, e)
			}
		}
		return all
	}
	f.Fuzz(func(t *testing.T, lines string) {
		dir := t.TempDir()
		folder, err := Open(Config{Path: dir})
		require.NoError(t, err)
		defer folder.Close()
		path := filepath.Join(dir, "journal")
		require.NoError(t, os.WriteFile(path, []byte(header+lines), 0o600))
		require.NoError(t, folder.sortJournal("journal", nil))
		sorted, err := os.ReadFile(path)
		require.NoError(t, err)

		want := entries(lines)
		slices.SortStableFunc(want, func(a, b *Entry) int { return cmp.Or(compareKeys(a, b), cmp.Compare(b.Rev, a.Rev)) })
		require.Equal(t, want, entries(string(sorted)))
	})
}
