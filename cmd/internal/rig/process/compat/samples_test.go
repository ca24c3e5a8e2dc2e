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

// TestSamplesAreOnlyExtended keeps a change of a format from hiding behind an edit of its sample. A sample may move with its package.
func TestSamplesAreOnlyExtended(t *testing.T) {
	released, present := samplesOf(t, releases[len(releases)-1]), samplesOf(t, today)
	require.NotEmpty(t, released)
	for path, was := range released {
		_, name, _ := strings.Cut(path, "/testdata/")
		isKept := false
		for newPath, is := range present {
			isKept = isKept || strings.HasSuffix(newPath, "/testdata/"+name) && strings.HasPrefix(is, was)
		}
		assert.True(t, isKept, "%s has changed or is gone: append to it, or add a file", path)
	}
}

// samplesOf returns the content of each sample by its path.
func samplesOf(t *testing.T, tr *tree) map[string]string {
	samples := map[string]string{}
	require.NoError(t, fs.WalkDir(os.DirFS(tr.dir), ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || !samplePath.MatchString(path) {
			return err
		}
		content, err := os.ReadFile(filepath.Join(tr.dir, path))
		samples[path] = string(content)
		return err
	}))
	return samples
}
