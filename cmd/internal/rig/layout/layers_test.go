package layout

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const internal = "cmd/internal/"

// layers lists the folders of cmd/internal, the lowest first. A package imports only from its own folder and from lower ones.
var layers = []string{"base", "manage", "secrets", "events", "node", "people", "minio", "copying", "migrate", "replicate", "admin", "console", "server", "cli", "rig"}

func TestEachFolderIsALayer(t *testing.T) {
	entries, err := os.ReadDir(filepath.Join(root, internal))
	require.NoError(t, err)
	var folders []string
	for _, e := range entries {
		if e.IsDir() {
			folders = append(folders, e.Name())
		}
	}
	require.ElementsMatch(t, layers, folders, "a new package belongs in one of the layers")
}

func TestLayersImportOnlyLowerOnes(t *testing.T) {
	for pkg, imps := range imports(t) {
		from, isInternal := strings.CutPrefix(pkg, internal)
		if !isInternal || strings.HasSuffix(pkg, "test") { // a package for tests may start a whole server
			continue
		}
		for _, imp := range imps {
			to, isInternal := strings.CutPrefix(imp, "catena/"+internal)
			if isInternal && slices.Index(layers, top(to)) > slices.Index(layers, top(from)) {
				t.Errorf("%s imports %s, which is in a higher layer; the order is %v", from, to, layers)
			}
		}
	}
}

// What migration and replication share belongs in the layer "copying".
func TestMigrationAndReplicationDoNotImportEachOther(t *testing.T) {
	for pkg, imps := range imports(t) {
		other := map[string]string{"migrate": "replicate", "replicate": "migrate"}[top(strings.TrimPrefix(pkg, internal))]
		for _, imp := range imps {
			to, isInternal := strings.CutPrefix(imp, "catena/"+internal)
			require.False(t, isInternal && top(to) == other, "%s imports %s", pkg, to)
		}
	}
}
