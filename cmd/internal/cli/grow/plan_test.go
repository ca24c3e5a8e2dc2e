package grow

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
)

func TestAddDoesNotPromiseToRefillTheOnlyCopies(t *testing.T) {
	added := adminapi.AddStoreResponse{Replaced: chain.StoreID{1}}
	before := adminapi.Status{Stores: []adminapi.Store{{ID: added.Replaced.String()}}}
	require.Contains(t, status.AddedText(before, added), "filled from the others")
	before.Stores[0].OnlyCopy = 12
	require.NotContains(t, status.AddedText(before, added), "filled from the others")
}

func TestReplaceWaitsUntilTheOldStoreIsRemoved(t *testing.T) {
	id := func(prefix string) chain.StoreID {
		id, err := chain.ParseID128(fixture.FullID(prefix))
		require.NoError(t, err)
		return id
	}
	before, st := fixture.TwoHosts(), fixture.TwoHosts()
	reached := additionFinished(before, adminapi.AddStoreResponse{Store: id("eeee"), Removing: id("aaaa2")}, true)
	requirePending := func(want string) {
		t.Helper()
		out, err := reached(st)
		require.NoError(t, err)
		require.Equal(t, want, out.Pending)
	}
	requirePending("the new disk is not in use yet")
	st.Stores = append(st.Stores, st.Stores[0])
	st.Stores[4].ID, st.Stores[2].Intent = fixture.FullID("eeee"), adminapi.ActionRemove
	requirePending("disk h1:/d2 still has data to move (10.0GiB)")
	st.Stores[2] = adminapi.Store{ID: st.Stores[2].ID, State: "replaced", Removed: true}
	out, err := reached(st)
	require.NoError(t, err)
	require.Equal(t, cli.Outcome{Result: "disk h1:/d2 is removed: it is safe to unplug its disk\n"}, out)

	_, err = additionFinished(before, adminapi.AddStoreResponse{Store: id("eeee")}, true)(st)
	require.ErrorContains(t, err, "the old disk stays in use")
}

func TestARemovedNodeLeavesItsServiceToItsSuccessor(t *testing.T) {
	st := fixture.TwoHosts()
	old := st.Nodes[1]
	require.Contains(t, removedNodeText(st, old), "disable its service")
	old.ID = fixture.FullID("3333")
	require.NotContains(t, removedNodeText(st, old), "disable its service")
}

// Regression: `store add --dir` with a directory of one host added the store to another.
func TestStoreAddDoesNotGuessTheNode(t *testing.T) {
	st := fixture.TwoHosts()
	require.NoError(t, checkKeyDir(st, ""))
	require.NoError(t, checkKeyDir(st, "/d1"), "both hosts have this path")
	st.Stores[1].Path = "/e1"
	require.ErrorContains(t, checkKeyDir(st, "/e1"), "belongs to node 22220000 on h2")
	st.Nodes[1].Roles = []string{"master"}
	_, err := resolveStoreNode(st, "h2")
	require.ErrorContains(t, err, "cannot have stores")
}

// Regression: with too few hosts, `plan wait` reported complete chains, although one host could stop them.
func TestAFinishedPlanWarnsOfTooFewHosts(t *testing.T) {
	st := fixture.TwoHosts()
	out, err := planFinished(st)
	require.NoError(t, err)
	require.NotContains(t, out.Result, "but")
	st.Factor = 3
	out, err = planFinished(st)
	require.NoError(t, err)
	require.Contains(t, out.Result, "warning: the 3 copies are on only 2 hosts")
}

// Regression: the removal of a lost host with the only copies began with "nothing to move".
func TestPlanBeginsWithTheOnlyCopiesOfALostStore(t *testing.T) {
	st := adminapi.Status{Stores: []adminapi.Store{{ID: "aaaa0000", State: "absent", OnlyCopy: 12}}}
	v := planView{status: st, change: subject{stores: st.Stores}.change(st, adminapi.ActionCancel)}
	require.NotContains(t, v.forecast().Summary(), "BLOCKED")
	v.change = subject{stores: st.Stores}.change(st, adminapi.ActionRemove)
	require.Contains(t, v.forecast().Summary(), "BLOCKED: disk aaaa0000 is down, and may have the only copy of some files")
	st.Stores[0].Stale = true
	v.change = subject{stores: st.Stores}.change(st, adminapi.ActionRemove)
	require.NotContains(t, v.forecast().Summary(), "bring it back", "a stale copy restarts no chain")
	require.Contains(t, v.forecast().Summary(), "BLOCKED: disk aaaa0000 is kept while some files cannot be read")
}

func TestAFinishedDrainNamesTheRemoval(t *testing.T) {
	out, _ := planFinished(adminapi.Status{Leader: "01", Chains: 45, Stores: []adminapi.Store{{ID: fixture.FullID("04"), State: "live", Intent: adminapi.ActionDrain, Drained: true}}})
	require.Contains(t, out.Result, "catena store remove 04000000")
}

func TestAPlanHasNoEstimateWhileObjectsAreDamaged(t *testing.T) {
	st := adminapi.Status{DamagedObjects: make([]adminapi.DamagedObject, 1)}
	plan := planView{status: st, plan: adminapi.Plan{Moves: make([]adminapi.Move, 1), Seconds: 1, Basis: "measured"}}
	require.NotContains(t, plan.forecast().Summary(), "a second")
}

func TestCancelReportsThatNothingWasDrained(t *testing.T) {
	st := adminapi.Status{Stores: []adminapi.Store{{ID: "aaaaaaaa", Intent: adminapi.ActionDrain}, {ID: "bbbbbbbb"}}}
	require.Contains(t, subject{stores: st.Stores[:1]}.change(st, adminapi.ActionCancel).title, "using disk aaaaaaaa")
	require.Contains(t, subject{stores: st.Stores[1:]}.change(st, adminapi.ActionCancel).title, "cancelling nothing")
}

// Regression: `plan wait` did not warn if no host had joined.
func TestAFinishedPlanWarnsIfNoHostHasJoined(t *testing.T) {
	out, err := planFinished(fixture.OnHosts("a", "a", "a"))
	require.NoError(t, err)
	require.Contains(t, out.Result, "warning: the 3 copies are on only 1 host")
}

// Regression: the wait ended after the first of 15 splits.
func TestPlanWaitWaitsForSplits(t *testing.T) {
	for _, tt := range []struct {
		tablet adminapi.Tablet
		waits  bool
	}{
		{adminapi.Tablet{Large: true, Pending: true}, true},
		{adminapi.Tablet{Splitting: true, Pending: true}, true},
		{adminapi.Tablet{Large: true}, false},
		{adminapi.Tablet{Hot: true, Pending: true}, false},
	} {
		out, err := planFinished(adminapi.Status{Notable: []adminapi.Tablet{tt.tablet}})
		require.NoError(t, err)
		require.Equal(t, tt.waits, out.Pending != "", "%+v", tt.tablet)
	}
}
