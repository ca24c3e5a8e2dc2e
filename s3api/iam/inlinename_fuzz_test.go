package iam

import (
	"fmt"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func FuzzInlineNamesReadBack(f *testing.F) {
	f.Add("of", "a+b=c,d.e@f")
	f.Add("%s", "policy")
	f.Fuzz(func(t *testing.T, name, owner string) {
		text := fmt.Sprintf(inlineName, name, KindRole, owner)
		gotName, gotKind, gotOwner, ok := ParseInlineName(text)
		if name == "" || owner == "" || !utf8.ValidString(text) || strings.ContainsFunc(name+owner, unicode.IsSpace) {
			t.Skip("nothing has such a name")
		}
		require.True(t, ok)
		require.Equal(t, []any{name, KindRole, owner}, []any{gotName, gotKind, gotOwner})
	})
}
