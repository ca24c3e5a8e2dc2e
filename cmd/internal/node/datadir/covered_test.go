package datadir

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	covered  = "a disk without a store is mounted at /d4, and the data may be below the mount point: unmount the disk to use it"
	fourDirs = "/d1=102; /d2=103; /d3=104; /d4=105"
)

// withFourth returns a machine whose stores 1 to 3 are on disks. The fourth store was created on the
// root file system on purpose.
func withFourth(t *testing.T) *machine {
	m := newMachine(t)
	m.mount(1, 2, 3)
	m.starts("/d1=102 create; /d2=103 create; /d3=104 create")
	m.dirs = 4
	m.startsWith(Overrides{NewStores: []string{"/d4"}}, "/d1=102 stale; /d2=103 stale; /d3=104 stale; /d4=105 create")
	m.starts(fourDirs)
	return m
}

// New disks were not mounted when their directories were added. The root disk got all copies of some chains.
func TestNewDirectoryWithoutItsDiskIsNotAdded(t *testing.T) {
	m := newMachine(t)
	m.mount(1, 2, 3)
	m.starts("/d1=102 create; /d2=103 create; /d3=104 create")
	m.dirs = 4
	m.starts("/d1=102; /d2=103; /d3=104; ignored /d4")
	require.Contains(t, strings.Join(m.plan.Notes, "\n"), "directory /d4 is not used: it is new, and its disk is probably not mounted")
	m.mount(1, 2, 3, 4)
	m.starts("/d1=102 stale; /d2=103 stale; /d3=104 stale; /d4=105 create")
}

func TestNewDirectoryNeedsADiskOnlyIfAllOthersHaveOne(t *testing.T) {
	r := onDisks(3)
	oneOnRoot := with(r, func(r *Record) { r.Stores[0].Mount = bare(1) })
	volumes := with(r, func(r *Record) {
		for i := range r.Stores {
			r.Stores[i].Mount.Inner = "/store"
		}
	})
	for name, tt := range map[string]struct {
		record Record
		new    Mount
		added  bool
	}{
		"a disk":                             {r, disk(4), true},
		"the root file system":               {r, bare(4), false},
		"another one is there too":           {oneOnRoot, bare(4), true},
		"a directory of a larger disk":       {r, onDisk("/big", "/d4"), true},
		"a directory of another disk":        {r, Mount{Point: "/d1", Inner: "/d4", FS: "disk1"}, true},
		"a volume on the host's root":        {r, onRoot("/d4", "/mnt/disk4"), false},
		"a volume whose disk is not mounted": {volumes, onRoot("/d4", "/mnt/disk4/store"), false},
		"a volume":                           {volumes, onDisk("/d4", "/store"), true},
		"an older record":                    {record(3), bare(4), true},
	} {
		t.Run(name, func(t *testing.T) {
			var found []DirState
			for i, s := range tt.record.Stores {
				found = append(found, on(s.Mount, has(i+1, tt.record)))
			}
			p, err := Decide(append(found, on(tt.new, is(4, Empty))), opts())
			require.NoError(t, err)
			require.Equal(t, tt.added, len(p.Use) == 4, line(p))
		})
	}
}

// An empty disk was mounted over a store, which counted as lost and was replaced.
func TestStoreBelowAnEmptyDiskIsNotReplaced(t *testing.T) {
	m := withFourth(t)
	m.mount(1, 2, 3, 4)
	m.starts("/d1=102; /d2=103; /d3=104; lost 105: " + covered + "; ignored /d4")
	require.True(t, m.plan.Lost[0].Hidden)
	m.mount(1, 2, 3)
	m.starts(fourDirs)
}

func TestStoreBelowAnEmptyDiskIsReplacedOnRequest(t *testing.T) {
	m := withFourth(t)
	m.mount(1, 2, 3, 4)
	m.startsWith(Overrides{NewStores: []string{"/d4"}}, "/d1=102 stale; /d2=103 stale; /d3=104 stale; /d4=106 create for 105; lost 105: the directory is empty")
	require.True(t, m.plan.Record.IsHidden(id(105)))
	require.False(t, m.plan.Record.IsHidden(id(106)))

	// With the disk mounted, --replaced-store had no effect, and said nothing.
	again := Overrides{ReplacedStores: []string{"/d4"}}
	m.startsWith(again, "/d1=102; /d2=103; /d3=104; /d4=106")
	require.Contains(t, strings.Join(m.plan.Notes, "\n"), "--replaced-store /d4 has no effect")

	m.mount(1, 2, 3)
	m.starts("/d1=102; /d2=103; /d3=104; lost 106: its file system is not mounted at /d4" + notUsed + "; ignored /d4")
	m.startsWith(again, "/d1=102 stale; /d2=103 stale; /d3=104 stale; /d4=105 stale; lost 106: the directory has another store, "+id(105).String())
	m.starts("/d1=102; /d2=103; /d3=104; /d4=105; lost 106: the directory has another store, " + id(105).String())
}

// A cluster that was created below the mount points had the only copies of some objects. When the disks
// were mounted again, nothing mentioned it, and after that it was called older.
func TestClusterBelowMountedDisksIsNamed(t *testing.T) {
	m := newMachine(t)
	m.mount(1, 2, 3)
	m.starts("/d1=102 create; /d2=103 create; /d3=104 create")
	m.mount()
	m.startsWith(Overrides{NewCluster: true}, "/d1=107 create; /d2=108 create; /d3=109 create")
	m.starts("/d1=107; /d2=108; /d3=109")

	m.mount(1, 2, 3)
	m.starts("/d1=102; /d2=103; /d3=104; ignored /d1; ignored /d2; ignored /d3")
	require.Contains(t, strings.Join(m.plan.Notes, "\n"), "the directory below the mount point of /d1 is not used: "+
		"it belongs to another cluster, "+id(105).String()+", which was last started at 1970-01-01T00:00:00Z")
	for _, d := range m.plan.Ignored {
		require.True(t, d.Covered)
	}

	m.mount()
	m.refuses("not mounted at /d1"+notUsed, "start once with --new-cluster, which uses another cluster below the mount points")
	m.startsWith(Overrides{NewCluster: true}, "/d1=107; /d2=108; /d3=109")
}

// After a new cluster was created below the mount points, some disks of the old one were mounted again. The server went on
// with the new cluster, and advised to empty these disks.
func TestMountedDisksAreUsedInsteadOfAClusterBelow(t *testing.T) {
	m := newMachine(t)
	m.mount(1, 2, 3)
	m.starts("/d1=102 create; /d2=103 create; /d3=104 create")
	m.mount()
	m.startsWith(Overrides{NewCluster: true}, "/d1=107 create; /d2=108 create; /d3=109 create")
	for n := range m.below { // it was started more often
		m.below[n] = File{Store: m.below[n].Store, Record: with(m.below[n].Record, func(r *Record) { r.Generation += 100 })}
	}
	m.starts("/d1=107; /d2=108; /d3=109")

	m.mount(1)
	m.refuses("only 1 of the 3 recorded voters", "not mounted at /d2"+notUsed, "not mounted at /d3"+notUsed,
		"the last start used another cluster, "+id(105).String()+", which is below the mount point of /d1: to use that one, unmount the disk")
	m.mount(1, 2)
	m.starts("/d1=102; /d2=103; lost 104: its file system is not mounted at /d3" + notUsed + "; ignored /d3; ignored /d1; ignored /d2")
	m.mount(1, 2, 3)
	m.starts("/d1=102; /d2=103; /d3=104; ignored /d3")
}

// A used disk of another cluster hid that a second disk was not mounted. That disk's store was replaced by one on the
// root file system.
func TestUsedDiskDoesNotHideAMissingOne(t *testing.T) {
	r := onDisks(4)
	other := with(record(1), func(o *Record) {
		o.Cluster, o.Generation = id(2000), 50
		o.Stores[0].Mount = Mount{Point: "/", Inner: "/d1", FS: "other"}
	})
	used := on(disk(3), has(1, other))
	used.Path, used.Mount.FS = "/d3", "used"
	found := []DirState{on(disk(1), has(1, r)), on(disk(2), has(2, r)), used, on(bare(4), is(4, Empty))}
	for i := range found {
		found[i].Host = HostRecord{Path: found[i].Path, Cluster: r.Cluster, Mount: disk(i + 1)}
	}
	p, err := Decide(found, opts())
	require.NoError(t, err)
	require.Equal(t, "/d1=1; /d2=2; lost 3: it has a store of another cluster, "+id(2000).String()+": mount the right disk, or a blank one; "+
		"lost 4: its file system is not mounted at /d4; ignored /d3; ignored /d4", line(p))
}

// A server that was started before its disks were mounted lost all objects when they were.
func TestEmptyDisksOverAClusterAreNoNewCluster(t *testing.T) {
	m := newMachine(t)
	m.starts("/d1=102 create; /d2=103 create; /d3=104 create")
	m.mount(1, 2, 3)
	m.refuses("directory /d1 belongs to cluster "+id(100).String()+", but a disk without a store is mounted at /d1", "unmount those that hide it")
	m.mount()
	m.starts("/d1=102; /d2=103; /d3=104")
}

// A flag for replaced stores must not turn old copies into current ones.
func TestReplacedStoreFlagDoesNotAllowOldCopies(t *testing.T) {
	m := newMachine(t)
	m.starts("/d1=102 create; /d2=103 create; /d3=104 create")
	m.copyToDisks()
	m.mount(1, 2, 3)
	m.starts("/d1=102 stale; /d2=103 stale; /d3=104 stale")
	m.mount()
	_, err := m.start(Overrides{ReplacedStores: []string{"/d1", "/d2", "/d3"}})
	require.ErrorContains(t, err, "not mounted at /d1"+notUsed)
}
