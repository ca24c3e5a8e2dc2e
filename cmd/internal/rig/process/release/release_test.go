package release

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/base/buildinfo"
)

func TestTheBinaryNamesTheComingRelease(t *testing.T) {
	require.Contains(t, buildinfo.Line(), "catena v"+buildinfo.Release+", ")
	for _, r := range All {
		require.False(t, strings.HasPrefix(buildinfo.Release, r.Number+"."), "%s is released: raise buildinfo.Release", r.Number)
	}
}

func TestTheManualMapsEachReleaseToItsCommit(t *testing.T) {
	page, err := os.ReadFile("../../../../../docs/upgrading.md")
	require.NoError(t, err)
	for _, r := range All {
		require.Regexp(t, `(?m)^\|\W*`+r.Number+`\W*\|.*`+r.Commit, string(page))
		require.Equal(t, 1, strings.Count(string(page), r.Commit), "elsewhere, the manual uses the number %s", r.Number)
	}
}
