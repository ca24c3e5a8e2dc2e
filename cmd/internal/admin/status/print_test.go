package status

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
	"catena/master"
	"catena/master/state"
)

// The reason of a forced start comes from any gateway, and stays in the masters' log.
func TestStatusHasNoControlCharacters(t *testing.T) {
	text := verboseText(t, adminapi.Status{Forced: []adminapi.Forced{{Reason: fixture.Hostile}}})
	require.Contains(t, text, ": ?]52;c;cm0=??2J?\n")
}

// The masters' log marks any absent store as failed. Status does so only after an I/O error.
func TestOnlyAnIOErrorIsAFailure(t *testing.T) {
	for want, s := range map[string]master.StoreStatus{
		"absent": {Away: &master.Away{}},
		"failed": {Away: &master.Away{Broken: true}},
	} {
		s.State = chain.StoreFailed
		require.Equal(t, want, storeState(&s))
	}
	s := master.StoreStatus{}
	s.State, s.Broken = chain.StoreFailed, true
	require.Equal(t, "failed", storeState(&s), "the log remembers the failure before the store reports anything")
	s = master.StoreStatus{Away: &master.Away{Broken: true}}
	s.State = chain.StoreLive
	require.Equal(t, "failed", storeState(&s), "without a leader, the log is not updated")
}

// Regression: ten lines about harmless waits hid the chains that were down.
func TestChainsThatAreDownAreListedFirst(t *testing.T) {
	var b strings.Builder
	printTrouble(&b, []adminapi.Chain{{ID: 1, Next: "waits"}, {ID: 2, Next: "waits"}, {ID: 3, Next: "is down", Down: true}}, false)
	require.Regexp(t, "is down\n.*waits\n$", b.String())
}

func TestForcedStartsShareALine(t *testing.T) {
	for all, lines := range map[bool]int{false: 1, true: 45} {
		var b strings.Builder
		require.NoError(t, Print(&b, adminapi.Status{Forced: make([]adminapi.Forced, 45)}, all))
		require.Equal(t, lines, strings.Count(b.String(), "forced:"))
	}
}

func TestNextPassIsNotInThePast(t *testing.T) {
	require.Contains(t, scheduleText([]adminapi.Store{{Scrub: &adminapi.Scrub{Next: time.Now().Add(-time.Hour)}}}, "store"), "about to begin")
}

func TestAFailedStoreIsNoSpareMaster(t *testing.T) {
	st := master.Status{Leader: chain.StoreID{1}, Stores: make([]master.StoreStatus, 3)}
	for i, role := range []string{"leader", "spare", "spare"} {
		id := chain.StoreID{byte(i + 1)}
		st.Stores[i].ID, st.Stores[i].State = id, chain.StoreLive
		st.Voters = append(st.Voters, master.VoterStatus{Store: id, Role: role})
	}
	require.Len(t, mastersOf(&st, &ClusterView{}), 3)
	st.Stores[2].Broken = true
	require.Len(t, mastersOf(&st, &ClusterView{}), 2)
}

func TestTheFullReportHasTheFacts(t *testing.T) {
	copying := func(c adminapi.Copies) func(*world) {
		return func(w *world) { w.then(func(st *adminapi.Status) { st.Copies, st.CopySeconds = &c, 700 }) }
	}
	checkExamples(t, func() *world { return newServer(4) }, []example{
		{"disks", all(), `verbose: /d3 +04000000 +working +50% +5.0GiB +5.0GiB +10.0GiB +8:3 +2\n`, "4.0GiB"},
		{"missing copies", func(w *world) { w.shorten(0, 1).Next = "it waits" }, `verbose: below factor 1.*1 tablet .* fewer than 3 copies\n  chain 1: it waits`, ""},
		{"repair", copying(adminapi.Copies{Repairs: 9, Moves: 2, BytesLeft: 14 * gib, Rate: 20 << 20, Yields: true}),
			"verbose: 14.0GiB left.*9 repairs and 2 moves: about 12 minutes at 20.0MiB/s, sharing the disks", ""},
		{"no estimate", all(copying(adminapi.Copies{Repairs: 1, BytesLeft: 1}), func(w *world) {
			w.then(func(st *adminapi.Status) { st.DamagedObjects = make([]adminapi.DamagedObject, 1) })
		}), "verbose: no estimate while objects are damaged", "12 minutes"},
		{"no leader yet", func(w *world) { leaderless(w); w.st.Chains = 0 }, "verbose: ^The cluster has no leader.*No file can be read.*NO LEADER.*chains: unknown", "unwritable"},
		{"notes of the plan", func(w *world) { w.st.Plan, w.st.Notes = state.Describe(nil), []string{"a note"} }, "verbose: plan: 0 changes\n  a note", ""},
		{"no start", func(w *world) { w.stopVoter(1); w.stopVoter(2) }, "cannot start again.*catena recover DIR", ""},
		{"two voters", func(w *world) { w.st.VotersWanted, w.st.VotersReady = 2, 2 }, "stops if either of its two disks fails", ""},
		{"most voters on one disk", func(w *world) { w.space(1).Device = "8:0" }, "Disks /d0 and /d1 are on one physical disk.*unable to start", ""},
		{"one voter on that disk", func(w *world) { w.space(3).Device = "8:0" }, "one physical disk", "unable to start"},
		{"a code on one disk", func(w *world) {
			w.code(2, 2)
			w.st.Coding.Crowded, w.space(1).Device = []state.CrowdedDomain{{Level: "disk"}}, "8:0"
		}, "one physical disk.*can make files unreadable", "spread widely"},
		{"too few voters for a code", func(w *world) { w.code(4, 2); w.st.Coding.Voters = 5 }, "own records survive fewer lost disks", "unreadable"},
		{"nearly full", func(w *world) { w.space(3).NearlyFull = true }, "^Disk /d3 is nearly full", ""},
	})
}
