package main

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/cli"
)

// The answers to MinIO's clients name what Catena has instead.
func TestCounterpartsOfMCExist(t *testing.T) {
	files, err := filepath.Glob("../internal/minio/mc/*.go")
	require.NoError(t, err)
	root, found := newRoot(cli.Env{}), 0
	cli.Run(t.Context(), func(cli.Env) *cobra.Command { return root }, cli.Env{Stdout: io.Discard}, []string{"help"}) // adds that command
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, m := range regexp.MustCompile("`catena((?: [a-z][a-z-]*)+)(?: --([a-z-]+))?`").FindAllStringSubmatch(string(source), -1) {
			found++
			cmd, rest, err := root.Find(strings.Fields(m[1]))
			require.NoError(t, err, m[0])
			require.Empty(t, rest, m[0])
			require.True(t, m[2] == "" || cmd.Flag(m[2]) != nil, m[0])
		}
	}
	require.Greater(t, found, 40)
}
