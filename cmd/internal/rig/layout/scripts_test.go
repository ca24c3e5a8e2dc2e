package layout

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// packagePath matches ./dir and ./dir/{a,b}.
var packagePath = regexp.MustCompile(` \./([\w/]+)(?:\{([\w/,]+)\})?`)

// A step that names a package which has moved would fail only late in a run, or in a run that is rare.
func TestScriptsNamePackagesThatExist(t *testing.T) {
	for _, script := range []string{"run", "long", "common.sh"} {
		text, err := os.ReadFile(filepath.Join(root, ".ci", script))
		require.NoError(t, err)
		paths := packagePath.FindAllStringSubmatch(string(text), -1)
		require.NotEmpty(t, paths, script)
		for _, p := range paths {
			for last := range strings.SplitSeq(p[2], ",") {
				require.DirExists(t, filepath.Join(root, p[1]+last), "in .ci/%s", script)
			}
		}
	}
}
