package layout

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/chaintest/mutant"
)

// rigs is the folder of the rigs. What lies in none of its tiers is shared by them.
const rigs = "cmd/internal/rig/"

var tiers = []string{"protocol", "inprocess", "process"}

// TestTheProductImportsNoRig follows the imports of all source files, whatever their build tags.
func TestTheProductImportsNoRig(t *testing.T) {
	all := imports(t)
	product := []string{"cmd/catena"}
	for i := 0; i < len(product); i++ {
		for _, imp := range all[product[i]] {
			pkg, isOurs := strings.CutPrefix(imp, "catena/")
			if strings.HasPrefix(pkg, rigs) || strings.HasPrefix(pkg, "chain/chaintest") {
				t.Errorf("%s is part of the binary, and imports the rig %s", product[i], pkg)
			} else if isOurs && !slices.Contains(product, pkg) {
				product = append(product, pkg)
			}
		}
	}
	require.Contains(t, product, "objectd/store")
}

func TestATierIsImportedByNoOtherRig(t *testing.T) {
	for pkg, imps := range imports(t) {
		from, isRig := strings.CutPrefix(pkg, rigs)
		for _, imp := range imps {
			to, ok := strings.CutPrefix(imp, "catena/"+rigs)
			if isRig && ok && slices.Contains(tiers, top(to)) && top(to) != top(from) {
				t.Errorf("%s imports %s: what several tiers use belongs directly in %s", pkg, imp, rigs)
			}
		}
	}
}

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
