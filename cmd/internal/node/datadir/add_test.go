package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/base/dirfile"
)

// running is a node that has started.
type running struct {
	*Set
	t   *testing.T
	cfg Config
}

// run starts a node, and forms it if it is new.
func run(t *testing.T, c Config) *running {
	t.Helper()
	c.OtherFiles = []string{"keys"}
	s, err := Open(c)
	require.NoError(t, err)
	t.Cleanup(s.Close)
	require.NoError(t, errors.Join(s.Form(), s.WriteHostRecords(), s.RecordStart()))
	return &running{s, t, c}
}

// alone returns the configuration of a node with n new DIRs and without other nodes.
func alone(t *testing.T, n int) Config {
	c := joining(t, n)
	c.Join = nil
	return c
}

// restart starts the node again with the same DIRs. It must not join again.
func (r *running) restart() *running {
	r.t.Helper()
	r.Close()
	c := r.cfg
	c.Join, c.FS = nil, nil
	next := run(r.t, c)
	require.False(r.t, next.Plan().Fresh)
	return next
}

// path returns a path beside the DIRs.
func (r *running) path(name string) string { return filepath.Join(filepath.Dir(r.cfg.StateDir), name) }

func (r *running) store(i int) chain.StoreID { return r.Record().Stores[i].ID }

func (r *running) tryAdd(path string, replaces chain.StoreID) (Use, error) {
	return r.Add(Addition{Path: path, Replaces: replaces, Fill: func(dir string) error { return dirfile.Replace(r.FS(), dir, "keys", nil, 0o600) }})
}

func (r *running) add(path string, replaces chain.StoreID) Use {
	r.t.Helper()
	u, err := r.tryAdd(path, replaces)
	require.NoError(r.t, err)
	require.NoError(r.t, os.Mkdir(filepath.Join(path, StoreFolder), 0o700))
	return u
}

// lose deletes the DIR of the i-th store, and does what a server does then.
func (r *running) lose(i int) {
	require.NoError(r.t, os.RemoveAll(r.Record().Stores[i].Path))
	r.Release(r.store(i))
}

func TestAddedDirectoryIsUsedByLaterStarts(t *testing.T) {
	r := run(t, alone(t, 3))
	u := r.add(r.path("new"), chain.StoreID{})
	require.True(t, isInUse(u.Path))
	want := append(r.cfg.Dirs[:3:3], u.Path)
	require.Equal(t, want, r.Dirs())
	r = r.restart()
	require.Equal(t, want, r.Dirs())

	// An empty directory replaces it like any other, and is remembered too.
	r.Close()
	require.NoError(t, errors.Join(os.RemoveAll(u.Path), os.Mkdir(u.Path, 0o700)))
	r = r.restart()
	require.Equal(t, u.Store, r.Plan().Use[3].Replaces)
	r = r.restart()
	require.Equal(t, want, r.Dirs())

	// The command line may get it later, under another name.
	require.NoError(t, os.Symlink(u.Path, r.path("link")))
	r.cfg.Dirs = append(r.cfg.Dirs, r.path("link"))
	require.Equal(t, r.cfg.Dirs, r.restart().Dirs())
}

func TestCopiesLeaveTheAddedOriginalAlone(t *testing.T) {
	r := run(t, alone(t, 1))
	u := r.add(r.path("new"), chain.StoreID{})
	r.Close()
	before := tree(t, u.Path)
	require.NoError(t, os.CopyFS(r.path("copy"), os.DirFS(r.cfg.Dirs[0])))
	trial := run(t, Config{Dirs: []string{r.path("copy")}, StateDir: r.path("other-state")})
	trial = trial.restart()
	require.Len(t, trial.Dirs(), 1)
	trial.remove(1, false)
	_, err := trial.Wipe(u.Store)
	require.NoError(t, err)
	require.Equal(t, before, tree(t, u.Path))
}

func TestAddRefuses(t *testing.T) {
	r := run(t, alone(t, 3))
	other := run(t, alone(t, 1))
	other.Close()
	require.NoError(t, errors.Join(os.MkdirAll(r.path("foreign/photos"), 0o700), os.Symlink(r.cfg.Dirs[1], r.path("link"))))
	before := r.Record()
	for path, want := range map[string]string{
		r.cfg.Dirs[0]:            "in use by this node",
		r.path("link"):           "are the same directory",
		r.cfg.Dirs[0] + "/below": "is inside",
		r.path("foreign"):        "is not empty (it has photos)",
		other.cfg.Dirs[0]:        "in cluster " + other.Record().Cluster.String(),
		"relative":               "not absolute",
	} {
		_, err := r.tryAdd(path, chain.StoreID{})
		require.ErrorContains(t, err, want)
	}
	require.False(t, isInUse(other.cfg.Dirs[0]))
	require.Equal(t, before, r.Record())

	_, err := r.Add(Addition{Path: r.path("new"), Fill: func(string) error { return unix.ENOSPC }})
	require.ErrorIs(t, err, unix.ENOSPC)
	require.NoDirExists(t, r.path("new"))
	require.Equal(t, r.cfg.Dirs, r.Dirs())

	r.lose(0)
	r.lose(1)
	_, err = r.tryAdd(r.cfg.Dirs[0], r.store(0))
	require.ErrorContains(t, err, "too few directories")
	require.Equal(t, before, r.Record())
}

// Regression: a mistyped path got a store on the root file system.
func TestAddCreatesNoParents(t *testing.T) {
	r := run(t, alone(t, 3))
	_, err := r.tryAdd(r.path("typo/new"), chain.StoreID{})
	require.ErrorContains(t, err, "its parent does not exist")
	require.NoDirExists(t, r.path("typo"))
}

func TestAddTakesNoMountPointForADisk(t *testing.T) {
	r := onDisks(3)
	require.ErrorIs(t, on(bare(1), is(1, Empty)).checkMount(r), ErrMount, "the disk of a store is not mounted")
	require.ErrorIs(t, on(bare(4), is(4, Missing)).checkMount(r), ErrMount, "only the new directory has no disk")
	require.NoError(t, on(disk(1), is(1, Empty)).checkMount(r))
	require.NoError(t, on(disk(4), is(4, Empty)).checkMount(r))
	r.Stores[0].Mount = bare(1)
	require.ErrorIs(t, on(disk(1), is(1, Empty)).checkMount(r), ErrMount, "the disk hides a store")
}

// After a crash at any write, the next start has a store in place of the lost one, and no trace of another.
func TestReplacementSurvivesACrashAtEveryWrite(t *testing.T) {
	longtest.Skip(t)
	for name, config := range map[string]func() Config{"alone": func() Config { return alone(t, 3) }, "shared": func() Config { return joining(t, 2) }} {
		for n, done := 1, false; !done; n++ {
			c, fsys := config(), &faultFS{err: unix.EIO}
			c.FS = fsys
			r := run(t, c)
			lost := r.store(0)
			r.lose(0)
			require.NoError(t, os.Mkdir(c.Dirs[0], 0o700))
			// A dead process cleans nothing up, so the files are put back as they were at the failing write.
			var left map[string]string
			fsys.calls, fsys.failFrom, fsys.onFail = 0, n, func() { left = tree(t, c.Dirs[0]) }
			_, _ = r.tryAdd(c.Dirs[0], lost)
			done = left == nil
			for path, content := range left {
				require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
			}
			r = r.restart()
			require.Equal(t, c.Dirs, r.Dirs(), "%s, write %d", name, n)
			require.Len(t, r.Record().Stores, len(c.Dirs)+1, "%s, write %d", name, n)
			require.Equal(t, lost, r.Record().Predecessor(r.Plan().Use[0].Store), "%s, write %d", name, n)
		}
	}
}

// The only disk is replaced at another path, so nothing on the command line leads to the new one.
func TestSharedNodeReplacesItsOnlyDisk(t *testing.T) {
	r := run(t, joining(t, 1))
	old := r.Record()
	r.lose(0)
	u := r.add(r.path("new"), r.store(0))
	require.NoError(t, r.RecordProgress())
	r = r.restart()
	require.Equal(t, old.Node, r.Record().Node)
	require.Equal(t, []string{u.Path}, r.Dirs())
}

// A late write for a failed store must not reach the store that has its path by then.
func TestFailedStoreWritesNothingToItsSuccessor(t *testing.T) {
	r := run(t, alone(t, 3))
	old := r.Plan().Use[0]
	r.lose(0)
	u := r.add(old.Path, old.Store)
	require.Error(t, writeIdentity(r.fsOf(old.Store), old.Path, File{Store: old.Store, Record: r.Record()}))
	require.Equal(t, u.Store, DirState{Path: u.Path}.readIdentity(dirfile.OS{}).File.Store)
}
