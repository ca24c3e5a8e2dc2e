package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
)

// The advice used to be to unplug a disk that had other stores.
func TestSharedHardwareMustStay(t *testing.T) {
	st := fixture.TwoHosts()
	for i, device := range []string{"8:1", "8:1", "8:2"} {
		st.Stores[i].Space = &adminapi.Space{Device: device, Disk: "8:0"}
	}
	require.Contains(t, UnplugAdvice(st, st.Stores[2]), "keep its disk, which also has /d1")
	require.Contains(t, UnplugAdvice(st, st.Stores[1]), "safe to unplug", "the numbers of another host mean nothing")
	require.Contains(t, SwitchOffAdvice(st, st.Nodes[1]), "safe to switch off its host; it still serves S3")
	st.Nodes[0].Host = "h2"
	require.Contains(t, SwitchOffAdvice(st, st.Nodes[1]), "keep its host, which also runs node 11110000")
}

// Regression: the advice was to unplug a disk that another host on the same machine used.
func TestDiskSharedByTwoHostsMustStay(t *testing.T) {
	st := fixture.TwoHosts()
	st.Stores = st.Stores[:2]
	require.NotEqual(t, st.Stores[0].Host, st.Stores[1].Host)
	for i := range st.Stores {
		st.Stores[i].Space = &adminapi.Space{Machine: "m", Device: "8:1", Disk: "8:0"}
	}
	require.Contains(t, UnplugAdvice(st, st.Stores[1]), "keep its disk")
	st.Stores[0].Space.Machine = "other"
	require.Contains(t, UnplugAdvice(st, st.Stores[1]), "safe to unplug")
}

func TestStoreIsNeededUntilNothingDependsOnIt(t *testing.T) {
	for want, change := range map[string]func(*adminapi.Status, *adminapi.Store){
		"":                                      func(*adminapi.Status, *adminapi.Store) {},
		"waits for a leader of the masters":     func(st *adminapi.Status, _ *adminapi.Store) { st.Leader = "" },
		"still has data to move (30.0GiB)":      func(_ *adminapi.Status, s *adminapi.Store) { s.Replicas = 1 },
		"still has the only copy of some files": func(_ *adminapi.Status, s *adminapi.Store) { s.OnlyCopy = 2 },
		"still has a voter":                     func(st *adminapi.Status, s *adminapi.Store) { st.Masters[0].Store = s.ID },
		"still has to delete the files that have moved": func(_ *adminapi.Status, s *adminapi.Store) { s.Leftover = 1 },
		"waits until all voters are ready":              func(st *adminapi.Status, _ *adminapi.Store) { st.VotersWanted = 3 },

		"is kept while some files lack a copy or a shard": func(st *adminapi.Status, s *adminapi.Store) { s.State, s.Leftover, st.Below = "absent", 4, 4 },
	} {
		st := fixture.TwoHosts()
		st.Stores[1].Replicas = 0
		change(&st, &st.Stores[1])
		require.Equal(t, want, StoreNeededFor(st, st.Stores[1]))
		require.Equal(t, want, NodeNeededFor(st, st.Nodes[1]))
	}
}

func TestStatusHasTheDeletionOfARemovedStore(t *testing.T) {
	w := newCluster(3)
	known, views := w.st, w.views
	old := &known.Stores[2]
	old.State, old.Removed = chain.StoreReplaced, true
	views.Nodes[old.Node].Stores[old.ID] = StoreView{AwaitsDeletion: true, DeleteError: "read-only file system"}
	s := StoresOf(known, views, nil)[2]
	require.True(t, s.Deleting)
	require.Equal(t, "read-only file system", s.DeleteError)
	delete(views.Nodes, old.Node)
	require.True(t, StoresOf(known, views, nil)[2].DeleteUnconfirmed)
}

// Regression: a new disk was mounted in the place of a drained one. The advice to unplug and erase the old one named only that path.
func TestAdviceAboutAnOldDiskProtectsTheOneInItsPlace(t *testing.T) {
	old := adminapi.Store{ID: "aaaa1000ffff", Path: "/d1", State: "replaced", Intent: adminapi.ActionDrain, Drained: true}
	st := adminapi.Status{Stores: []adminapi.Store{old, {ID: "bbbb2000ffff", Path: "/d1", State: "live", Alive: true, Space: &adminapi.Space{Machine: "boot"}}}}
	text := DrainedText(st, old)
	require.Contains(t, text, "keep the one that is at /d1 now, which has store bbbb2000")
	require.NotContains(t, text, "unplug")
}

// Regression: a deleted directory shared its disk with two voters. Its removal advised to unplug and erase that disk.
func TestAnUnknownDiskIsNotCalledSafeToUnplug(t *testing.T) {
	down := adminapi.Store{ID: "aaaa1000ffff", Path: "/a/3", State: "failed"}
	st := adminapi.Status{Stores: []adminapi.Store{down, {ID: "bbbb2000ffff", Path: "/a/1", State: "live", Alive: true, Space: &adminapi.Space{Device: "7:1"}}}}
	require.Contains(t, UnplugAdvice(st, down), "cannot tell which disk it is on")
	require.Contains(t, UnplugAdvice(st, st.Stores[1]), "cannot tell whether its disk also has /a/3", "the one that is down may have the only copies")
}

func TestAHostWithNeededCopiesIsNotCalledSafeToSwitchOff(t *testing.T) {
	require.NotContains(t, SwitchOffAdvice(adminapi.Status{Chains: 45, Factor: 3, SharingHost: 45}, adminapi.Node{}), "safe")
	st := fixture.OnHosts("h1", "h2", "h3")
	st.Stores[2].Intent, st.Stores[2].Replicas = adminapi.ActionDrain, 0
	require.Contains(t, SwitchOffAdvice(st, st.Nodes[2]), "the 3 copies are on only 2 hosts")
	st.ChunksBelow = 1
	require.Contains(t, SwitchOffAdvice(st, st.Nodes[2]), "keep it running")
}
