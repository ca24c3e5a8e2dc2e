package standby

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A caller chooses the source. No choice may make it another opener, or its replica one of the other kind.
func FuzzASourceCannotChangeItsOpener(f *testing.F) {
	f.Add("AIDA1", "photos/1700000000000")
	f.Add("AIDA1", "AIDA2 photos/1")
	f.Add("AIDA1", startingSource+"AIDA2 ")
	f.Add("", "")
	f.Fuzz(func(t *testing.T, opener, source string) {
		want := replicaOwner{opener: strings.ReplaceAll(opener, " ", ""), source: source}
		for prefix, other := range map[string]string{singleSource: startingSource, startingSource: singleSource} {
			got, ok := parseReplicaOwner(want.format(prefix), prefix)
			require.True(t, ok)
			require.Equal(t, want, got)
			_, ok = parseReplicaOwner(want.format(prefix), other)
			require.False(t, ok)
		}
	})
}
