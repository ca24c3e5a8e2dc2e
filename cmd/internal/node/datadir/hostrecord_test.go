package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"catena/cmd/internal/base/dirfile"
)

// Each path has its own host record. A second cluster does not change those of the first one, and
// a new cluster at the same paths replaces them.
func TestHostRecords(t *testing.T) {
	state := filepath.Join(t.TempDir(), "made", "when needed")
	serve := func(d []string) Record {
		s, err := Open(Config{Dirs: d, StateDir: state})
		require.NoError(t, err)
		defer s.Close()
		require.NoError(t, s.Form())
		require.NoError(t, s.WriteHostRecords())
		return s.Record()
	}
	cfg := Config{StateDir: state}.withDefaults()
	read := func(path string) HostRecord {
		r, err := cfg.readHostRecord(path)
		require.NoError(t, err)
		return r
	}
	a, b := dirs(t, 3), dirs(t, 1)
	first, other := serve(a), serve(b)
	for i, p := range a {
		require.Equal(t, HostRecord{Path: p, Cluster: first.Cluster, Mount: first.Stores[i].Mount}, read(p))
		require.NoError(t, os.RemoveAll(p))
	}
	before := tree(t, state)
	require.Len(t, before, 4)
	require.Equal(t, other.Cluster, read(b[0]).Cluster)

	again := serve(a) // emptied, but on the same file systems
	require.NotEqual(t, first.Cluster, again.Cluster)
	require.Equal(t, again.Cluster, read(a[2]).Cluster)
	require.Len(t, tree(t, state), 4)

	require.NoError(t, os.WriteFile(filepath.Join(state, hostFolder, hostFile(b[0])), []byte("x"), 0o600))
	_, err := cfg.readHostRecord(b[0])
	require.ErrorIs(t, err, dirfile.ErrDamaged)
	serve(b) // writes it again
	require.Equal(t, other.Cluster, read(b[0]).Cluster)
}

// An unreadable host record counted as none, so a boot without mounted disks created a new cluster.
func TestUnreadableHostRecordPreventsANewCluster(t *testing.T) {
	state, d := t.TempDir(), dirs(t, 2)
	file := filepath.Join(state, hostFolder, hostFile(d[1]))
	require.NoError(t, os.Mkdir(filepath.Dir(file), 0o700))
	for name, tt := range map[string]struct {
		content string
		err     error
		want    string
	}{
		"bad checksum":      {"catena-directory v1 crc32c=00000000 len=2\n{}", nil, "bad checksum"},
		"no permission":     {"", unix.EACCES, "permission denied"},
		"I/O error":         {"", unix.EIO, "input/output error"},
		"of another path":   {encodeHost(t, `{"path":"/other"}`), nil, "it is about /other"},
		"not a JSON object": {encodeHost(t, `[]`), nil, "damaged"},
	} {
		t.Run(name, func(t *testing.T) {
			require.NoError(t, os.WriteFile(file, []byte(tt.content), 0o600))
			cfg := Config{Dirs: d, StateDir: state, FS: unreadableFS{path: file, err: tt.err}}
			_, err := Open(cfg)
			require.ErrorContains(t, err, "cannot read this host's record of directory "+d[1])
			require.ErrorContains(t, err, tt.want)
			require.ErrorContains(t, err, "start once with --new-cluster")
			require.NoDirExists(t, d[0])

			cfg.NewCluster = true
			s, err := Open(cfg)
			require.NoError(t, err)
			s.Close()
			for _, p := range d {
				require.NoError(t, os.RemoveAll(p))
			}
		})
	}
}

func encodeHost(t *testing.T, body string) string {
	b, err := dirfile.Encode(hostKind(), []byte(body))
	require.NoError(t, err)
	return string(b)
}

// unreadableFS returns err, if it is set, when path is read.
type unreadableFS struct {
	dirfile.OS
	path string
	err  error
}

func (f unreadableFS) ReadFile(path string, limit int64) ([]byte, error) {
	if path == f.path && f.err != nil {
		return nil, f.err
	}
	return f.OS.ReadFile(path, limit)
}

func TestUnwritableStateDirectory(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	s, err := Open(Config{Dirs: dirs(t, 1), StateDir: file})
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, s.Form())
	require.ErrorContains(t, s.WriteHostRecords(), file)
}

// Regression: a start through a symbolic link found no host record, and created a new cluster below the mount points.
func TestHostRecordsAreFoundThroughSymbolicLinks(t *testing.T) {
	root := t.TempDir()
	cfg := Config{StateDir: filepath.Join(root, "state")}.withDefaults()
	require.NoError(t, os.Mkdir(filepath.Join(root, "mnt"), 0o700))
	for _, link := range []string{"a", "b"} {
		require.NoError(t, os.Symlink("mnt", filepath.Join(root, link)))
	}
	s, err := Open(Config{Dirs: []string{filepath.Join(root, "a", "d")}, StateDir: cfg.StateDir})
	require.NoError(t, err)
	require.NoError(t, s.Form())
	require.NoError(t, s.WriteHostRecords())
	s.Close()
	require.NoError(t, os.RemoveAll(filepath.Join(root, "mnt", "d")))
	for _, parent := range []string{"a", "b", "mnt"} {
		h, err := cfg.readHostRecord(filepath.Join(root, parent, "d"))
		require.NoError(t, err)
		require.Equal(t, s.Record().Cluster, h.Cluster, parent)
	}
}

// Regression: one failed write made status warn about the state directory until the next restart.
func TestStateDirErrorEndsWithTheNextWrite(t *testing.T) {
	state := filepath.Join(t.TempDir(), "state")
	require.NoError(t, os.WriteFile(state, nil, 0o600))
	s, err := Open(Config{Dirs: dirs(t, 1), StateDir: state})
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, s.Form())
	require.Error(t, s.RecordStart())
	require.Error(t, s.StateDirError())
	require.NoError(t, os.Remove(state))
	require.NoError(t, s.RecordProgress())
	require.NoError(t, s.StateDirError())
}

// With the disks missing, a start with the mount points instead of the directories on them, or the reverse, created a new
// cluster on the root disk.
func TestAnotherPathOnAMissingDiskPreventsANewCluster(t *testing.T) {
	root, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	point := filepath.Join(root, "d1")
	cfg := Config{StateDir: filepath.Join(root, "state")}.withDefaults()
	was := HostRecord{Path: filepath.Join(point, "catena"), Cluster: id(1000), Mount: onDisk(point, "/catena")}
	require.NoError(t, cfg.writeHostFile(hostFolder, hostFile(was.Path), hostKind(), was))
	for _, dir := range []string{point, filepath.Join(point, "other"), filepath.Join(was.Path, "below")} {
		_, err := Open(Config{Dirs: []string{dir}, StateDir: cfg.StateDir})
		require.ErrorContains(t, err, "the disk at "+point+" is not mounted", dir)
	}
	elsewhere, overridden := Config{Dirs: []string{point + "0"}, StateDir: cfg.StateDir}, Config{Dirs: []string{point}, StateDir: cfg.StateDir}
	overridden.NewCluster = true
	for _, c := range []Config{elsewhere, overridden} {
		s, err := Open(c)
		require.NoError(t, err)
		s.Close()
	}
}

// Regression: a directory in memory was refused because "no file system is mounted at /".
func TestAMountBelowADiskDoesNotMakeThatDiskMissing(t *testing.T) {
	cfg := Config{StateDir: t.TempDir()}.withDefaults()
	was := HostRecord{Path: "/data", Cluster: id(1000), Mount: onDisk("/", "/data")}
	require.NoError(t, cfg.writeHostFile(hostFolder, hostFile(was.Path), hostKind(), was))
	require.Zero(t, cfg.findMissingDisk("/memory/d", Mount{Point: "/memory", FS: "tmpfs", Inner: "/d", InMemory: true}))
}
