package datadir

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// onDisk and onRoot return a mount of a data disk and of the root file system.
func onDisk(point, inner string) Mount { return Mount{Point: point, Inner: inner, FS: "disk"} }
func onRoot(point, inner string) Mount {
	return Mount{Point: point, Inner: inner, FS: "root", System: true}
}

// disk returns the mount of a disk at /dN, and bare that of the mount point without the disk.
func disk(n int) Mount {
	return Mount{Point: fmt.Sprintf("/d%d", n), Inner: "/", FS: fmt.Sprintf("disk%d", n)}
}
func bare(n int) Mount { return onRoot("/", fmt.Sprintf("/d%d", n)) }

// on returns d with another mount.
func on(m Mount, d DirState) DirState {
	d.Mount = m
	return d
}

// onDisks returns a record in which each store has its own disk.
func onDisks(n int) Record {
	return with(record(n), func(r *Record) {
		for i := range r.Stores {
			r.Stores[i].Mount = disk(i + 1)
		}
	})
}

func TestDecideWithoutAMount(t *testing.T) {
	r := onDisks(3)
	one, two, three := on(disk(1), has(1, r)), on(disk(2), has(2, r)), on(disk(3), has(3, r))
	const lost = "its file system is not mounted at /d2"
	const advice = lost + ": mount it and restart; if the disk is lost for good, `catena status` says whether it can be replaced"
	without := "/d1=1; /d3=3; lost 2: " + lost
	filled := "/d1=1 stale; /d2=100 create for 2; /d3=3 stale; lost 2: the directory is empty"
	onRoot := with(r, func(r *Record) { r.Stores[1].Mount = bare(2) })
	older := record(3)
	for _, tt := range []struct {
		name      string
		found     []DirState
		newStores []string
		want      string
		gen       uint64
	}{
		{"an empty mount point", []DirState{one, on(bare(2), is(2, Empty)), three}, nil, without + "; ignored /d2", 5},
		{"one that does not exist", []DirState{one, on(bare(2), is(2, Missing)), three}, nil, without + "; ignored /d2", 5},
		{"one with a file in it", []DirState{one, on(bare(2), is(2, Foreign)), three}, nil, without + "; ignored /d2", 5},
		{"one that is read-only", []DirState{one, on(bare(2), is(2, NotUsable)), three}, nil, without + "; ignored /d2", 5},
		{"overridden", []DirState{one, on(bare(2), is(2, Empty)), three}, []string{"/d2"}, filled, 6},
		{"overridden, but missing", []DirState{one, on(bare(2), is(2, Missing)), three}, []string{"/d2"},
			"/d1=1; /d3=3; lost 2: the directory did not exist at the start; ignored /d2", 5},
		{"a new disk", []DirState{one, on(disk(2), is(2, Empty)), three}, nil, filled, 6},
		{"emptied on the root file system", []DirState{on(disk(1), has(1, onRoot)), on(bare(2), is(2, Empty)), on(disk(3), has(3, onRoot))}, nil, filled, 6},
		{"an older record", []DirState{has(1, older), on(bare(2), is(2, Empty)), has(3, older)}, nil, filled, 6},
		{"an empty directory elsewhere is added, and replaces nothing", []DirState{one, on(bare(2), is(2, Empty)), three, on(disk(4), is(4, Empty))}, nil,
			"/d1=1 stale; /d3=3 stale; /d4=100 create; lost 2: " + lost + "; ignored /d2", 6},
		{"an older record learns where its stores are", []DirState{on(disk(1), has(1, older)), on(disk(2), has(2, older)), on(disk(3), has(3, older))}, nil,
			"/d1=1 stale; /d2=2 stale; /d3=3 stale", 6},
		{"all there", []DirState{one, two, three}, nil, "/d1=1; /d2=2; /d3=3", 5},
	} {
		t.Run(tt.name, func(t *testing.T) {
			o := opts()
			o.NewStores = tt.newStores
			p, err := Decide(tt.found, o)
			require.NoError(t, err)
			require.Equal(t, tt.want, line(p))
			require.Equal(t, tt.gen, p.Record.Generation)
			require.Equal(t, strings.Contains(tt.want, lost), strings.Contains(strings.Join(p.Notes, "\n"), advice))
			for _, u := range p.Use {
				s, _ := p.Record.Find(u.Store)
				if m := tt.found[indexOf(tt.found, u.Path)].Mount; m != (Mount{}) {
					require.Equal(t, m, s.Mount, "the record has the current mounts")
				}
			}
		})
	}
}

func TestDecideRefusesWithoutMounts(t *testing.T) {
	r := onDisks(3)
	forming := with(r, func(r *Record) { r.Generation, r.Formed = 1, false })
	recorded := func(n int, d DirState) DirState {
		d.Host = HostRecord{Path: d.Path, Cluster: id(1000), Mount: disk(n)}
		return d
	}
	for _, tt := range []struct {
		name      string
		found     []DirState
		overrides Overrides
		want      []string
	}{
		{"two of three", []DirState{on(disk(1), has(1, r)), on(bare(2), is(2, Empty)), on(bare(3), is(3, Empty))}, Overrides{NewCluster: true},
			[]string{"only 1 of the 3 recorded voters", " not mounted at /d2", " not mounted at /d3"}},
		{"all", []DirState{recorded(1, on(bare(1), is(1, Empty))), recorded(2, on(bare(2), is(2, Missing))), recorded(3, on(bare(3), is(3, Foreign)))}, Overrides{},
			[]string{"directory /d1 belongs to cluster " + id(1000).String() + ", but its file system is not mounted at /d1", "directory /d2 belongs", "directory /d3 belongs", "start once with --new-cluster"}},
		{"one, and the others are new", []DirState{on(disk(1), is(1, Empty)), recorded(2, on(bare(2), is(2, Empty)))}, Overrides{}, []string{"directory /d2 belongs"}},
		{"one of a first start that was cut short", []DirState{on(disk(1), has(1, forming)), on(bare(2), is(2, Empty)), on(disk(3), has(3, forming))}, Overrides{},
			[]string{"directory /d2 cannot be used (its file system is not mounted at /d2"}},
		{"an override for a directory that is not given", []DirState{is(1, Empty)}, Overrides{NewStores: []string{"/d9"}}, []string{"--new-store /d9: not one of the data directories"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			o := opts()
			o.Overrides = tt.overrides
			_, err := Decide(tt.found, o)
			require.Error(t, err)
			for _, w := range tt.want {
				require.Contains(t, err.Error(), w)
			}
			if strings.Contains(err.Error(), "recorded voters") {
				require.NotContains(t, err.Error(), "lost for good", "an empty disk would not help")
			}
		})
	}
	all := []DirState{recorded(1, on(bare(1), is(1, Empty))), recorded(2, on(bare(2), is(2, Missing)))}
	o := opts()
	o.NewCluster = true
	p, err := Decide(all, o)
	require.NoError(t, err)
	require.True(t, p.Fresh)
	same := []DirState{recorded(1, on(disk(1), is(1, Empty))), recorded(2, on(disk(2), is(2, Missing)))}
	p, err = Decide(same, opts())
	require.NoError(t, err, "the same file systems, emptied")
	require.True(t, p.Fresh)
	require.True(t, strings.HasPrefix(p.Notes[0], "creating a new cluster"))
}

// Containers bind-mount each directory, even if its disk is not mounted on the host. The directories looked like new
// disks if the path of a disk was not that of a subvolume.
func TestBindMountsDoNotHideMissingDisks(t *testing.T) {
	r := with(record(3), func(r *Record) {
		for i := range r.Stores {
			r.Stores[i].Mount = Mount{Point: r.Stores[i].Path, Inner: fmt.Sprintf("/@disk%d", i+1), FS: fmt.Sprintf("disk%d", i+1)}
		}
	})
	mounted := func(n int) DirState { return on(r.Stores[n-1].Mount, has(n, r)) }
	missing := func(n int) DirState {
		d := on(onRoot(fmt.Sprintf("/d%d", n), fmt.Sprintf("/host/%d", n)), is(n, Empty))
		d.Host = r.hostRecord(Use{Path: d.Path, Store: id(n)})
		return d
	}
	p, err := Decide([]DirState{mounted(1), missing(2), mounted(3)}, opts())
	require.NoError(t, err)
	require.Equal(t, "/d1=1; /d3=3; lost 2: its file system is not mounted at /d2, which leads to /host/2 on another file system instead; ignored /d2", line(p))
	_, err = Decide([]DirState{missing(1), missing(2), missing(3)}, opts())
	require.ErrorContains(t, err, "directory /d1 belongs to cluster "+id(1000).String()+", but its file system is not mounted at /d1")
	require.ErrorContains(t, err, "start once with --new-cluster")
}

// Blank disks at the recorded mount points became a new cluster. Only directories that are where they were have been
// emptied on purpose.
func TestNewClusterNeedsTheRecordedFileSystems(t *testing.T) {
	start := func(was, now Mount, o Overrides) error {
		d := on(now, is(1, Empty))
		d.Host = HostRecord{Path: d.Path, Cluster: id(1000), Mount: was}
		given := opts()
		given.Overrides = o
		_, err := Decide([]DirState{d}, given)
		return err
	}
	require.NoError(t, start(disk(1), disk(1), Overrides{}))
	require.NoError(t, start(bare(1), bare(1), Overrides{}))
	for name, now := range map[string]Mount{
		"another disk":                            {Point: "/d1", Inner: "/", FS: "blank"},
		"another directory of the disk":           {Point: "/d1", Inner: "/other", FS: "disk1"},
		"another mount point of the same disk":    {Point: "/", Inner: "/", FS: "disk1"},
		"a file system whose identity is unknown": {Point: "/d1", Inner: "/"},
	} {
		require.ErrorContains(t, start(disk(1), now, Overrides{}), "directory /d1 belongs to cluster "+id(1000).String(), name)
		require.NoError(t, start(disk(1), now, Overrides{NewCluster: true}), name)
	}
}
