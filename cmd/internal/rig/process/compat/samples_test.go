//go:build compat

package compat

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// samplePath matches the golden samples of stored formats. Those of chain/wire grow with each new field of a message.
var samplePath = regexp.MustCompile(`/testdata/(golden|.*(_v\d+\.hex|-v\d+\.golden|\.backup|\.json\.gz|\.zip)$)`)

// TestSamplesAreOnlyExtended keeps a change of a format from hiding behind an edit of its sample.
func TestSamplesAreOnlyExtended(t *testing.T) {
	newest, found := releases[len(releases)-1], 0
	require.NoError(t, fs.WalkDir(os.DirFS(newest.dir), ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || !samplePath.MatchString(path) {
			return err
		}
		found++
		was, err := os.ReadFile(filepath.Join(newest.dir, path))
		require.NoError(t, err)
		is, err := os.ReadFile(filepath.Join(today.dir, path))
		if assert.NoError(t, err) {
			assert.True(t, strings.HasPrefix(string(is), string(was)), "%s has changed: append to it, or add a file", path)
		}
		return nil
	}))
	require.Positive(t, found)
}
