package datadir

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
)

// id returns an id that ends in n.
func id(n int) (x chain.ID128) {
	x[14], x[15] = byte(n>>8), byte(n)
	return x
}

// counter returns a function that returns consecutive ids from first.
func counter(first int) func() chain.ID128 {
	return func() chain.ID128 { first++; return id(first - 1) }
}

func opts() Options { return Options{NewID: counter(100)} }

// record returns a record with stores 1..n at /d1../dn. The first three are voters.
func record(n int) Record {
	r := Record{Cluster: id(1000), Node: id(1001), Generation: 5, Formed: true, SegmentSize: DefaultSegmentSize}
	for i := 1; i <= n; i++ {
		r.Stores = append(r.Stores, Store{ID: id(i), Path: fmt.Sprintf("/d%d", i), Voter: i <= MaxVoters, Incarnation: 1})
	}
	return r
}

// has returns the DIR at /dN with store N of the record.
func has(n int, r Record) DirState {
	return DirState{Path: fmt.Sprintf("/d%d", n), State: Identified, File: File{Store: id(n), Record: r}}
}

// is returns the DIR at /dN in a state without a known store.
func is(n int, s State) DirState {
	return DirState{Path: fmt.Sprintf("/d%d", n), State: s, Detail: "why"}
}

// with returns a copy of a record, changed by f.
func with(r Record, f func(*Record)) Record {
	r = r.Clone()
	f(&r)
	return r
}

// line formats what a plan does with each DIR.
func line(p Plan) string {
	var out []string
	for _, u := range p.Use {
		s := fmt.Sprintf("%s=%d", u.Path, int(u.Store[14])<<8|int(u.Store[15]))
		if u.Create {
			s += " create"
		}
		if u.Stale {
			s += " stale"
		}
		if !u.Replaces.IsZero() {
			s += fmt.Sprintf(" for %d", u.Replaces[15])
		}
		out = append(out, s)
	}
	for _, l := range p.Lost {
		out = append(out, fmt.Sprintf("lost %d: %s", l.Store.ID[15], l.Reason))
	}
	for _, i := range p.Ignored {
		out = append(out, "ignored "+i.Path)
	}
	return strings.Join(out, "; ")
}

func TestDecide(t *testing.T) {
	r1, r2, r3, r4 := record(1), record(2), record(3), record(4)
	older := with(r3, func(r *Record) { r.Generation = 4 })
	replaced := with(r3, func(r *Record) {
		r.Stores = append(r.Stores, Store{ID: id(9), Path: "/d2", Incarnation: 1})
		r.Stores[1].ReplacedBy = id(9)
	})
	d2new := DirState{Path: "/d2", State: Identified, File: File{Store: id(9), Record: replaced}}
	twice := with(replaced, func(r *Record) {
		r.Stores = append(r.Stores, Store{ID: id(10), Path: "/d2", Incarnation: 1})
		r.Stores[3].ReplacedBy = id(10)
	})
	moved := with(replaced, func(r *Record) { r.Stores[3].Path = "/d4" })
	swapped := with(r3, func(r *Record) { r.Stores[1].Path, r.Stores[2].Path = "/d3", "/d2" })
	forming := with(r3, func(r *Record) { r.Generation, r.Formed = 1, false })
	tests := []struct {
		name  string
		found []DirState
		want  string // of line
		gen   uint64
		fresh bool
		notes []string // each is in some note
	}{
		{name: "new, directories missing and empty", found: []DirState{is(1, Missing), is(2, Empty), is(3, Missing)},
			want: "/d1=102 create; /d2=103 create; /d3=104 create", gen: 1, fresh: true, notes: []string{"creating a new cluster in /d1, /d2, /d3"}},
		{name: "all there", found: []DirState{has(1, r3), has(2, r3), has(3, r3)}, want: "/d1=1; /d2=2; /d3=3", gen: 5},
		{name: "given in another order", found: []DirState{has(3, r3), has(1, r3), has(2, r3)}, want: "/d3=3; /d1=1; /d2=2", gen: 5},
		{name: "single directory", found: []DirState{has(1, r1)}, want: "/d1=1", gen: 5},
		{name: "an older record is brought up to date", found: []DirState{has(1, older), has(2, r3), has(3, r3)}, want: "/d1=1 stale; /d2=2; /d3=3", gen: 5},
		{name: "one directory is gone", found: []DirState{has(1, r3), is(2, Missing), has(3, r3)},
			want: "/d1=1; /d3=3; lost 2: the directory did not exist at the start; ignored /d2", gen: 5, notes: []string{"(/d2) is missing: the directory did not exist at the start"}},
		{name: "one device is dead", found: []DirState{has(1, r3), has(2, r3), is(3, Dead)},
			want: "/d1=1; /d2=2; lost 3: the device fails: why; ignored /d3", gen: 5},
		{name: "a device that died after its identity was read", found: []DirState{has(1, r3), has(2, r3), {Path: "/moved", State: Dead, Detail: "eio", File: File{Store: id(3)}}},
			want: "/d1=1; /d2=2; lost 3: the device fails: eio; ignored /moved", gen: 5},
		{name: "one identity is damaged", found: []DirState{has(1, r3), is(2, Damaged), has(3, r3)},
			want: "/d1=1; /d3=3; lost 2: its identity file is unreadable: why; to use it again, stop the server and run `catena recover DIR...`; ignored /d2", gen: 5},
		{name: "one cannot be written", found: []DirState{has(1, r3), is(2, NotUsable), has(3, r3)},
			want: "/d1=1; /d3=3; lost 2: the directory cannot be written: why; ignored /d2", gen: 5, notes: []string{"(/d2) is missing: the directory cannot be written"}},
		{name: "one that has moved cannot be written", found: []DirState{has(1, r3), has(2, r3), {Path: "/moved", State: NotUsable, Detail: "ro", File: File{Store: id(3)}}},
			want: "/d1=1; /d2=2; lost 3: the directory cannot be written: ro; ignored /moved", gen: 5},
		{name: "two were swapped and are back in their places, and one cannot be written", found: []DirState{has(1, swapped), {Path: "/d2", State: NotUsable, Detail: "ro", File: File{Store: id(2)}}, has(3, swapped)},
			want: "/d1=1 stale; /d3=3 stale; lost 2: the directory cannot be written: ro; ignored /d2", gen: 6, notes: []string{"(/d2) is missing: the directory cannot be written"}},
		{name: "one is a file now", found: []DirState{has(1, r3), is(2, NotDirectory), has(3, r3)},
			want: "/d1=1; /d3=3; lost 2: it is not a directory; ignored /d2", gen: 5},
		{name: "one has foreign files", found: []DirState{has(1, r3), is(2, Foreign), has(3, r3)},
			want: "/d1=1; /d3=3; lost 2: the directory has no Catena identity, but has why; ignored /d2", gen: 5},
		{name: "a replaced one cannot be written", found: []DirState{has(1, moved), is(2, NotUsable), has(3, moved), {Path: "/d4", State: Identified, File: File{Store: id(9), Record: moved}}},
			want: "/d1=1; /d3=3; /d4=9; ignored /d2", gen: 5, notes: []string{"directory /d2 is not used: the directory cannot be written"}},
		{name: "one is not given", found: []DirState{has(1, r3), has(3, r3)},
			want: "/d1=1; /d3=3; lost 2: the server was started without its directory", gen: 5},
		{name: "an empty directory at the lost path", found: []DirState{has(1, r3), is(2, Empty), has(3, r3)},
			want: "/d1=1 stale; /d2=100 create for 2; /d3=3 stale; lost 2: the directory is empty", gen: 6, notes: []string{"replaces the lost store " + id(2).String()}},
		{name: "an empty directory elsewhere, one lost", found: []DirState{has(1, r3), has(3, r3), is(4, Empty)},
			want: "/d1=1 stale; /d3=3 stale; /d4=100 create; lost 2: the server was started without its directory", gen: 6},
		{name: "an empty directory elsewhere, the lost one given and dead", found: []DirState{has(1, r3), is(2, Dead), has(3, r3), is(4, Empty)},
			want: "/d1=1 stale; /d3=3 stale; /d4=100 create; lost 2: the device fails: why; ignored /d2", gen: 6},
		{name: "nothing lost, one added", found: []DirState{has(1, r3), has(2, r3), has(3, r3), is(4, Empty)},
			want: "/d1=1 stale; /d2=2 stale; /d3=3 stale; /d4=100 create", gen: 6, notes: []string{"adding empty directory /d4"}},
		{name: "nothing lost, two added", found: []DirState{has(1, r3), has(2, r3), has(3, r3), is(4, Empty), is(5, Empty)},
			want: "/d1=1 stale; /d2=2 stale; /d3=3 stale; /d4=100 create; /d5=101 create", gen: 6},
		{name: "one replaced at its path, one added", found: []DirState{has(1, r3), is(2, Empty), has(3, r3), is(5, Empty)},
			want: "/d1=1 stale; /d2=100 create for 2; /d3=3 stale; /d5=101 create; lost 2: the directory is empty", gen: 6},
		{name: "two lost, each replaced at its path", found: []DirState{has(1, r4), has(2, r4), is(3, Empty), is(4, Empty)},
			want: "/d1=1 stale; /d2=2 stale; /d3=100 create for 3; /d4=101 create for 4; lost 3: the directory is empty; lost 4: the directory is empty", gen: 6},
		{name: "two lost, an empty directory at the path of one, and one elsewhere", found: []DirState{has(1, r4), has(2, r4), is(3, Empty), is(7, Empty)},
			want: "/d1=1 stale; /d2=2 stale; /d3=100 create for 3; /d7=101 create; lost 3: the directory is empty; lost 4: the server was started without its directory", gen: 6},
		{name: "a missing path that no store knows is not made", found: []DirState{has(1, r3), has(2, r3), has(3, r3), is(8, Missing)},
			want: "/d1=1; /d2=2; /d3=3; ignored /d8", gen: 5, notes: []string{"directory /d8 is not used: the directory did not exist at the start"}},
		{name: "a store has moved", found: []DirState{has(1, r3), has(2, r3), {Path: "/new", State: Identified, File: File{Store: id(3), Record: r3}}},
			want: "/d1=1 stale; /d2=2 stale; /new=3 stale", gen: 6, notes: []string{"has moved from /d3 to /new"}},
		{name: "the replacement is there", found: []DirState{has(1, replaced), d2new, has(3, replaced)}, want: "/d1=1; /d2=9; /d3=3", gen: 5},
		{name: "a replaced store returns elsewhere", found: []DirState{has(1, replaced), d2new, has(3, replaced), {Path: "/old", State: Identified, File: File{Store: id(2), Record: older}}},
			want: "/d1=1; /d2=9; /d3=3; ignored /old", gen: 5, notes: []string{"directory /old is not used, because its disk " + id(2).String() + " was replaced by disk " + id(9).String() + ": keep it as it is until `catena status --wait` succeeds; after that, you can empty it"}},
		{name: "a replaced store returns at its path", found: []DirState{has(1, replaced), has(2, older), has(3, replaced)},
			want: "/d1=1; /d3=3; lost 9: the directory has another store, " + id(2).String() + "; ignored /d2", gen: 5,
			notes: []string{"keep it as it is until `catena status --wait` succeeds; start with the directory of disk " + id(9).String()}},
		{name: "a store that was replaced twice returns", found: []DirState{has(1, twice), has(2, older), has(3, twice)},
			want: "/d1=1; /d3=3; lost 10: the directory has another store, " + id(2).String() + "; ignored /d2", gen: 5,
			notes: []string{"start with the directory of disk " + id(10).String()}},
		{name: "a first start is continued", found: []DirState{has(1, forming), is(2, Empty), is(3, Empty)},
			want: "/d1=1; /d2=2 create; /d3=3 create", gen: 1, fresh: true, notes: []string{"continuing an interrupted first start"}},
		{name: "a first start that was formed on one is restarted", found: []DirState{has(1, with(forming, func(r *Record) { r.Generation, r.Formed = 2, true })), has(2, forming), has(3, forming)},
			want: "/d1=1; /d2=2 stale; /d3=3 stale", gen: 2},
		{name: "a start with two directories needs both", found: []DirState{has(1, r2), has(2, r2)}, want: "/d1=1; /d2=2", gen: 5, notes: []string{"a start needs both directories"}},
		{name: "shared devices are reported", found: []DirState{dev(has(1, r3), 7, 1), dev(has(2, r3), 8, 1), dev(has(3, r3), 7, 2)}, want: "/d1=1; /d2=2; /d3=3", gen: 5,
			notes: []string{"directories /d1, /d3 share one device"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			p, err := Decide(tt.found, opts())
			require.NoError(t, err)
			require.Equal(t, tt.want, line(p))
			require.Equal(t, tt.gen, p.Record.Generation)
			require.Equal(t, tt.fresh, p.Fresh)
			require.NoError(t, p.Record.Validate())
			for _, n := range tt.notes {
				require.Contains(t, strings.Join(p.Notes, "\n"), n)
			}
		})
	}
}

// A store that was replaced by mistake could never be used again.
func TestReplacedStoreIsUsedAgain(t *testing.T) {
	r3 := record(3)
	replaced := with(r3, func(r *Record) {
		r.Stores = append(r.Stores, Store{ID: id(9), Path: "/d2", Incarnation: 1})
		r.Stores[1].ReplacedBy = id(9)
	})
	o := opts()
	o.ReplacedStores = []string{"/old"}
	old := DirState{Path: "/old", State: Identified, File: File{Store: id(2), Record: r3}}
	found := []DirState{has(1, replaced), {Path: "/d2", State: Identified, File: File{Store: id(9), Record: replaced}}, old}
	p, err := Decide(found, o)
	require.NoError(t, err)
	require.Equal(t, "/d1=1 stale; /d2=9 stale; /old=2 stale; lost 3: the server was started without its directory", line(p))
	s, _ := p.Record.Find(id(2))
	require.False(t, s.Replaced())
	require.Equal(t, replaced.Generation+1, p.Record.Generation)

	again, err := Decide([]DirState{has(1, p.Record), {Path: "/old", State: Identified, File: File{Store: id(2), Record: p.Record}}}, o)
	require.NoError(t, err, "the flag may be given again")
	require.Equal(t, p.Record, again.Record)

	_, err = Decide([]DirState{has(1, replaced)}, o)
	require.ErrorContains(t, err, "--replaced-store /old: not one of the data directories")
}

// An empty directory that was added to relieve a full disk replaced a store that was only read-only, with
// the only copies of some objects. Now an operator has to ask for that.
func TestEmptyDirectoryReplacesAStoreAtAnotherPathOnRequest(t *testing.T) {
	r3 := record(3)
	o := opts()
	o.Replace = []string{"/d3"}
	p, err := Decide([]DirState{has(1, r3), has(2, r3), is(7, Empty), is(8, Empty)}, o)
	require.NoError(t, err)
	require.Equal(t, "/d1=1 stale; /d2=2 stale; /d7=100 create for 3; /d8=101 create; lost 3: the server was started without its directory", line(p))
	_, err = Decide([]DirState{has(1, p.Record), has(2, p.Record), is(9, Empty)}, o)
	require.NoError(t, err, "the flag may be given again")
	o.Replace = []string{"/d2", "/d3"}
	_, err = Decide([]DirState{has(1, r3), has(2, r3)}, o)
	require.ErrorContains(t, err, "--replace /d2: no store is missing there")
	require.ErrorContains(t, err, "--replace /d3: no empty directory is given")
}

// The log recommends --new-store for an additional directory without a disk. If another disk happened to be away then,
// the new store replaced the one on that.
func TestAnAdditionalDirectoryReplacesNoStoreThatMayReturn(t *testing.T) {
	r := onDisks(3)
	o := opts()
	o.NewStores = []string{"/d4"}
	p, err := Decide([]DirState{on(disk(1), has(1, r)), on(bare(2), is(2, Empty)), on(disk(3), has(3, r)), on(bare(4), is(4, Empty))}, o)
	require.NoError(t, err)
	require.Equal(t, "/d1=1 stale; /d3=3 stale; /d4=100 create; lost 2: its file system is not mounted at /d2; ignored /d2", line(p))
	p, err = Decide([]DirState{on(disk(1), has(1, r)), on(disk(3), has(3, r)), on(bare(4), is(4, Empty))}, o)
	require.NoError(t, err)
	require.Equal(t, "/d1=1 stale; /d3=3 stale; /d4=101 create; lost 2: the server was started without its directory", line(p))
}

// Subdirectories of stores, and paths from before a move, became a new, empty cluster.
func TestNewClusterNeedsNewDirectories(t *testing.T) {
	below := is(1, Empty)
	below.Enclosing = "/d0"
	_, err := Decide([]DirState{below}, opts())
	require.ErrorContains(t, err, "directory /d1 is inside /d0, which has a store")

	moved := is(1, Empty)
	moved.Host = HostRecord{Path: moved.Path, Cluster: id(1000)}
	moved.Last = hostGeneration{Generation: 7, Paths: []string{"/d7", "/d8"}}
	_, err = Decide([]DirState{moved, is(2, Missing)}, opts())
	require.ErrorContains(t, err, "directory /d1 belonged to cluster "+id(1000).String()+", whose last start used /d7, /d8 instead")
	o := opts()
	o.NewCluster = true
	p, err := Decide([]DirState{moved, is(2, Missing)}, o)
	require.NoError(t, err)
	require.True(t, p.Fresh)
	moved.Last.Paths = []string{"/d7", "/d2"}
	_, err = Decide([]DirState{moved, is(2, Missing)}, opts())
	require.NoError(t, err, "somebody has emptied them")
}

// A used disk of another cluster, in place of the first directory, made the server refuse the healthy ones.
func TestADiskOfAnotherClusterIsSetAside(t *testing.T) {
	r3 := record(3)
	foreign := has(1, with(r3, func(r *Record) { r.Cluster = id(2000) }))
	two := has(2, r3)
	_, err := Decide([]DirState{foreign, two, has(3, r3)}, opts())
	require.ErrorContains(t, err, "directory /d2 belongs to cluster", "nothing shows which is right")
	foreign.Host = HostRecord{Path: "/d1", Cluster: r3.Cluster}
	p, err := Decide([]DirState{foreign, two, has(3, r3)}, opts())
	require.NoError(t, err)
	require.Equal(t, "/d2=2; /d3=3; lost 1: it has a store of another cluster, "+id(2000).String()+": mount the right disk, or a blank one; ignored /d1", line(p))
}

// The advice for a lost store depends on the state of its directory.
func TestLostStoreHasTheStateOfItsDirectory(t *testing.T) {
	r3 := record(3)
	for _, state := range []State{Damaged, Dead, Missing} {
		p, err := Decide([]DirState{has(1, r3), is(2, state), has(3, r3)}, opts())
		require.NoError(t, err)
		require.Len(t, p.Lost, 1)
		require.Equal(t, state, p.Lost[0].State)
	}
	replaced := with(r3, func(r *Record) {
		r.Stores = append(r.Stores, Store{ID: id(9), Path: "/d2", Incarnation: 1})
		r.Stores[1].ReplacedBy = id(9)
	})
	p, err := Decide([]DirState{has(1, replaced), has(2, r3), has(3, replaced)}, opts())
	require.NoError(t, err)
	require.Equal(t, id(2), p.Lost[0].Found)
}

func dev(d DirState, device, inode uint64) DirState {
	d.Device, d.Inode = device, inode
	return d
}

func TestDecideRefuses(t *testing.T) {
	r2, r3, r4, r5 := record(2), record(3), record(4), record(5)
	foreign := with(r3, func(r *Record) { r.Cluster = id(2000) })
	otherNode := with(r3, func(r *Record) { r.Node = id(2001) })
	forming := with(r3, func(r *Record) { r.Generation, r.Formed = 1, false })
	tests := []struct {
		name  string
		found []DirState
		want  []string // each is a part of its own sentence (line)
	}{
		{"nothing given", nil, []string{"no data directory"}},
		{"given twice", []DirState{is(1, Missing), is(1, Missing)}, []string{"directory /d1 is given twice"}},
		{"the same directory by two names", []DirState{dev(has(1, r3), 1, 9), dev(is(2, InUse), 1, 9)}, []string{"/d1 and /d2 are the same directory"}},
		{"one inside another", []DirState{is(1, Missing), {Path: "/d1/x", State: Missing}}, []string{"directory /d1/x is inside /d1"}},
		{"one inside another, reversed", []DirState{{Path: "/d1/x", State: Missing}, is(1, Missing)}, []string{"directory /d1/x is inside /d1"}},
		{"foreign files", []DirState{is(1, Foreign), is(2, Empty)}, []string{"directory /d1 is not empty (it has why)"}},
		{"foreign files in a directory that is not recorded", []DirState{has(1, r3), has(2, r3), has(3, r3), is(4, Foreign)}, []string{"directory /d4 is not empty"}},
		{"a file", []DirState{is(1, NotDirectory)}, []string{"/d1 is not a directory"}},
		{"a newer release", []DirState{is(1, Newer)}, []string{"directory /d1 was why: use that release"}},
		{"in use", []DirState{has(1, r3), has(2, r3), is(3, InUse)}, []string{"directory /d3 is in use"}},
		{"not writable, and never ours", []DirState{has(1, r3), has(2, r3), is(4, NotUsable)}, []string{"directory /d4 is not writable (why)"}},
		{"files of root", []DirState{{Path: "/d1", State: NotUsable, Denied: true, Detail: "why", Advice: "chown"}}, []string{
			"directory /d1 is not writable (why): chown"}},
		{"a first start on one that is not writable", []DirState{is(1, Empty), is(2, NotUsable)}, []string{"directory /d2 is not writable (why)"}},
		{"no descriptor to look with", []DirState{has(1, r3), has(2, r3), is(3, NotOpened)}, []string{"directory /d3 cannot be opened (why): raise the limit of open files"}},
		{"two not writable", []DirState{has(1, r3), is(2, NotUsable), is(3, NotUsable)}, []string{"only 1 of the 3 recorded voters are present, but a start needs 2", "bring back at least 1 of the missing ones with their data", "/d2 (the directory cannot be written: why), store"}},
		{"every problem at once", []DirState{is(1, InUse), is(2, NotUsable), is(3, Foreign)}, []string{"/d1 is in use", "/d2 is not writable", "/d3 is not empty"}},
		{"another cluster", []DirState{has(1, r3), has(2, r3), has(3, foreign)}, []string{"directory /d3 belongs to cluster " + id(2000).String(), "mount the right disk, or start without the directory of the other cluster"}},
		{"another node", []DirState{has(1, r3), has(2, r3), has(3, otherNode)}, []string{"directory /d3 belongs to node " + id(2001).String()}},
		{"a copy", []DirState{has(1, r3), has(2, r3), {Path: "/copy", State: Identified, File: File{Store: id(2), Record: r3}}}, []string{"directories /d2 and /copy both have store"}},
		{"a store that is not recorded", []DirState{has(1, r3), has(2, r3), has(3, r3), has(4, with(r4, func(r *Record) { r.Generation = 4 }))}, []string{"directory /d4 has store " + id(4).String()}},
		{"a dead one and nothing known", []DirState{is(1, Dead), is(2, Empty)}, []string{"/d1 may have a store (the device fails: why)"}},
		{"a damaged one and nothing known", []DirState{is(1, Empty), is(2, Damaged)}, []string{"/d2 may have a store"}},
		{"most voters missing", []DirState{has(1, r3), is(2, Missing), is(3, Dead)}, []string{"only 1 of the 3 recorded voters", "/d2 (the directory did not exist at the start), store"}},
		{"one of two voters missing", []DirState{has(1, r2), is(2, Missing)}, []string{"only 1 of the 2 recorded voters"}},
		{"empty directories count for nothing", []DirState{has(1, r3), is(2, Empty), is(3, Empty)}, []string{"only 1 of the 3 recorded voters"}},
		{"stores without a voter do not count", []DirState{is(1, Missing), is(2, Missing), has(3, r5), has(4, r5), has(5, r5)}, []string{"only 1 of the 3 recorded voters"}},
		{"a first start continued with another directory", []DirState{has(1, forming), is(2, Empty), is(7, Empty)}, []string{"directory /d7 was not part of it"}},
		{"a first start continued with one fewer", []DirState{has(1, forming), has(2, forming)}, []string{"directory /d3 is not given"}},
		{"a first start continued with a dead one", []DirState{has(1, forming), is(2, Dead), is(3, Empty)}, []string{"directory /d2 cannot be used (the device fails: why)"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			_, err := Decide(tt.found, opts())
			require.Error(t, err)
			for _, w := range tt.want {
				require.Contains(t, err.Error(), w)
			}
			if len(tt.want) > 0 && tt.name == "every problem at once" {
				require.Len(t, strings.Split(err.Error(), "\n"), len(tt.want))
			}
		})
	}
}

func TestReplacedVoterCountsAsMissingUntilRaftHasMovedIt(t *testing.T) {
	r := with(record(3), func(r *Record) {
		r.Stores = append(r.Stores, Store{ID: id(9), Path: "/d2", Incarnation: 1})
		r.Stores[1].ReplacedBy = id(9)
	})
	d2 := DirState{Path: "/d2", State: Identified, File: File{Store: id(9), Record: r}}
	_, err := Decide([]DirState{has(1, r), d2, is(3, Missing)}, opts())
	require.ErrorContains(t, err, "only 1 of the 3 recorded voters")
	require.ErrorContains(t, err, "it was replaced: to use it again, mount its old disk, which was at /d2, at a path of its own, and start once with --replaced-store DIR")
	old := has(2, r)
	old.Path = "/old"
	_, err = Decide([]DirState{has(1, r), d2, is(3, Missing), old}, opts())
	require.ErrorContains(t, err, "to use it again, start once with --replaced-store /old")

	moved := with(r, func(r *Record) { r.Stores[1].Voter, r.Stores[3].Voter = false, true })
	d2.File.Record = moved
	_, err = Decide([]DirState{has(1, moved), d2, is(3, Missing)}, opts())
	require.NoError(t, err)
}

func TestDifferentRecordsOfOneGeneration(t *testing.T) {
	a := record(3)
	b := with(a, func(r *Record) { r.Stores[2].Incarnation = 7 })
	p, err := Decide([]DirState{has(1, a), has(2, b), has(3, b)}, opts())
	require.NoError(t, err)
	require.Equal(t, uint64(7), p.Record.Stores[2].Incarnation, "the one on more directories")
	require.Equal(t, uint64(6), p.Record.Generation)
	require.Equal(t, "/d1=1 stale; /d2=2 stale; /d3=3 stale", line(p))
	require.Contains(t, strings.Join(p.Notes, "\n"), "different lists of stores, both of generation 5")

	p1, err := Decide([]DirState{has(1, a), has(2, b)}, opts())
	require.NoError(t, err)
	p2, err := Decide([]DirState{has(2, b), has(1, a)}, opts())
	require.NoError(t, err)
	require.Equal(t, p1.Record, p2.Record, "the order of the directories does not matter")
}

// TestDecideExhaustively tries all states of up to five recorded DIRs and up to two empty ones
// elsewhere, and checks the result against an independent implementation of the rules.
func TestDecideExhaustively(t *testing.T) {
	longtest.SkipRace(t)
	longtest.Skip(t)
	states := []State{Identified, Missing, Empty, Dead, Damaged, NotUsable, 0} // 0: not given
	runs := 0
	for n := 1; n <= 5; n++ {
		total := 1
		for range n {
			total *= len(states)
		}
		for code := range total {
			for extra := range 3 {
				runs++
				checkCombination(t, n, code, extra, states)
			}
		}
	}
	t.Logf("%d combinations", runs)
}

func checkCombination(t *testing.T, n, code, extra int, states []State) {
	r := record(n)
	var found []DirState
	present, voters, lost, emptyAtPath := 0, 0, 0, 0
	desc := fmt.Sprintf("n=%d extra=%d:", n, extra)
	for i := 1; i <= n; i++ {
		s := states[code%len(states)]
		code /= len(states)
		desc += fmt.Sprintf(" %d", s)
		if s == Identified {
			found = append(found, has(i, r))
			present++
			if i <= MaxVoters {
				voters++
			}
			continue
		}
		lost++
		if s == Empty {
			emptyAtPath++
		}
		if s != 0 {
			found = append(found, is(i, s))
		}
	}
	for i := range extra {
		found = append(found, is(n+1+i, Empty))
	}
	if present == 0 {
		return // a new node, or an error; see the tables above
	}
	p, err := Decide(found, opts())
	if 2*voters <= min(n, MaxVoters) {
		require.Error(t, err, desc)
		return
	}
	require.NoError(t, err, desc)
	checkPlan(t, desc, found, r, p)
	require.Len(t, p.Lost, lost, desc)
	require.Len(t, p.Use, present+emptyAtPath+extra, desc)
	replaced := 0
	for _, s := range p.Record.Stores {
		if s.Replaced() {
			replaced++
		}
	}
	require.Equal(t, emptyAtPath, replaced, desc)
}

// checkPlan checks the invariants of all plans for formed nodes.
func checkPlan(t *testing.T, desc string, found []DirState, old Record, p Plan) {
	t.Helper()
	require.NoError(t, p.Record.Validate(), desc)
	require.False(t, p.Fresh, desc)
	require.Equal(t, old.Voters(), p.Record.Voters(), "%s: a start moves no voter", desc)
	seen := map[chain.StoreID]bool{}
	creates := 0
	for _, u := range p.Use {
		require.False(t, seen[u.Store], desc)
		seen[u.Store] = true
		d := found[indexOf(found, u.Path)]
		require.Equal(t, d.State == Empty, u.Create, desc)
		if u.Create {
			creates++
			_, known := old.Find(u.Store)
			require.False(t, known, "%s: a new store has a new id", desc)
		} else {
			require.Equal(t, d.File.Store, u.Store, desc)
		}
	}
	for _, d := range found {
		used := false
		for _, u := range p.Use {
			used = used || u.Path == d.Path
		}
		require.Equal(t, d.State == Identified || d.State == Empty, used, desc)
	}
	if creates > 0 {
		require.Equal(t, old.Generation+1, p.Record.Generation, desc)
	} else {
		require.Equal(t, old, p.Record, desc)
	}
}
