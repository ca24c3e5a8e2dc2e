package replication

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

// The texts of a reply are changed within their JSON, where a backslash or an n must keep its meaning.
func FuzzAReplyLosesOnlyItsNewlines(f *testing.F) {
	for _, text := range []string{"a\nb", `C:\new`, "\\\n\\\\n", "\"\u2028\\"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		text = strings.ToValidUTF8(text, "?") // as in any reply that was JSON
		got, err := withoutNewlines(adminapi.TokenReply{Site: adminapi.Site{Other: &adminapi.OtherSite{Endpoint: text, CA: text}}})
		require.NoError(t, err)
		require.Equal(t, &adminapi.OtherSite{Endpoint: strings.ReplaceAll(text, "\n", " "), CA: text}, got.Site.Other)
	})
}
