package datadir

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
)

// hangFS blocks writes of the identity in one DIR until release is closed.
type hangFS struct {
	dirfile.OS
	only             string
	entered, release chan struct{}
}

func (f *hangFS) WriteSync(path string, data []byte, perm fs.FileMode) error {
	if path == filepath.Join(f.only, FileName+dirfile.TempSuffix) {
		f.entered <- struct{}{}
		<-f.release
	}
	return f.OS.WriteSync(path, data, perm)
}

// Heartbeats of good disks read the record. They must not wait for a disk that hangs, and they read
// the record that is being written.
func TestReadersDoNotWaitForAHangingDisk(t *testing.T) {
	d := dirs(t, 3)
	r := formNode(t, d)
	f := &hangFS{entered: make(chan struct{}, 1), release: make(chan struct{})}
	s, err := Open(Config{Dirs: d, FS: f})
	require.NoError(t, err)
	defer s.Close()
	f.only = d[1]
	done := make(chan error, 1)
	go func() {
		_, err := s.Renew(r.Stores[0].ID)
		done <- err
	}()
	<-f.entered // the disk hangs from here on, and a reader that waits for it would time out
	got := s.Record()
	require.Equal(t, uint64(2), got.Stores[0].Incarnation)
	require.Equal(t, d, s.Dirs())
	s.MarkDead(r.Stores[2].ID)
	require.Equal(t, d[:2], s.Dirs())
	select {
	case err := <-done:
		require.Fail(t, "the change ended on a disk that hangs", "%v", err)
	default:
	}
	close(f.release)
	require.NoError(t, <-done)
}

// Regression: after a write to a disk that hung, no change of the record reached the other disks. So the
// failed store could return with its old incarnation.
func TestWritesGoOnWhenADiskThatHangsIsMarkedDead(t *testing.T) {
	d := dirs(t, 3)
	r := formNode(t, d)
	f := &hangFS{entered: make(chan struct{}, 1)} // never released
	s, err := Open(Config{Dirs: d, FS: f})
	require.NoError(t, err)
	f.only = d[1]
	done := make(chan error, 1)
	go func() {
		_, err := s.Renew(r.Stores[0].ID)
		done <- err
	}()
	<-f.entered
	s.MarkDead(r.Stores[1].ID)
	require.NoError(t, <-done, "two of three have it")
	_, err = s.Renew(r.Stores[1].ID)
	require.NoError(t, err)
	s.Close()
	got := open(t, []string{d[0], d[2]}).Record()
	require.EqualValues(t, 2, got.Stores[0].Incarnation)
	require.EqualValues(t, 2, got.Stores[1].Incarnation)
}

// The DIR of a store with damaged data is still written, but nobody watches its disk. If that hangs, the
// changes of other stores must still be recorded.
func TestWritesGoOnWhenTheDiskOfADamagedStoreHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := dirs(t, 3)
		r := formNode(t, d)
		f := &hangFS{entered: make(chan struct{}, 1), release: make(chan struct{})}
		s, err := Open(Config{Dirs: d, FS: f})
		require.NoError(t, err)
		defer s.Close()
		defer synctest.Wait() // for the write, which would otherwise race with the removal of the directories
		defer close(f.release)
		_, err = s.Renew(r.Stores[1].ID)
		require.NoError(t, err)
		require.Equal(t, d, s.Dirs(), "its disk works")
		f.only = d[1]
		_, err = s.Renew(r.Stores[0].ID)
		require.NoError(t, err, "two of three have it")
		require.Equal(t, []string{d[0], d[2]}, s.Dirs())
	})
}

// If the DIRs of a process are deleted and created again, it must not write to the new ones, which
// may belong to another store.
func TestReplacedDirectoryIsNotWritten(t *testing.T) {
	for name, replace := range map[string]func(t *testing.T, dir string){
		"created again": func(t *testing.T, dir string) {
			require.NoError(t, os.RemoveAll(dir))
			require.NoError(t, os.Mkdir(dir, 0o700))
		},
		"another one moved there": func(t *testing.T, dir string) {
			require.NoError(t, os.Rename(dir, dir+".old"))
			require.NoError(t, os.Mkdir(dir, 0o700))
			require.NoError(t, os.WriteFile(filepath.Join(dir, LockName), nil, 0o600))
		},
		"gone":             func(t *testing.T, dir string) { require.NoError(t, os.RemoveAll(dir)) },
		"its lock is gone": func(t *testing.T, dir string) { require.NoError(t, os.Remove(filepath.Join(dir, LockName))) },
	} {
		t.Run(name, func(t *testing.T) {
			d := dirs(t, 3)
			r := formNode(t, d)
			s := open(t, d)
			replace(t, d[0])
			require.ErrorIs(t, s.Intact(r.Stores[0].ID), errMoved)
			require.NoError(t, s.Intact(r.Stores[1].ID))
			before := map[string]string{}
			if _, err := os.Stat(d[0]); err == nil {
				before = tree(t, d[0])
			}
			_, err := s.Renew(r.Stores[0].ID)
			require.NoError(t, err, "two of three have it")
			require.Equal(t, d[1:], s.Dirs(), "it is no longer written")
			if _, err := os.Stat(d[0]); err == nil {
				require.Equal(t, before, tree(t, d[0]))
			}
			replace2 := d[1]
			require.NoError(t, os.RemoveAll(replace2))
			_, err = s.Renew(r.Stores[1].ID)
			require.ErrorContains(t, err, "removed or replaced while it was in use")
			_, err = os.Stat(replace2)
			require.ErrorIs(t, err, fs.ErrNotExist, "it is not created again")
		})
	}
}

// A repeated change is written again if the first write did not reach a majority, although the
// record in memory already has it.
func TestChangeWithoutAMajorityIsRepeated(t *testing.T) {
	d := dirs(t, 3)
	r := formNode(t, d)
	f := &faultFS{}
	s, err := Open(Config{Dirs: d, FS: f})
	require.NoError(t, err)
	defer s.Close()
	two := []chain.StoreID{r.Stores[0].ID, r.Stores[1].ID}
	f.failFrom, f.err = 1, unix.ENOSPC
	require.ErrorContains(t, s.SetVoters(two), "written to only 0 of 3 voters")
	require.ErrorContains(t, s.SetVoters(two), "written to only 0 of 3 voters")
	f.failFrom = 0
	require.NoError(t, s.SetVoters(two))
	n := s.Record().Generation
	require.NoError(t, s.SetVoters(two))
	require.Equal(t, n, s.Record().Generation, "a change that reached a majority is not written again")
	s.Close()
	require.Error(t, s.SetVoters(two[:1]), "nothing is written after Close")
	again := open(t, d)
	got := again.Record()
	require.Equal(t, two, got.Voters())
}

// A DIR that has lost its identity file counts as damaged and not as empty. The start reports it,
// does not change it, and continues without it.
func TestDirWithoutIdentityFileIsDamaged(t *testing.T) {
	for _, how := range []string{"gone", "damaged"} {
		t.Run(how, func(t *testing.T) {
			d := dirs(t, 3)
			r := formNode(t, d)
			for _, p := range d {
				require.NoError(t, os.MkdirAll(filepath.Join(p, "store", "seg"), 0o700))
				require.NoError(t, os.WriteFile(filepath.Join(p, "store", "seg", "1"), []byte("objects"), 0o600))
			}
			lose := func(dir string) {
				if how == "gone" {
					require.NoError(t, os.Remove(filepath.Join(dir, FileName)))
					return
				}
				require.NoError(t, os.WriteFile(filepath.Join(dir, FileName), []byte("x"), 0o600))
			}
			lose(d[1])
			before := tree(t, d[1])
			s := open(t, d)
			p := s.Plan()
			require.Len(t, p.Use, 2)
			require.Len(t, p.Lost, 1)
			require.Equal(t, r.Stores[1].ID, p.Lost[0].Store.ID)
			require.Contains(t, strings.Join(p.Notes, "\n"), d[1])
			require.Contains(t, strings.Join(p.Notes, "\n"), "its identity file is unreadable")
			s.Close()
			require.Equal(t, before, tree(t, d[1]), "left untouched")

			lose(d[2])
			_, err := Open(Config{Dirs: d})
			require.ErrorContains(t, err, "only 1 of the 3 recorded voters are present")
			lose(d[0])
			_, err = Open(Config{Dirs: d})
			require.ErrorContains(t, err, "not creating a new cluster")
			require.Equal(t, before, tree(t, d[1]))
		})
	}
}
