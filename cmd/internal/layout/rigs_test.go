package layout

import (
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/chaintest/mutant"
)

// TestEverySeededBugApplies finds a stale patch without compiling it, which only long tests do.
func TestEverySeededBugApplies(t *testing.T) {
	dirs := map[string]bool{}
	require.NoError(t, fs.WalkDir(os.DirFS(root), ".", func(file string, _ fs.DirEntry, err error) error {
		if path.Ext(file) == ".diff" && strings.Contains(file, "/testdata/") {
			dirs[path.Dir(file)] = true
		}
		return err
	}))
	require.NotEmpty(t, dirs)
	for dir := range dirs {
		if _, err := (mutant.Patches{Root: root, Dir: dir}).Sources(); err != nil {
			t.Error(err)
		}
	}
}
