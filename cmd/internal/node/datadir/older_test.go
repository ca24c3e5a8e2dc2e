package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
)

// started returns a record of n stores, whose newest start is generation 5. The stores that are not away have it.
func started(n int, away ...int) Record {
	return with(record(n), func(r *Record) {
		r.Generation = 6
		for i := range r.Stores {
			r.Stores[i].Written = 5
		}
		for _, i := range away {
			r.Stores[i-1].Written = 3
		}
	})
}

func TestOlderCopies(t *testing.T) {
	now, old := started(3), with(record(3), func(r *Record) { r.Generation = 3 })
	five, oldOf5 := started(5), with(record(5), func(r *Record) { r.Generation = 3 })
	two, moved := started(2), with(now, func(r *Record) { r.Stores[1].Path, r.Stores[2].Path = "/n2", "/n3" })
	for name, tt := range map[string]struct {
		found []DirState
		want  string // the plan, or a part of the error after "refused: "
	}{
		"all there":                    {[]DirState{has(1, now), has(2, now), has(3, now)}, "/d1=1; /d2=2; /d3=3"},
		"a crash between two writes":   {[]DirState{has(1, now), has(2, now), has(3, with(now, func(r *Record) { r.Generation = 5 }))}, "/d1=1; /d2=2; /d3=3 stale"},
		"one was away at the last one": {[]DirState{has(1, started(3, 3)), has(2, started(3, 3)), has(3, old)}, "/d1=1; /d2=2; /d3=3 stale"},
		"away, and another is missing": {[]DirState{has(1, started(3, 3)), has(3, old)}, "/d1=1; /d3=3 stale; lost 2: the server was started without its directory"},
		"one is a copy":                {[]DirState{has(1, now), has(2, now), has(3, old)}, "/d1=1; /d2=2; lost 3: /d3 has only an older copy; ignored /d3"},
		"one has moved, but its copy is given": {[]DirState{has(1, now), has(2, with(moved, func(r *Record) { r.Stores[1].Path = "/d2" })), has(3, old)},
			"/d1=1 stale; /d2=2 stale; lost 3: /d3 has only an older copy; ignored /d3"},
		"three of five are copies": {[]DirState{has(1, oldOf5), has(2, five), has(3, five), has(4, oldOf5), has(5, oldOf5)},
			"/d2=2; /d3=3; lost 1: /d1 has only an older copy; lost 4: /d4 has only an older copy; lost 5: /d5 has only an older copy; ignored /d1; ignored /d4; ignored /d5"},
		"one of two": {[]DirState{has(1, two), has(2, with(record(2), func(r *Record) { r.Generation = 3 }))}, "refused: /d2 has only an older copy"},
		"two have moved, but their copies are given": {[]DirState{has(1, moved), has(2, old), has(3, old)},
			"refused: missing: store " + id(2).String() + " at /n2 (/d2 has only an older copy)"},
		"all are copies":        {[]DirState{has(1, old), has(2, old), has(3, old)}, "refused: the last start of this cluster used /n1, /n2, /n3, which has newer data than /d1, /d2, /d3"},
		"the newest is missing": {[]DirState{has(2, old), has(3, old)}, "refused: run `catena recover"},
	} {
		t.Run(name, func(t *testing.T) {
			o := opts()
			o.Seen = map[chain.ClusterID]hostGeneration{old.Cluster: {Generation: 6, Paths: []string{"/n1", "/n2", "/n3"}}}
			p, err := Decide(tt.found, o)
			if want, refused := strings.CutPrefix(tt.want, "refused: "); refused {
				require.ErrorContains(t, err, want)
				return
			}
			require.NoError(t, err)
			require.Equal(t, tt.want, line(p))
		})
	}
}

// The newest DIR returned after a start from older copies. Its masters and chains contradicted the others, and
// acknowledged writes were lost.
func TestOlderStateGivesUpTheMissingStores(t *testing.T) {
	now, old := started(3), with(record(3), func(r *Record) { r.Generation = 3 })
	o := opts()
	o.Seen, o.OlderState = map[chain.ClusterID]hostGeneration{old.Cluster: {Generation: 6}}, true
	_, err := Decide([]DirState{has(1, now), has(2, old), has(3, old)}, o)
	require.ErrorContains(t, err, "start it with the newest state in /d1, and only 1 of the older copies in /d2, /d3")
	p, err := Decide([]DirState{has(2, old), has(3, old)}, o)
	require.NoError(t, err)
	require.Greater(t, p.Record.Generation, now.Generation)

	o.OlderState = false
	back, err := Decide([]DirState{has(1, now), has(2, p.Record), has(3, p.Record)}, o)
	require.NoError(t, err)
	require.Equal(t, "/d2=2; /d3=3; lost 1: the others went on from an older state without it; ignored /d1", line(back))
	back, err = Decide([]DirState{is(1, Empty), has(2, p.Record), has(3, p.Record)}, o)
	require.NoError(t, err)
	require.Contains(t, line(back), "/d1=100 create for 1")
}

// A DIR without a master kept its chains, with epochs that the older masters did not know. Most buckets took no
// more writes.
func TestOlderStateWithoutNewerStores(t *testing.T) {
	now, old := started(4), with(record(4), func(r *Record) { r.Generation = 3 })
	o := opts()
	o.Seen, o.OlderState = map[chain.ClusterID]hostGeneration{old.Cluster: {Generation: 6}}, true
	_, err := Decide([]DirState{has(2, old), has(3, old), has(4, now)}, o)
	require.ErrorContains(t, err, "start it without /d4")
	p, err := Decide([]DirState{has(2, old), has(3, old)}, o)
	require.NoError(t, err)
	o.OlderState = false
	p, err = Decide([]DirState{has(2, p.Record), has(3, p.Record), has(4, now)}, o)
	require.NoError(t, err)
	require.Contains(t, line(p), "ignored /d4")
}

// A disk was moved with cp, but the new one broke. The old one has the only other copy of its chains.
func TestOlderStateUsesACopyOfOneStore(t *testing.T) {
	now, old := started(3), with(record(3), func(r *Record) { r.Generation = 3 })
	found := []DirState{has(1, old), has(2, now), has(3, now)}
	p, err := Decide(found, opts())
	require.NoError(t, err)
	require.Contains(t, line(p), "ignored /d1")
	o := opts()
	o.OlderState = true
	p, err = Decide(found, o)
	require.NoError(t, err)
	require.Contains(t, line(p), "/d1=1 stale; /d2=2")
	require.Greater(t, p.Record.Generation, now.Generation, "later starts use it too")
}

// Two copies can have different ages, if both DIRs were not copied at once. The newer one wins.
func TestOlderStateFromCopiesOfDifferentAge(t *testing.T) {
	tuesday, monday := started(3), with(record(3), func(r *Record) { r.Generation = 3 })
	_, err := Decide([]DirState{has(2, monday), has(3, tuesday)}, opts())
	require.ErrorContains(t, err, "run `catena recover")
	o := opts()
	o.OlderState = true
	p, err := Decide([]DirState{has(2, monday), has(3, tuesday)}, o)
	require.NoError(t, err)
	require.Len(t, p.Use, 2)
}

// Each start is recorded, so that copies of the DIRs that were made before it are recognized.
func TestCopiesFromBeforeTheLastStart(t *testing.T) {
	root := t.TempDir()
	dir, copied := filepath.Join(root, "d"), filepath.Join(root, "copy")
	cfg := Config{Dirs: []string{dir}, StateDir: filepath.Join(root, "state")}
	start := func() error {
		s, err := Open(cfg)
		if err != nil {
			return err
		}
		defer s.Close()
		return errors.Join(s.Form(), s.RecordStart())
	}
	require.NoError(t, start())
	require.NoError(t, os.CopyFS(copied, os.DirFS(dir)))
	require.NoError(t, start())
	require.NoError(t, os.RemoveAll(dir))
	require.NoError(t, os.Rename(copied, dir))
	require.ErrorContains(t, start(), "older copies")
	cfg.OlderState = true
	require.NoError(t, start())
	cfg.OlderState = false
	require.NoError(t, start())
}

// A test of copies beside the running server made that refuse its next start.
func TestATestOfCopiesIsNotTheLastStart(t *testing.T) {
	root := t.TempDir()
	dir, copied := filepath.Join(root, "d"), filepath.Join(root, "copy")
	open := func(dir string) *Set {
		s, err := Open(Config{Dirs: []string{dir}, StateDir: filepath.Join(root, "state")})
		require.NoError(t, err)
		require.NoError(t, errors.Join(s.Form(), s.RecordStart()))
		return s
	}
	running := open(dir)
	require.NoError(t, os.CopyFS(copied, os.DirFS(dir)))
	test := open(copied)
	test.Close()
	running.Close()
	open(dir).Close()
}

// After a start without a disk that hangs, the server touched that disk again, and could not end any more.
func TestRecordStartDoesNotTouchADiskThatHangs(t *testing.T) {
	d := dirs(t, 3)
	formNode(t, d)
	cfg := Config{Dirs: d, StateDir: t.TempDir()}
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, s.RecordStart())
	s.Close()
	lock := filepath.Join(d[2], LockName)
	require.NoError(t, os.Remove(lock))
	require.NoError(t, unix.Mkfifo(lock, 0o600)) // to open it takes forever
	cfg.Dirs, cfg.Probe = d[:2], func(dir string) error {
		if dir == d[2] {
			return errors.New("no response")
		}
		return nil
	}
	s, err = Open(cfg)
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, s.RecordStart())
}

// Regression: copies of a running server's DIRs counted as current. A start from them lacked later writes, and the
// originals were then refused as older.
func TestCopiesFromSinceTheLastStart(t *testing.T) {
	root := t.TempDir()
	dir, copied := filepath.Join(root, "d"), filepath.Join(root, "copy")
	cfg := Config{Dirs: []string{dir}, StateDir: filepath.Join(root, "state")}
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, errors.Join(s.Form(), s.RecordStart()))
	require.NoError(t, os.CopyFS(copied, os.DirFS(dir)))
	require.NoError(t, s.RecordProgress())
	s.Close()
	_, err = Open(Config{Dirs: []string{copied}, StateDir: cfg.StateDir})
	require.ErrorContains(t, err, "used "+dir+", which has newer data")
	s, err = Open(cfg)
	require.NoError(t, err)
	s.Close()
}

// Regression: a backup was tested with another state directory, so its generation passed that of the originals. A start
// from it lacked their writes without a warning.
func TestATestedBackupIsAnOlderCopy(t *testing.T) {
	root := t.TempDir()
	dir, backup, state := filepath.Join(root, "d"), filepath.Join(root, "backup"), filepath.Join(root, "state")
	serve := func(dir, state string, meanwhile func()) error {
		s, err := Open(Config{Dirs: []string{dir}, StateDir: state})
		if err != nil {
			return err
		}
		defer s.Close()
		require.NoError(t, errors.Join(s.Form(), s.RecordStart()))
		meanwhile()
		return errors.Join(s.RecordProgress(), s.RecordProgress())
	}
	require.NoError(t, serve(dir, state, func() { require.NoError(t, os.CopyFS(backup, os.DirFS(dir))) }))
	for range 3 {
		require.NoError(t, serve(backup, filepath.Join(root, "test"), func() {}))
	}
	require.ErrorContains(t, serve(backup, state, func() {}), "used "+dir+", which has newer data")
	require.NoError(t, serve(dir, state, func() {}))
	require.ErrorContains(t, serve(backup, state, func() {}), "used "+dir+", which has newer data")

	// The originals may serve on another host for any number of starts.
	for _, starts := range []int{1, maxStarts + 1} {
		for range starts {
			require.NoError(t, serve(dir, filepath.Join(root, "other host"), func() {}))
		}
		require.NoError(t, serve(dir, state, func() {}))
	}
}

// failOnce fails the next write to a directory.
type failOnce struct {
	dirfile.OS
	dir *string
}

func (f failOnce) WriteSync(path string, b []byte, perm fs.FileMode) error {
	if filepath.Dir(path) == *f.dir {
		*f.dir = ""
		return unix.EIO
	}
	return f.OS.WriteSync(path, b, perm)
}

// One failed write of a new generation must not exclude a DIR whose store works. It is needed to record the failure of another.
func TestAnErrorInRecordProgressKeepsTheDirectory(t *testing.T) {
	d, failing := dirs(t, 3), ""
	s, err := Open(Config{Dirs: d, StateDir: t.TempDir(), FS: failOnce{dir: &failing}})
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, errors.Join(s.Form(), s.RecordStart()))
	failing = d[2]
	require.NoError(t, s.RecordProgress())
	require.Empty(t, failing)
	require.Equal(t, d, s.Dirs())
}

// Regression: the advice during a restore was to join the masters, which are lost.
func TestRestoreOfAnOlderSharedNodeDoesNotAdviseAJoin(t *testing.T) {
	old := with(record(3), func(r *Record) { r.Generation, r.Shared = 3, true })
	o := opts()
	o.Seen, o.Restoring = map[chain.ClusterID]hostGeneration{old.hostKey(): {Generation: 6}}, true
	_, err := Decide([]DirState{has(3, old)}, o)
	require.ErrorContains(t, err, "restore to an empty directory")
	require.NotContains(t, err.Error(), "--join")
	require.NotContains(t, err.Error(), "--older-state", "`catena recover --backup` has no such flag")
}

func TestOnlyANodeThatCanRecoverIsAdvisedTo(t *testing.T) {
	r := with(record(3), func(r *Record) { r.Shared = true })
	require.Contains(t, copiesAdvice(r, opts())[0], "run `catena recover")
	r.Roles = chain.RoleStore
	require.Contains(t, copiesAdvice(r, opts())[0], "join as a new node")
}

// Otherwise masters without logs would bootstrap a new cluster over the stores of the old one.
func TestOlderStateRemembersThatTheNodeHasServed(t *testing.T) {
	old, o := with(record(3), func(r *Record) { r.Generation = 3 }), opts()
	o.Seen, o.OlderState = map[chain.ClusterID]hostGeneration{old.Cluster: {Generation: 6}}, true
	p, err := Decide([]DirState{has(1, old), has(2, old), has(3, old)}, o)
	require.NoError(t, err)
	require.True(t, p.Record.HasServed())
}
