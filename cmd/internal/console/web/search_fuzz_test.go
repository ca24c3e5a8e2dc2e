package web

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzASearchKnowsOnlyItsWildcards(f *testing.F) {
	f.Add("*.JP?", "a\nb.jpg")
	f.Add(`a\*[b]+`, `a\x[b]+`)
	f.Add("u\u0308?", "Üß")
	f.Add(`\\?.`, `\\ab`)
	f.Fuzz(func(t *testing.T, text, name string) {
		if len(text)+len(name) > 1000 {
			t.Skip("the second reading would be slow")
		}
		want := strings.Contains(fold(name), fold(text)) || matchesWildcards(fold(text), fold(name))
		require.Equal(t, want, Matcher(text)(name))
	})
}

// matchesWildcards is a second reading of * and ?, without regular expressions.
func matchesWildcards(text, name string) bool {
	letters := []rune(name)
	// matched[i] is set if the text so far describes the first i letters.
	matched := make([]bool, len(letters)+1)
	matched[0] = true
	for _, c := range text {
		next := make([]bool, len(matched))
		next[0] = c == '*' && matched[0]
		for i, letter := range letters {
			if c == '*' {
				next[i+1] = next[i] || matched[i+1]
			} else {
				next[i+1] = matched[i] && (c == '?' || c == letter)
			}
		}
		matched = next
	}
	return matched[len(letters)]
}
