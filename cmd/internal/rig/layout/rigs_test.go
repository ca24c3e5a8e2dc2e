package layout

import (
	"io/fs"
	"os"
	"os/exec"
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

// TestTheProductImportsNoRig asks the go command, because a server with the build tag census may import one.
func TestTheProductImportsNoRig(t *testing.T) {
	for _, system := range []string{"linux", "darwin"} {
		cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", "{{.ImportPath}}{{range .Imports}} {{.}}{{end}}", "catena/cmd/catena")
		cmd.Env, cmd.Stderr = append(os.Environ(), "GOOS="+system), t.Output()
		out, err := cmd.Output()
		require.NoError(t, err)
		require.Contains(t, string(out), "\ncatena/objectd ")
		for line := range strings.Lines(string(out)) {
			names := strings.Fields(line)
			for _, imp := range names[1:] {
				if strings.HasPrefix(imp, "catena/"+rigs) || strings.HasPrefix(imp, "catena/chain/chaintest") {
					t.Errorf("%s is part of the binary for %s, and imports the rig %s", names[0], system, imp)
				}
			}
		}
	}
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
