package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

// fillDirs creates the files of a store in each DIR.
func (r *running) fillDirs() {
	for _, dir := range r.Dirs() {
		require.NoError(r.t, errors.Join(
			os.MkdirAll(filepath.Join(dir, StoreFolder, "seg"), 0o700), os.Mkdir(filepath.Join(dir, RaftFolder), 0o700), os.WriteFile(filepath.Join(dir, "keys"), nil, 0o600)))
	}
}

func (r *running) remove(i int, wantKept bool) {
	r.t.Helper()
	isKept, err := r.Remove(r.store(i))
	require.NoError(r.t, err)
	require.Equal(r.t, wantKept, isKept)
}

// wipe deletes the i-th store, and checks what is left in its DIR.
func (r *running) wipe(i int, left ...string) {
	r.t.Helper()
	_, err := r.Wipe(r.store(i))
	require.NoError(r.t, err)
	requireEntries(r.t, r.Record().Stores[i].Path, left...)
}

func requireEntries(t *testing.T, dir string, want ...string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	require.ElementsMatch(t, want, names)
}

func TestRemovedStoreIsDeletedAndStaysOut(t *testing.T) {
	r := run(t, alone(t, 3))
	r.fillDirs()
	_, err := r.Remove(r.store(2))
	require.ErrorIs(t, err, ErrVoter)
	require.NoError(t, r.SetVoters([]chain.StoreID{r.store(0), r.store(1)}))
	r.remove(2, false)

	// The process ends before it has deleted anything.
	r = r.restart()
	require.Equal(t, r.cfg.Dirs[:2], r.Dirs())
	require.NoError(t, os.Mkdir(filepath.Join(r.cfg.Dirs[2], "lost+found"), 0o700))
	r.wipe(2, "lost+found")

	r = r.restart()
	require.Equal(t, r.cfg.Dirs[:2], r.Dirs(), "the empty directory gets no store")
	require.Empty(t, r.Plan().Lost)
	r.add(r.cfg.Dirs[2], chain.StoreID{})
	require.Empty(t, r.Plan().Ignored)
	r.wipe(2, "lost+found", FileName, spareName, LockName, "keys", StoreFolder) // they belong to the new store
	require.Equal(t, r.cfg.Dirs, r.restart().Dirs())
}

func TestLastDirectoryKeepsTheRecord(t *testing.T) {
	r := run(t, joining(t, 2))
	r.fillDirs()
	r.remove(0, false)
	r.wipe(0)
	r.remove(1, true)
	_, err := r.Add(Addition{Path: r.cfg.Dirs[1]})
	require.ErrorContains(t, err, "still has files of the removed store", "they may be the last copies of a chain")
	r.wipe(1, FileName, spareName, LockName, "keys")
	r = r.restart()
	require.Equal(t, r.cfg.Dirs[1:], r.Dirs())

	// It can get a store again, and it is given up once the node has another directory.
	u := r.add(r.cfg.Dirs[1], chain.StoreID{})
	r.remove(1, false)
	r.wipe(1, FileName, spareName, LockName, "keys", StoreFolder)
	r = r.restart()
	require.Equal(t, []Use{{Path: u.Path, Store: u.Store}}, r.Plan().Use)
	r.remove(2, true)
	u = r.add(r.path("new"), chain.StoreID{})
	r.remove(2, false)
	r.wipe(2)
	require.Equal(t, []string{u.Path}, r.restart().Dirs())
}

func TestRemovedNodeDoesNotStart(t *testing.T) {
	r := run(t, joining(t, 2))
	r.fillDirs()
	require.NoError(t, os.CopyFS(r.path("before"), os.DirFS(r.cfg.Dirs[1])))
	require.NoError(t, r.RemoveNode())
	requireEntries(t, r.cfg.Dirs[1], FileName, LockName)

	// The process has ended before it reached the second directory.
	require.NoError(t, errors.Join(os.RemoveAll(r.cfg.Dirs[1]), os.Rename(r.path("before"), r.cfg.Dirs[1])))
	_, err := Open(r.cfg)
	require.ErrorContains(t, err, "was removed from cluster")
	for _, dir := range r.cfg.Dirs {
		requireEntries(t, dir, FileName, LockName)
		require.NoError(t, os.Remove(filepath.Join(dir, FileName)))
	}
	require.NotEqual(t, r.Record().Node, run(t, r.cfg).Record().Node, "the advice of the error works")
}
