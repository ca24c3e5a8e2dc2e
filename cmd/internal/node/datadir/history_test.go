package datadir

import (
	"maps"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// machine simulates a host whose DIRs /d1, /d2 and so on are mount points. A store can be on the disk
// and below the mount point at the same time.
type machine struct {
	t *testing.T
	// dirs is the number of DIRs.
	dirs int
	// below and disk have the identities of the stores, by DIR.
	below, disk map[int]File
	mounted     map[int]bool
	// records is the state directory.
	records map[string]HostRecord
	newID   Options
	// plan is that of the last start.
	plan Plan
}

func newMachine(t *testing.T) *machine {
	return &machine{t: t, dirs: 3, below: map[int]File{}, disk: map[int]File{}, mounted: map[int]bool{}, records: map[string]HostRecord{}, newID: opts()}
}

// mount mounts exactly the given disks.
func (m *machine) mount(disks ...int) {
	clear(m.mounted)
	for _, n := range disks {
		m.mounted[n] = true
	}
}

// copyToDisks copies the stores from below the mount points.
func (m *machine) copyToDisks() { m.disk = maps.Clone(m.below) }

// visible returns the stores that the path of a DIR leads to, and its mount.
func (m *machine) visible(n int) (map[int]File, Mount) {
	if m.mounted[n] {
		return m.disk, disk(n)
	}
	return m.below, bare(n)
}

// start starts a server and returns what it does with each DIR. It forms the node, and writes
// identities and host records as Open does.
func (m *machine) start(o Overrides) (string, error) {
	m.newID.Overrides = o
	var found []DirState
	for n := 1; n <= m.dirs; n++ {
		d := is(n, Empty)
		files, at := m.visible(n)
		if f, ok := files[n]; ok {
			d.State, d.File = Identified, f
		}
		d.Mount = at
		d.setHost(m.records[d.Path], hostGeneration{Started: time.Unix(0, 0)})
		found = append(found, d)
	}
	p, err := Decide(found, m.newID)
	if err != nil {
		return "", err
	}
	if p.Fresh {
		p.Record.Formed = true
		p.Record.Generation++
	}
	m.plan = p
	for _, u := range p.Use {
		files, _ := m.visible(indexOf(found, u.Path) + 1)
		files[indexOf(found, u.Path)+1] = File{Store: u.Store, Record: p.Record}
		m.records[u.Path] = p.Record.hostRecord(u)
	}
	return line(p), nil
}

func (m *machine) starts(want string) {
	m.t.Helper()
	m.startsWith(Overrides{}, want)
}

func (m *machine) startsWith(o Overrides, want string) {
	m.t.Helper()
	got, err := m.start(o)
	require.NoError(m.t, err)
	require.Equal(m.t, want, got)
}

func (m *machine) refuses(want ...string) {
	m.t.Helper()
	_, err := m.start(Overrides{})
	require.Error(m.t, err)
	for _, w := range want {
		require.ErrorContains(m.t, err, w)
	}
}

const notUsed = " (below the mount point is a store that is not used: keep it, because it may have the only copies of some objects)"

// Plain directories were copied to disks, which were then mounted over them. After a boot
// without the disks, the server ran on the old copies, and they later outvoted the disks.
func TestCopiesBelowTheMountPointsAreNotUsed(t *testing.T) {
	m := newMachine(t)
	m.starts("/d1=102 create; /d2=103 create; /d3=104 create")
	m.copyToDisks()
	m.mount(1, 2, 3)
	m.starts("/d1=102 stale; /d2=103 stale; /d3=104 stale")

	m.mount()
	m.refuses("not mounted at /d1"+notUsed, "not mounted at /d2"+notUsed, "not mounted at /d3"+notUsed)
	_, err := m.start(Overrides{NewCluster: true, NewStores: []string{"/d1", "/d2", "/d3"}})
	require.ErrorContains(t, err, "--new-cluster needs directories that are empty or have another cluster", "no flag turns old copies into current ones")

	for range 2 { // the second time without host records
		m.mount(1)
		m.refuses("only 1 of the 3 recorded voters", "not mounted at /d2"+notUsed, "not mounted at /d3"+notUsed)
		m.mount(1, 3)
		m.starts("/d1=102; /d3=104; lost 103: its file system is not mounted at /d2" + notUsed + "; ignored /d2")
		m.mount(1, 2, 3)
		m.starts("/d1=102; /d2=103; /d3=104")
		clear(m.records)
	}
}

// A server ran once before its disks were mounted, and created another cluster on the empty disks.
// After a boot without the disks, it served the first cluster.
func TestClusterFromBeforeTheMountIsNotUsed(t *testing.T) {
	m := newMachine(t)
	m.starts("/d1=102 create; /d2=103 create; /d3=104 create")
	m.mount(1, 2, 3)
	m.startsWith(Overrides{NewCluster: true}, "/d1=107 create; /d2=108 create; /d3=109 create; ignored /d1; ignored /d2; ignored /d3")

	m.mount()
	m.refuses("directory /d1 belongs to cluster "+id(105).String()+", but its file system is not mounted at /d1"+notUsed, "directory /d2", "directory /d3")
	m.mount(1, 2, 3)
	m.starts("/d1=107; /d2=108; /d3=109")
}

// After the same history, a single missing disk stopped the server, because its mount point had a
// store of the first cluster.
func TestOneMissingDiskOverAnotherClusterIsLeftOut(t *testing.T) {
	for _, hostRecords := range []bool{true, false} {
		m := newMachine(t)
		m.starts("/d1=102 create; /d2=103 create; /d3=104 create")
		m.mount(1, 2, 3)
		m.startsWith(Overrides{NewCluster: true}, "/d1=107 create; /d2=108 create; /d3=109 create; ignored /d1; ignored /d2; ignored /d3")
		if !hostRecords {
			clear(m.records)
		}
		m.mount(1, 3)
		m.starts("/d1=107; /d3=109; lost 108: its file system is not mounted at /d2" + notUsed + "; ignored /d2")
	}
}

// A copy of a disk below its mount point may be current or old, so only the operator can allow it.
func TestStoreMovedBelowItsMountPoint(t *testing.T) {
	m := newMachine(t)
	m.mount(1, 2, 3)
	m.starts("/d1=102 create; /d2=103 create; /d3=104 create")
	m.below = maps.Clone(m.disk)

	m.mount()
	m.refuses("not mounted at /d1 (below the mount point is a copy of its store, which is used only with --new-store /d1)", "mount its disks")
	got, err := m.start(Overrides{NewStores: []string{"/d1", "/d2", "/d3"}})
	require.NoError(t, err)
	require.Equal(t, "/d1=102 stale; /d2=103 stale; /d3=104 stale", got)
	m.starts("/d1=102; /d2=103; /d3=104")
}

// The first start of a new cluster was interrupted before it wrote the host records.
func TestNewClusterWithoutItsDisksIsContinued(t *testing.T) {
	m := newMachine(t)
	m.mount(1, 2, 3)
	m.starts("/d1=102 create; /d2=103 create; /d3=104 create")
	old := maps.Clone(m.records)
	m.mount()
	_, err := m.start(Overrides{NewCluster: true})
	require.NoError(t, err)
	m.records = old
	m.refuses("start once with --new-cluster")
	got, err := m.start(Overrides{NewCluster: true})
	require.NoError(t, err)
	require.Equal(t, "/d1=107; /d2=108; /d3=109", got)
	m.starts("/d1=107; /d2=108; /d3=109")
}

// A store that was moved on purpose is used without any flag.
func TestMovedStoresAreUsed(t *testing.T) {
	r := onDisks(3)
	// moved returns the DIRs after store 2 has moved to a path and a mount. The host record is that
	// of the path.
	moved := func(path string, m Mount, host Mount) []DirState {
		d := on(m, has(2, r))
		d.Path, d.Host = path, HostRecord{Path: path, Cluster: r.Cluster, Mount: host}
		return []DirState{on(disk(1), has(1, r)), d, on(disk(3), has(3, r))}
	}
	for name, found := range map[string][]DirState{
		"to another path on the root file system": moved("/srv/d2", onRoot("/", "/srv/d2"), Mount{}),
		"to a directory of a larger disk":         moved("/big/d2", onDisk("/big", "/d2"), Mount{}),
		"to another disk at the same path":        moved("/d2", disk(2), disk(2)),
		"to another volume of a container":        moved("/d2", onRoot("/d2", "/volumes/new/_data"), onRoot("/d2", "/volumes/old/_data")),
		"to another btrfs subvolume":              moved("/d2", onDisk("/d2", "/@restored"), onDisk("/d2", "/@d2")),
		"to a container without volumes":          moved("/data/d2", onRoot("/", "/data/d2"), onRoot("/", "/data/d2")),
		"to a disk, from below its mount point":   moved("/d2", disk(2), bare(2)),
		"to a host without host records":          moved("/d2", bare(2), Mount{}),
	} {
		t.Run(name, func(t *testing.T) {
			p, err := Decide(found, opts())
			require.NoError(t, err)
			require.Len(t, p.Use, 3)
			require.Empty(t, p.Lost)
		})
	}
}

// A process ended after it had created a store without a disk, before the node served. The
// next start needs no flag.
func TestNewStoreIsKeptAfterACrash(t *testing.T) {
	d, state := dirs(t, 4), t.TempDir()
	r := formNode(t, d)
	r.Stores[1].Mount = Mount{Point: d[1], Inner: "/"} // it was on a disk
	for i, p := range d {
		require.NoError(t, plant(p, File{Store: r.Stores[i].ID, Record: r}))
	}
	cfg := Config{Dirs: d, StateDir: state}.withDefaults()
	require.NoError(t, cfg.writeHostRecords([]Use{{Path: d[1], Store: r.Stores[1].ID}}, r))
	require.NoError(t, os.RemoveAll(d[1]))
	require.NoError(t, os.Mkdir(d[1], 0o700))

	cfg.NewStores = d[1:2]
	cfg.FS = &faultFS{only: d[3], err: unix.EIO} // makes a second plan necessary
	s, err := Open(cfg)
	require.NoError(t, err)
	require.Equal(t, d[:3], s.Dirs())
	s.Close()

	s, err = Open(Config{Dirs: d, StateDir: state})
	require.NoError(t, err)
	defer s.Close()
	require.Equal(t, d, s.Dirs())
}

// After --new-store, the old disk was mounted again over the new store. The advice was to start with the
// directory of the new store, which is the same one.
func TestOldDiskIsMountedOverItsReplacement(t *testing.T) {
	r := with(onDisks(3), func(r *Record) {
		r.Stores = append(r.Stores, Store{ID: id(9), Path: "/d2", Mount: bare(2), Incarnation: 1})
		r.Stores[1].ReplacedBy = id(9)
	})
	p, err := Decide([]DirState{on(disk(1), has(1, r)), on(disk(2), has(2, onDisks(3))), on(disk(3), has(3, r))}, opts())
	require.NoError(t, err)
	require.Len(t, p.Lost, 1)
	require.True(t, p.Lost[0].Hidden)
	require.Equal(t, "it is below the mount point, and a disk with another store, "+id(2).String()+", is mounted there", p.Lost[0].Reason)
	require.Contains(t, p.Ignored[0].Reason, "the new directory is below the mount point: unmount the disk and restart to use it")

	renewed := DirState{Path: "/d2", State: Identified, Mount: bare(2), File: File{Store: id(9), Record: r}}
	p, err = Decide([]DirState{on(disk(1), has(1, r)), renewed, on(disk(3), has(3, r))}, opts())
	require.NoError(t, err)
	require.Equal(t, "/d1=1; /d2=9; /d3=3", line(p), "the advice works")
}
