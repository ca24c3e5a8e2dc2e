package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"catena/chain"
	"catena/chain/longtest"
)

// witnessed is a node with a state directory.
type witnessed struct {
	t     *testing.T
	dirs  []string
	state string
	ids   []chain.StoreID
}

// newWitnessed returns a running node whose witness lists all its voters.
func newWitnessed(t *testing.T, n int, fs *faultFS) (*witnessed, *Set) {
	w := &witnessed{t: t, dirs: dirs(t, n), state: filepath.Join(t.TempDir(), "state")}
	s, err := Open(Config{Dirs: w.dirs, StateDir: w.state, FS: fs})
	require.NoError(t, err)
	t.Cleanup(s.Close)
	require.NoError(t, s.Form())
	require.NoError(t, s.MarkFeature(chain.FeatureRecovery))
	require.NoError(t, s.RecordStart())
	w.ids = new(s.Record()).Voters()
	w.listAll(s)
	return w, s
}

func (w *witnessed) listAll(s *Set) {
	require.NoError(w.t, s.ReviewWitness(nil))
	for _, id := range w.ids {
		require.NoError(w.t, s.List(id))
	}
}

// open starts the node with the DIRs at some indexes.
func (w *witnessed) open(indexes ...int) (*Set, error) {
	cfg := Config{StateDir: w.state}
	for _, i := range indexes {
		cfg.Dirs = append(cfg.Dirs, w.dirs[i])
	}
	return Open(cfg)
}

// start is like open, but stops the node again before it has recorded its start.
func (w *witnessed) start(indexes ...int) error {
	s, err := w.open(indexes...)
	if err == nil {
		s.Close()
	}
	return err
}

func TestOnlyTheDirectoryThatWentOnStartsAlone(t *testing.T) {
	for _, n := range []int{2, 3} {
		for left := range n {
			w, s := newWitnessed(t, n, &faultFS{})
			s.Close()
			require.NoError(t, w.start(left))
			other := (left + 1) % n
			err := w.start(other)
			require.ErrorContains(t, err, "only "+w.dirs[left]+" had the newest state")
			require.ErrorContains(t, err, "`catena recover --state-dir ")
			if n == 3 {
				require.Error(t, w.start(other, (left+2)%n), "a majority proves nothing")
			}
			require.NoError(t, w.start(left, other))
			require.Error(t, w.start(other), "it is up to date only when the masters say so")
		}
	}
}

func TestAChangeWithoutADirectoryStrikesIt(t *testing.T) {
	w, s := newWitnessed(t, 2, &faultFS{})
	s.MarkDead(w.ids[0])
	require.True(t, s.StartsWithout(w.ids[0]))
	require.False(t, s.StartsWithout(w.ids[1]))
	_, err := s.Renew(w.ids[0])
	require.NoError(t, err)
	require.ErrorIs(t, s.List(w.ids[0]), errNotListable)
	s.Close()
	require.ErrorContains(t, w.start(0), "out of date")
	require.NoError(t, w.start(1))
}

func TestWithoutItsWitnessAStartNeedsAllVoters(t *testing.T) {
	w, s := newWitnessed(t, 3, &faultFS{})
	s.Close()
	old := w.state
	w.state = t.TempDir()
	require.ErrorContains(t, w.start(0, 1), "has no witness")

	s, err := w.open(0, 1, 2)
	require.NoError(t, err)
	require.ErrorIs(t, s.Strike(w.ids[:1]), errWitnessGone, "the old witness would still list it")
	w.listAll(s)
	require.NoError(t, s.Strike(w.ids[:1]))
	s.Close()
	require.NoError(t, w.start(1))
	w.state = old
	require.Error(t, w.start(0), "the old witness is about another token")
}

func TestAWitnessThatWasDeletedIsRenewed(t *testing.T) {
	w, s := newWitnessed(t, 2, &faultFS{})
	require.NoError(t, os.RemoveAll(w.state))
	require.NoError(t, s.Strike(w.ids[:1]), "a lost disk does not stop the masters meanwhile")
	w.listAll(s)
	s.Close()
	require.NoError(t, w.start(1))
}

// breakWitness makes the state directory unusable, and returns a function that repairs it.
func (w *witnessed) breakWitness() (repair func()) {
	away := w.state + ".away"
	require.NoError(w.t, os.Rename(w.state, away))
	require.NoError(w.t, os.WriteFile(w.state, nil, 0o600))
	return func() { require.NoError(w.t, errors.Join(os.Remove(w.state), os.Rename(away, w.state))) }
}

func TestAWitnessThatFailsIsRetired(t *testing.T) {
	w, s := newWitnessed(t, 3, &faultFS{})
	repair := w.breakWitness()
	for range 2 {
		require.NoError(t, s.ReviewWitness(nil))
		why, _ := s.WitnessErrors()
		require.ErrorIs(t, why, unix.ENOTDIR)
	}
	s.Close()
	require.NoError(t, w.start(0, 1), "a majority is enough again")
	repair()
	require.ErrorContains(t, w.start(2), "a start needs 2", "the witness is back, and lists it")
}

func TestAWitnessOutlastsSingleFailures(t *testing.T) {
	w, s := newWitnessed(t, 2, &faultFS{})
	for range 2 {
		repair := w.breakWitness()
		require.NoError(t, s.ReviewWitness(nil))
		repair()
		require.NoError(t, s.ReviewWitness(nil))
	}
	s.Close()
	require.NoError(t, w.start(1))
}

func TestOnlyAFirstWitnessNeedsAllDirectories(t *testing.T) {
	w, s := newWitnessed(t, 3, &faultFS{})
	require.NoError(t, s.ReviewWitness(errors.New("unsuitable")))
	s.Close()
	elsewhere := &witnessed{t: t, dirs: w.dirs, state: t.TempDir()}
	s, err := elsewhere.open(0, 1)
	require.NoError(t, err)
	require.NoError(t, s.ReviewWitness(nil))
	why, _ := s.WitnessErrors()
	require.ErrorIs(t, why, errDirsMissing)
	s.Close()

	s, err = w.open(0, 1)
	require.NoError(t, err)
	w.ids = w.ids[:2]
	w.listAll(s)
	s.Close()
	require.NoError(t, w.start(0))
	require.Error(t, w.start(1, 2))
}

// backUp returns a copy of the state directory that is made file by file. It skips the test if nothing tells the two apart.
func (w *witnessed) backUp() string {
	if birthOf(w.state) == 0 {
		w.t.Skip("the file system has no times of creation")
	}
	time.Sleep(20 * time.Millisecond) // the kernel's clock for files is coarse
	backup := w.t.TempDir()
	require.NoError(w.t, os.CopyFS(backup, os.DirFS(w.state)))
	return backup
}

// eachFile calls f with the path of each file of a witness, and with the same path in another state directory.
func eachFile(t *testing.T, state, other string, f func(path, otherPath string) error) {
	names, err := fs.Glob(os.DirFS(state), witnessFolder+"/*/*")
	require.NoError(t, err)
	require.NotEmpty(t, names)
	for _, name := range names {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(other, name)), 0o700))
		require.NoError(t, f(filepath.Join(state, name), filepath.Join(other, name)))
	}
}

func TestAWitnessFromABackupVouchesForNoDirectory(t *testing.T) {
	for _, isInPlace := range []bool{false, true} {
		w, s := newWitnessed(t, 2, &faultFS{})
		backup := w.backUp()
		require.NoError(t, s.Strike(w.ids[:1]))
		s.Close()
		if isInPlace { // like rsync, it leaves the files alone that are still there
			eachFile(t, backup, w.state, func(from, to string) error {
				if _, err := os.Stat(to); err == nil {
					return nil
				}
				return os.Rename(from, to)
			})
		} else {
			w.state = backup
		}
		require.ErrorContains(t, w.start(0), "a copy of the state directory")

		s, err := w.open(0, 1)
		require.NoError(t, err)
		w.listAll(s)
		s.Close()
		require.NoError(t, w.start(0))
	}
}

// Container runtimes change owners, modes and labels at each start, and may mount a volume elsewhere.
func TestAWitnessSurvivesNewAttributesAndPaths(t *testing.T) {
	w, s := newWitnessed(t, 2, &faultFS{})
	s.Close()
	eachFile(t, w.state, t.TempDir(), func(path, _ string) error {
		return errors.Join(os.Chmod(path, 0o660), os.Chtimes(path, time.Unix(1, 0), time.Unix(1, 0)))
	})
	require.NoError(t, os.Rename(w.state, w.state+".moved"))
	w.state += ".moved"
	require.NoError(t, w.start(1))
}

func TestAWitnessStaysWhileOnlyAMinorityWorks(t *testing.T) {
	w, s := newWitnessed(t, 2, &faultFS{})
	s.MarkDead(w.ids[0])
	require.NoError(t, s.ReviewWitness(errors.New("unsuitable")))
	_, hasWitness := s.Listed()
	require.True(t, hasWitness)
}

func TestSharingRetiresTheWitness(t *testing.T) {
	w, s := newWitnessed(t, 3, &faultFS{})
	require.NoError(t, s.Share())
	require.NoError(t, s.ReviewWitness(nil))
	require.Zero(t, s.Record().Witness)
	ok, err := s.Regroup(w.ids[0], 1)
	require.NoError(t, err)
	require.False(t, ok)
}

func TestNoWitnessIsRecordedBeforeTheUpgrade(t *testing.T) {
	s, err := Open(Config{Dirs: dirs(t, 2), StateDir: t.TempDir()})
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, s.Form())
	require.NoError(t, s.MarkFeature(chain.FeatureRecovery-1))
	require.NoError(t, s.ReviewWitness(nil))
	require.Zero(t, s.Record().Witness)
	why, _ := s.WitnessErrors()
	require.ErrorContains(t, why, "`catena upgrade`")
}

func TestAListedDirectoryThatIsAnOlderCopyDoesNotStartAlone(t *testing.T) {
	w, s := newWitnessed(t, 2, &faultFS{})
	path := filepath.Join(w.dirs[0], FileName)
	old, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, s.RecordProgress())
	s.Close()
	require.NoError(t, os.WriteFile(path, old, 0o600))
	require.ErrorContains(t, w.start(0), "`catena recover --state-dir ")
	require.NoError(t, w.start(1))
}

// Regression: an old witness let a stale DIR start alone. The next start with all DIRs merged the two histories.
func TestDirectoriesThatWentOnSeparatelyAreNotMerged(t *testing.T) {
	for _, n := range []int{2, 3} {
		w, s := newWitnessed(t, n, &faultFS{})
		restored := &witnessed{t: t, dirs: w.dirs, state: t.TempDir()}
		eachFile(t, w.state, restored.state, os.Link) // like a snapshot, it keeps the times of creation
		s.MarkDead(w.ids[0])
		require.NoError(t, s.RecordProgress())
		s.Close()
		require.NoError(t, restored.start(0))
		require.ErrorContains(t, restored.start(0, n-1), "cannot be merged")
		_, err := Look(Config{Dirs: w.dirs})
		require.ErrorContains(t, err, "cannot be merged")
		require.NoError(t, restored.start(0))
	}
}

func TestAStruckDirectoryReturnsWithAChangeThatNeverTookEffect(t *testing.T) {
	w, s := newWitnessed(t, 2, &faultFS{})
	ahead := File{Store: w.ids[1], Record: s.Record()}
	ahead.Record.Generation++
	require.NoError(t, s.writeLive(s.Plan().Use[1], ahead))
	s.Close()
	require.NoError(t, w.start(0))
	for range 2 { // the first start gives it a later generation
		require.NoError(t, w.start(0, 1))
	}
}

func TestATestOfCopiesLeavesTheWitnessAlone(t *testing.T) {
	w, s := newWitnessed(t, 2, &faultFS{})
	copies := &witnessed{t: t, dirs: dirs(t, 2), state: w.state}
	for i, dir := range w.dirs {
		require.NoError(t, os.CopyFS(copies.dirs[i], os.DirFS(dir)))
	}
	require.Error(t, copies.start(0))
	trial, err := copies.open(0, 1)
	require.NoError(t, err)
	require.NoError(t, trial.ReviewWitness(nil))
	require.Zero(t, trial.Record().Witness)
	trial.Close()
	s.Close()
	require.NoError(t, w.start(1))
}

// goesOn is like start, and reports whether the node could then accept writes. A shared node may start on a minority of its DIRs,
// but it never regroups, so its masters wait for the other voters.
func (w *witnessed) goesOn(indexes ...int) bool {
	s, err := w.open(indexes...)
	if err != nil {
		return false
	}
	defer s.Close()
	if !s.Record().Shared || 2*len(indexes) > len(w.dirs) {
		return true
	}
	hasRegrouped, err := s.Regroup(w.ids[indexes[0]], 1<<20)
	require.NoError(w.t, err)
	return hasRegrouped
}

// The process dies before each DIR that a change writes. Whichever DIRs start first, the others then cannot go on without them.
func TestNoCrashLetsTwoHistoriesStart(t *testing.T) {
	longtest.Skip(t)
	changes := map[string]func(*witnessed, *Set) error{
		"retire": func(_ *witnessed, s *Set) error { return s.ReviewWitness(errors.New("unsuitable")) },
		"share":  func(_ *witnessed, s *Set) error { return s.Share() },
		"regroup": func(w *witnessed, s *Set) error {
			require.NoError(t, s.Strike(w.ids[1:]))
			_, err := s.Regroup(w.ids[0], 1<<20)
			return err
		},
	}
	const callsPerDir = 6 // write, rename and sync, for the identity and its spare
	splits := [][2][]int{{{0}, {1, 2}}, {{0, 1}, {2}}, {{1, 2}, {0}}, {{2}, {0, 1}}}
	for name, change := range changes {
		for call, isDone := 1, false; !isDone; call += callsPerDir {
			for _, split := range splits {
				fs := &faultFS{err: unix.EIO}
				w, s := newWitnessed(t, 3, fs)
				fs.failFrom, fs.onFail = fs.calls+call, s.witness.close
				_ = change(w, s) // the process is dead if it fails
				isDone = fs.calls < fs.failFrom
				s.Close()
				what := fmt.Sprint(name, " at call ", call, ", ", split)
				first, second := w.goesOn(split[0]...), w.goesOn(split[1]...)
				require.False(t, first && second, what)
				require.NoError(t, w.start(0, 1, 2), what)
			}
		}
	}
}
