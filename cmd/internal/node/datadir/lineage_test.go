package datadir

import (
	"errors"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func openAndRecord(t *testing.T, cfg Config) *Set {
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, errors.Join(s.Form(), s.RecordStart()))
	return s
}

// Regression: a backup was tested with --older-state. The gap in its generation hid that it had diverged.
func TestABackupTestedWithOlderStateIsAnOlderCopy(t *testing.T) {
	d, state := dirs(t, 1), t.TempDir()
	backup := []string{d[0] + ".backup"}
	live := openAndRecord(t, Config{Dirs: d, StateDir: state})
	require.NoError(t, os.CopyFS(backup[0], os.DirFS(d[0])))
	require.NoError(t, live.RecordProgress())
	openAndRecord(t, Config{Dirs: backup, StateDir: state, Overrides: Overrides{OlderState: true}}).Close()
	live.Close()
	_, err := Open(Config{Dirs: backup, StateDir: state})
	require.ErrorContains(t, err, "which has newer data")
}

// Regression: the generation of the last DIR rose while the others were gone. After a start without it, it seemed to have diverged.
func TestADirectoryThatOutlastedTheOthersIsNoCopy(t *testing.T) {
	d, state := dirs(t, 3), t.TempDir()
	s := openAndRecord(t, Config{Dirs: d, StateDir: state})
	s.MarkDead(s.Plan().Use[0].Store)
	s.MarkDead(s.Plan().Use[1].Store)
	for range 10 {
		require.Error(t, s.RecordProgress())
	}
	s.Close()
	openAndRecord(t, Config{Dirs: d[:2], StateDir: state}).Close()
	s = openAndRecord(t, Config{Dirs: d, StateDir: state})
	defer s.Close()
	require.Empty(t, s.Plan().Ignored)
}

// Regression: an identity was rebuilt from older copies of the other DIRs, so the current DIR became an older copy too.
func TestNoIdentityIsRebuiltFromOlderCopies(t *testing.T) {
	d, state := dirs(t, 3), t.TempDir()
	live := openAndRecord(t, Config{Dirs: d, StateDir: state})
	require.NoError(t, os.CopyFS(d[0]+".old", os.DirFS(d[0])))
	require.NoError(t, live.RecordProgress())
	live.Close()
	require.NoError(t, os.WriteFile(d[2]+"/"+FileName, []byte("junk"), 0o600))
	cfg := Config{Dirs: []string{d[0] + ".old", d[2]}, StateDir: state, Overrides: Overrides{RebuildIdentity: d[2:]}}
	cfg.StoreOf = func(string) (chain.StoreID, error) { return live.Plan().Use[2].Store, nil }
	_, err := Open(cfg)
	require.ErrorContains(t, err, "the other directories are older copies")
	cfg.Dirs[0] = d[0]
	s := openAndRecord(t, cfg)
	defer s.Close()
	require.Len(t, s.Dirs(), 2)
}
