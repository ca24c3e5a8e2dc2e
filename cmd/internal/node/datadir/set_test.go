package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
)

// faultFS returns err from every write since the failFrom-th.
type faultFS struct {
	dirfile.OS
	calls, failFrom int
	// only, if set, makes all writes to this DIR fail, and no others.
	only string
	err  error
	// onFail, if set, is called before the first write fails.
	onFail func()
}

func (f *faultFS) hit(path string) error {
	if f.only != "" {
		if strings.HasPrefix(path, f.only) {
			return f.err
		}
		return nil
	}
	if f.calls++; f.calls == f.failFrom && f.onFail != nil {
		f.onFail()
	}
	if f.failFrom > 0 && f.calls >= f.failFrom {
		return f.err
	}
	return nil
}

func (f *faultFS) WriteSync(path string, data []byte, perm fs.FileMode) error {
	if err := f.hit(path); err != nil {
		_ = os.WriteFile(path, data[:len(data)/2], perm) // a torn left-over
		return err
	}
	return f.OS.WriteSync(path, data, perm)
}

func (f *faultFS) Rename(from, to string) error {
	if err := f.hit(from); err != nil {
		return err
	}
	return f.OS.Rename(from, to)
}

// Remove does nothing once calls fail, because a dead process removes nothing.
func (f *faultFS) Remove(path string) error {
	if f.failFrom > 0 && f.calls >= f.failFrom {
		return f.err
	}
	return f.OS.Remove(path)
}

func (f *faultFS) SyncDir(dir string) error {
	if err := f.hit(dir); err != nil {
		return err
	}
	return f.OS.SyncDir(dir)
}

func dirs(t *testing.T, n int) []string {
	root := t.TempDir()
	out := make([]string, n)
	for i := range out {
		out[i] = filepath.Join(root, "d"+string(rune('1'+i)))
	}
	return out
}

func open(t *testing.T, d []string) *Set {
	t.Helper()
	s, err := Open(Config{Dirs: d})
	require.NoError(t, err)
	t.Cleanup(s.Close)
	return s
}

// formNode creates a new node, closes it, and returns its record.
func formNode(t *testing.T, d []string) Record {
	t.Helper()
	s := open(t, d)
	require.True(t, s.Plan().Fresh)
	require.NoError(t, s.Form())
	s.Close()
	return s.Record()
}

// tree returns the contents of all files below dir.
func tree(t *testing.T, dir string) map[string]string {
	out := map[string]string{}
	require.NoError(t, filepath.WalkDir(dir, func(p string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			b, err := os.ReadFile(p)
			out[p] = string(b)
			return err
		}
		return err
	}))
	return out
}

func TestFirstStartAndRestart(t *testing.T) {
	d := dirs(t, 3)
	r := formNode(t, d)
	require.True(t, r.Formed)
	require.Len(t, r.Voters(), 3)
	for _, p := range d {
		info, err := os.Stat(p)
		require.NoError(t, err)
		require.Equal(t, fs.FileMode(0o700), info.Mode().Perm())
		info, err = os.Stat(filepath.Join(p, FileName))
		require.NoError(t, err)
		require.Equal(t, fs.FileMode(0o600), info.Mode().Perm())
	}
	s := open(t, d)
	require.False(t, s.Plan().Fresh)
	require.Equal(t, r, s.Record(), "a restart changes nothing")
	require.Equal(t, d, s.Dirs())
}

func TestSharedDeviceIsReportedForNewDirectories(t *testing.T) {
	d := dirs(t, 2)
	require.NoError(t, os.Mkdir(d[0], 0o700))
	s := open(t, d)
	require.Contains(t, strings.Join(s.Plan().Notes, "\n"), d[0]+", "+d[1]+" share one device")
}

func TestParentsAreCreated(t *testing.T) {
	formNode(t, []string{filepath.Join(t.TempDir(), "a", "b", "c")})
}

func TestInUse(t *testing.T) {
	d := dirs(t, 1)
	s := open(t, d)
	require.NoError(t, s.Form())
	_, err := Open(Config{Dirs: d})
	require.ErrorContains(t, err, "is in use by another process (pid ")
	require.ErrorContains(t, err, "): stop that process first")
	s.Close()
	open(t, d)
}

func TestFailedStartChangesNothing(t *testing.T) {
	d := dirs(t, 3)
	formNode(t, d)
	require.NoError(t, os.RemoveAll(d[1]))
	require.NoError(t, os.RemoveAll(d[2]))
	empty := t.TempDir()
	_, err := Open(Config{Dirs: []string{d[0], d[1], empty}})
	require.ErrorContains(t, err, "only 1 of the 3 recorded voters")
	require.NoDirExists(t, d[1], "missing directories are created only for a new cluster")
	require.Empty(t, tree(t, empty))
}

func TestLossReplacementAndReturn(t *testing.T) {
	d := dirs(t, 3)
	r := formNode(t, d)
	old := filepath.Join(filepath.Dir(d[1]), "away")
	require.NoError(t, os.Rename(d[1], old))

	s := open(t, d) // starts without it
	require.Len(t, s.Plan().Lost, 1)
	require.Equal(t, []string{d[0], d[2]}, s.Dirs())
	require.NoDirExists(t, d[1])
	s.Close()

	require.NoError(t, os.Mkdir(d[1], 0o755))
	require.NoError(t, os.Mkdir(filepath.Join(d[1], "lost+found"), 0o755))
	s = open(t, d)
	repl := s.Plan().Use[1]
	require.True(t, repl.Create)
	require.Equal(t, r.Stores[1].ID, repl.Replaces)
	voters := []chain.StoreID{r.Stores[0].ID, repl.Store, r.Stores[2].ID}
	require.NoError(t, s.SetVoters(voters))
	s.Close()

	before := tree(t, old)
	s = open(t, []string{d[0], d[1], d[2], old})
	require.Equal(t, d, s.Dirs())
	require.Len(t, s.Plan().Ignored, 1)
	require.Contains(t, strings.Join(s.Plan().Notes, "\n"), old+" is not used, because its disk ")
	require.Equal(t, before, tree(t, old))
	require.ElementsMatch(t, voters, func() []chain.StoreID { r := s.Record(); return r.Voters() }())
	s.Close()

	require.NoError(t, os.RemoveAll(d[0]))
	s = open(t, d) // the new voter counts
	require.Equal(t, d[1:], s.Dirs())
}

// TestCrashInFirstStart interrupts the first start at each of its file operations. The next start
// must complete it with the same directories.
func TestCrashInFirstStart(t *testing.T) {
	crash := errors.New("power cut")
	for failFrom := 1; ; failFrom++ {
		d := dirs(t, 3)
		f := &faultFS{failFrom: failFrom, err: crash}
		s, err := Open(Config{Dirs: d, FS: f})
		if err == nil {
			err = s.Form()
			s.Close()
		}
		done := err == nil
		s = open(t, d)
		require.NoError(t, s.Form(), "crash at call %d", failFrom)
		require.Equal(t, d, s.Dirs())
		require.Len(t, s.Record().Stores, 3)
		s.Close()
		if done {
			require.Greater(t, failFrom, 20, "the test tried every call")
			return
		}
	}
}

// TestCrashInReplacement does the same while an empty DIR replaces a lost one, which takes three
// calls for each of three files.
func TestCrashInReplacement(t *testing.T) {
	crash := errors.New("power cut")
	for failFrom := 1; failFrom <= 10; failFrom++ {
		d := dirs(t, 3)
		r := formNode(t, d)
		require.NoError(t, os.RemoveAll(d[2]))
		require.NoError(t, os.Mkdir(d[2], 0o700))
		f := &faultFS{failFrom: failFrom, err: crash}
		s, err := Open(Config{Dirs: d, FS: f})
		if err == nil {
			s.Close()
		}
		require.Equal(t, failFrom == 10, f.calls < failFrom, "nine calls")
		s = open(t, d)
		require.Equal(t, d, s.Dirs(), "crash at call %d", failFrom)
		got := s.Record()
		lost, _ := got.Find(r.Stores[2].ID)
		require.True(t, lost.Replaced())
		s.Close()
	}
}

func TestStartSurvivesADirThatFails(t *testing.T) {
	d := dirs(t, 4)
	formNode(t, d[:3])
	require.NoError(t, os.Mkdir(d[3], 0o700)) // makes the start write
	s, err := Open(Config{Dirs: d, FS: &faultFS{only: d[2], err: unix.EIO}})
	require.NoError(t, err)
	defer s.Close()
	require.Equal(t, []string{d[0], d[1], d[3]}, s.Dirs())
	require.Len(t, s.Plan().Lost, 1)
	require.Contains(t, s.Plan().Lost[0].Reason, "the device fails")
}

// A disk is not dead because it is full, or because the process has no free descriptors.
func TestShortageIsNotADeadDisk(t *testing.T) {
	for _, shortage := range []error{unix.ENOSPC, unix.EMFILE} {
		d := dirs(t, 4)
		r := formNode(t, d[:3])
		require.NoError(t, os.Mkdir(d[3], 0o700))
		s, err := Open(Config{Dirs: d, FS: &faultFS{only: d[2], err: shortage}})
		require.NoError(t, err)
		require.Equal(t, d, s.Dirs())
		_, err = s.Renew(r.Stores[0].ID)
		require.NoError(t, err)
		require.Equal(t, d, s.Dirs(), "it is written again: %v", shortage)
		s.Close()
	}
}

// After seconds without permissions, a DIR was not written until the next start.
func TestAnInaccessibleDirIsWrittenAgain(t *testing.T) {
	d := dirs(t, 3)
	r := formNode(t, d)
	f := &faultFS{only: d[2]}
	s, err := Open(Config{Dirs: d, FS: f})
	require.NoError(t, err)
	defer s.Close()
	f.err = unix.EACCES
	_, err = s.Renew(r.Stores[0].ID)
	require.NoError(t, err)
	require.Equal(t, d, s.Dirs())
}

// A server starts without a recorded directory that is now something else. On a first start, this
// is an error.
func TestRecordedDirectoryBecameSomethingElse(t *testing.T) {
	for name, become := range map[string]func(path string) error{
		"a file": func(p string) error { return os.WriteFile(p, nil, 0o600) },
		"a directory with foreign files": func(p string) error {
			return errors.Join(os.Mkdir(p, 0o700), os.WriteFile(filepath.Join(p, "photo.jpg"), nil, 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := dirs(t, 3)
			formNode(t, d)
			require.NoError(t, os.RemoveAll(d[1]))
			require.NoError(t, become(d[1]))
			s := open(t, d)
			require.Equal(t, []string{d[0], d[2]}, s.Dirs())
			require.Len(t, s.Plan().Lost, 1)
			s.Close()
			_, err := Open(Config{Dirs: d[1:2]})
			require.ErrorContains(t, err, d[1]+" is not")
		})
	}
}

// fullFS has no free space in some DIRs.
type fullFS struct {
	dirfile.OS
	full []string
}

func (f fullFS) WriteSync(path string, data []byte, perm fs.FileMode) error {
	if slices.Contains(f.full, filepath.Dir(path)) {
		return unix.ENOSPC
	}
	return f.OS.WriteSync(path, data, perm)
}

func TestChangeFailsIfMostVotersAreFull(t *testing.T) {
	d := dirs(t, 4)
	formNode(t, d[:3])
	require.NoError(t, os.Mkdir(d[3], 0o700))
	_, err := Open(Config{Dirs: d, FS: fullFS{full: d[:2]}})
	require.ErrorContains(t, err, "written to only 1 of 3 voters, but needs a majority: free space")
}

// The first start of this release records the mounts of the stores. It must not fail because the
// disks are full.
func TestMountsAreOptionalOnFullDisks(t *testing.T) {
	d := dirs(t, 3)
	older := with(formNode(t, d), func(r *Record) {
		for i := range r.Stores {
			r.Stores[i].Mount = Mount{}
		}
	})
	for i, p := range d {
		require.NoError(t, plant(p, File{Store: older.Stores[i].ID, Record: older}))
	}
	for range 2 {
		s, err := Open(Config{Dirs: d, FS: fullFS{full: d[:2]}})
		require.NoError(t, err)
		require.Equal(t, d, s.Dirs())
		s.Close()
	}
	s := open(t, d)
	r := s.Record()
	require.NotEmpty(t, r.Stores[0].Mount.Point)
}

func TestVotersAreWrittenFirstAndNewDirsLast(t *testing.T) {
	r := record(4)
	p := Plan{Record: r, Use: []Use{{Path: "/d4", Store: id(4), Stale: true}, {Path: "/new", Store: id(9), Create: true}, {Path: "/d1", Store: id(1), Stale: true}, {Path: "/d2", Store: id(2)}, {Path: "/d3", Store: id(3), Stale: true}}}
	var order []string
	for _, u := range writeOrder(p) {
		order = append(order, u.Path)
	}
	require.Equal(t, []string{"/d1", "/d3", "/d4", "/new"}, order)
}

func TestUpdateNeedsAMajorityOfTheOldVoters(t *testing.T) {
	d := dirs(t, 3)
	r := formNode(t, d)
	f := &faultFS{}
	s, err := Open(Config{Dirs: d, FS: f})
	require.NoError(t, err)
	defer s.Close()

	f.only, f.err = d[0], unix.EIO
	n, err := s.Renew(r.Stores[0].ID)
	require.NoError(t, err, "two of three have it")
	require.Equal(t, uint64(2), n)
	require.Equal(t, d[1:], s.Dirs())

	f.only = d[1]
	_, err = s.Renew(r.Stores[1].ID)
	require.ErrorContains(t, err, "written to only 1 of 3 voters")
	s.Close()

	again := open(t, d)
	got := again.Record()
	require.Equal(t, uint64(2), got.Stores[0].Incarnation, "the failed store returns with a new incarnation")
}

// With two of three directories dead, no write fails, since there is none. The error used to end in
// "%!w(<nil>)".
func TestUpdateWithoutAMajorityHasNoOtherError(t *testing.T) {
	r := formNode(t, dirs(t, 3))
	s := open(t, []string{r.Stores[0].Path, r.Stores[1].Path, r.Stores[2].Path})
	s.MarkDead(r.Stores[0].ID)
	s.MarkDead(r.Stores[1].ID)
	_, err := s.Renew(r.Stores[0].ID)
	require.ErrorContains(t, err, "written to only 1 of 3 voters, but needs a majority")
	require.NotContains(t, err.Error(), "%!")
}

// Nothing can refill the last store, so a new incarnation would lose all its data.
func TestLastStoreKeepsItsIncarnation(t *testing.T) {
	d := dirs(t, 2)
	r := formNode(t, d)
	s := open(t, d)
	s.MarkDead(r.Stores[0].ID)
	_, _ = s.Renew(r.Stores[0].ID) // it is on one of two voters
	s.MarkDead(r.Stores[1].ID)
	_, err := s.Renew(r.Stores[1].ID)
	require.ErrorIs(t, err, ErrNoDirectory)
	s.Close()
	for _, got := range []Record{s.Record(), open(t, d).Record()} {
		require.EqualValues(t, 2, got.Stores[0].Incarnation, "the other one refills it")
		require.EqualValues(t, 1, got.Stores[1].Incarnation)
	}
}

// Damage leaves the DIRs live, but their stores cannot refill the last one.
func TestLastStoreKeepsItsIncarnationIfTheOthersAreDamaged(t *testing.T) {
	d := dirs(t, 2)
	r := formNode(t, d)
	s := open(t, d)
	_, err := s.Renew(r.Stores[0].ID)
	require.NoError(t, err)
	_, err = s.Renew(r.Stores[1].ID)
	require.ErrorIs(t, err, ErrNoDirectory)
	require.EqualValues(t, 1, s.Record().Stores[1].Incarnation)
	require.Equal(t, d, s.Dirs())
}

func TestUpdateErrors(t *testing.T) {
	d := dirs(t, 1)
	r := formNode(t, d)
	s := open(t, d)
	require.ErrorContains(t, s.SetVoters(nil), "no voters")
	require.ErrorContains(t, s.SetVoters([]chain.StoreID{id(77)}), "not a recorded store")
	_, err := s.Renew(id(77))
	require.ErrorContains(t, err, "not recorded")
	require.NoError(t, s.SetVoters([]chain.StoreID{r.Stores[0].ID}))
	require.Equal(t, r.Generation, s.Record().Generation, "no change, no write")
	s.MarkDead(r.Stores[0].ID)
	require.Empty(t, s.Dirs())
}

func TestRecordValidateReportsEverything(t *testing.T) {
	err := Record{Stores: []Store{{Path: "rel"}, {ReplacedBy: id(5)}}}.Validate()
	for _, want := range []string{"no cluster id", "no node id", "generation 0", "segment size", "no voters", "store without id", "twice", `path "rel"`, "incarnation 0", "replaced by an unknown one"} {
		require.ErrorContains(t, err, want)
	}
}

func FuzzUnmarshal(f *testing.F) {
	good, _ := File{Store: id(1), Record: record(3)}.Marshal()
	f.Add(good)
	f.Fuzz(func(t *testing.T, body []byte) {
		file, err := Unmarshal(body)
		if err != nil {
			return
		}
		again, err := file.Marshal()
		require.NoError(t, err)
		same, err := Unmarshal(again)
		require.NoError(t, err)
		require.True(t, file.Record.Equal(same.Record))
	})
}
