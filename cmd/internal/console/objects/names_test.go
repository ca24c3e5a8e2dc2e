package objects

import (
	"io/fs"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// ShortenRounds makes each round of a bulk action end after one batch.
func ShortenRounds(t *testing.T) {
	old := roundTime
	roundTime = -1
	t.Cleanup(func() { roundTime = old })
}

func FuzzZipName(f *testing.F) {
	for _, key := range []string{"", "../a", "/etc/a", `..\a`, "C:/a", "a/.. /b", "a//", "..\x00/a", "\xff"} {
		f.Add(key)
	}
	f.Fuzz(func(t *testing.T, key string) {
		name := zipName(key)
		require.True(t, fs.ValidPath(strings.ReplaceAll(name, " ", "")), name)
		require.False(t, strings.ContainsAny(name, "\\:\x00"), name)
	})
}
