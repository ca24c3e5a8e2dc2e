package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/process/harness"
)

// The cost of a GET depends on the shape of the index, which no other series of writes reproduces. So the control of
// BenchmarkAuthorization has a copy of the same directories, and the same source without authorization.

// withoutAuthorization maps files to functions, and these to a new first statement. The result loads no users and decides nothing.
var withoutAuthorization = map[string]map[string]string{
	"s3api/iam/log.go":       {"load": "empty := newSnapshot(d); empty.seq = head; return empty, nil"},
	"s3api/access/permit.go": {"Authorize": "return nil, nil"},
	"s3api/access/guard.go":  {"CheckRead": "return nil", "CheckObject": "return nil"},
}

func buildControl(b *testing.B) string {
	root, err := harness.Root()
	require.NoError(b, err)
	dir, replacements := b.TempDir(), map[string]string{}
	for file, methods := range withoutAuthorization {
		original, changed := filepath.Join(root, file), filepath.Join(dir, filepath.Base(file))
		source, err := os.ReadFile(original)
		require.NoError(b, err)
		for name, statement := range methods {
			signature := regexp.MustCompile(`func \(\w+ \*\w+\) ` + name + `\(.*\{\n`)
			require.True(b, signature.Match(source), "%s has no method %s", file, name)
			source = signature.ReplaceAll(source, []byte("${0}if true {"+statement+"}\n"))
		}
		require.NoError(b, os.WriteFile(changed, source, 0o600))
		replacements[original] = changed
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replacements})
	require.NoError(b, err)
	require.NoError(b, os.WriteFile(filepath.Join(dir, "overlay"), overlay, 0o600))
	b.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -overlay="+filepath.Join(dir, "overlay"))
	binary, err := harness.Build(b.Context(), dir)
	require.NoError(b, err)
	return binary
}

// startCopy starts a binary on a new copy of the directories of s, which must be stopped. Each start changes the shape of the
// index, so a copy serves only one process.
func (s teamServer) startCopy(b *testing.B, binary string) teamServer {
	o := harness.Options{Binary: binary, StateDir: b.TempDir(), Args: s.Args}
	for _, dir := range s.Dirs {
		o.Dirs = append(o.Dirs, b.TempDir())
		require.NoError(b, exec.Command("cp", "-a", dir+"/.", o.Dirs[len(o.Dirs)-1]).Run())
	}
	syscall.Sync()
	return startTeamServer(b, o)
}

// discard kills the server and removes its directories.
func (s teamServer) discard(b *testing.B) {
	s.Kill()
	for _, dir := range s.Dirs {
		require.NoError(b, os.RemoveAll(dir))
	}
}
