package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
)

func TestFilesRepairedAtAStartCountAgainstTheDisk(t *testing.T) {
	longtest.Skip(t)
	for _, pattern := range []string{"identity", "raft/log-*"} {
		t.Run(pattern, func(t *testing.T) {
			t.Parallel()
			n := newNode(t, t.TempDir(), "server", "a")
			n.opts.Dirs = append(n.opts.Dirs, t.TempDir(), filepath.Join(t.TempDir(), "d3"))
			n.start()
			n.must("status", "--wait", "1m")
			require.NoError(t, n.Stop(30*time.Second))
			files, err := filepath.Glob(filepath.Join(n.Dirs[2], pattern))
			require.NoError(t, err)
			for _, file := range files {
				require.NoError(t, os.WriteFile(file, []byte("damaged"), 0o600))
			}
			n.start()
			hadDamage := func(s adminapi.Store) bool {
				return filepath.Base(s.Path) == "d3" && s.Space != nil && s.Space.DamagedReads == 1
			}
			n.await(func(st adminapi.Status) bool { return slices.ContainsFunc(st.Stores, hadDamage) })
		})
	}
}
