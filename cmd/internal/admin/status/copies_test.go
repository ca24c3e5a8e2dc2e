package status

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
)

func TestSummarySaysWhatIsDegradedAndWhenThatEnds(t *testing.T) {
	now := time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)
	lost := chain.StoreID{0xab}
	degraded := func(change func(*adminapi.Status)) adminapi.Status {
		st := adminapi.Status{
			Chains: 45, Factor: 3, Below: 9, ChunksBelow: 120, BytesBelow: 900 << 20, TabletsBelow: 1, TabletBytesBelow: 5000,
			Stores:  []adminapi.Store{{ID: lost.String(), Path: "/d1", State: "failed"}, {ID: chain.StoreID{1}.String(), State: "absent"}},
			Trouble: []adminapi.Chain{{Serving: []adminapi.Replica{{Store: chain.StoreID{2}}, {Store: chain.StoreID{3}}}, Former: []adminapi.Replica{{Store: lost}}}},
		}
		for _, r := range st.Trouble[0].Serving {
			st.Stores = append(st.Stores, adminapi.Store{ID: r.Store.String(), State: "live", Alive: true})
		}
		change(&st)
		return st
	}
	const head = "data: DEGRADED: fewer than 3 copies of 120 chunks (900.0MiB) and 1 tablet (about 4.9KiB of names and small objects)\n"
	for want, st := range map[string]adminapi.Status{
		"data: all objects have 3 copies\n": {Chains: 45, Factor: 3},
		head + "  AT RISK: 1 chain has at most one working copy; stop no other host or disk\n  store ab000000 (/d1) has failed\n" +
			"  store 02000000 () does not respond\n" +
			"copies: none can start now; the list of chains below says what they wait for\n": degraded(func(st *adminapi.Status) { st.Stores[2].Alive = false }),

		"data: all objects have 3 copies\ncopies: 1 move, 800.0MiB left: about 10 seconds, a guess until the first copies are measured\n": {
			Chains: 45, Factor: 3, CopySeconds: 10, Copies: &adminapi.Copies{Moves: 1, BytesLeft: 800 << 20, Rate: 80 << 20, Basis: "assumed"},
		},
		"data: all objects have 3 copies\ncopies: 1 move, 800.0MiB left: about 10 seconds at 80.0MiB/s, a first guess while the rate is measured\n": {
			Chains: 45, Factor: 3, CopySeconds: 10, Copies: &adminapi.Copies{Moves: 1, BytesLeft: 800 << 20, Rate: 80 << 20, Basis: "measuring"},
		},
		"data: all objects have 3 copies\ncopies: 2 moves are stopped; `catena plan resume` continues\n": {
			Chains: 45, Factor: 3, Copies: &adminapi.Copies{Stopped: 2},
		},
		"data: DEGRADED: fewer than 3 copies of 1 tablet (names and small objects)\n" +
			"  chains lack a member although their stores work: a store has returned, a replica was evicted, or the factor was raised\n" +
			"copies: 1 repair, with nothing to copy as far as is known; the list of chains below says what they do\n": {
			Chains: 45, Factor: 3, TabletsBelow: 1, CopySeconds: 1, Copies: &adminapi.Copies{Repairs: 1, Basis: "measured"},
		},
		"data: some objects may have fewer than 3 copies\n" +
			"  the chunks of 2 chains cannot be counted now: replicas do not respond, are being compared, or are damaged\n": {
			Chains: 45, Factor: 3, Uncounted: 2,
		},
		head + "  store ab000000 (/d1) has failed\n" +
			"copies: 9 repairs and 2 moves, 14.0GiB left: about 12 minutes at 20.0MiB/s, sharing the disks with clients\n" +
			"  the repairs come first, and take about 45 seconds\n": degraded(func(st *adminapi.Status) {
			st.CopySeconds = 700
			st.Copies = &adminapi.Copies{Repairs: 9, Moves: 2, BytesLeft: 14 << 30, Rate: 20 << 20, Basis: "measured", Yields: true, RepairSeconds: 45}
		}),
		head + "  store ab000000 (/d1) is absent: its copies are created elsewhere unless it returns within 9 minutes\n" +
			"copies: none can start now; the list of chains below says what they wait for\n": degraded(func(st *adminapi.Status) {
			st.Stores[0].State, st.Stores[0].WaitedUntil = "absent", now.Add(9*time.Minute)
			other := adminapi.Store{State: "live", Alive: true}
			st.Stores = append(st.Stores, other, other, other)
		}),
		// Too few stores are left for new copies.
		head + "  store ab000000 (/d1) is absent\n" +
			"copies: none can start now; the list of chains below says what they wait for\n": degraded(func(st *adminapi.Status) {
			st.Stores[0].State, st.Stores[0].WaitedUntil = "absent", now.Add(9*time.Minute)
		}),
	} {
		var b strings.Builder
		printSummary(&b, st, now)
		require.Equal(t, want, b.String())
	}
}

// After a disk was emptied under a store, status showed DEGRADED without a cause.
func TestDegradedAlwaysHasACause(t *testing.T) {
	on := func(n byte) adminapi.Replica { return adminapi.Replica{Store: chain.StoreID{n}} }
	summary := func(state string) string {
		st := adminapi.Status{
			Chains: 45, Factor: 3, Below: 1, TabletsBelow: 1,
			Trouble: []adminapi.Chain{{Serving: []adminapi.Replica{on(1), on(2)}, Former: []adminapi.Replica{on(3), on(4)}}},
			Stores: []adminapi.Store{
				{ID: fixture.FullID("03"), Path: "/d3", State: state}, {ID: fixture.FullID("04"), Path: "/d4", State: "replaced"},
				{ID: fixture.FullID("05"), Path: "/d3", State: "live", Alive: true, Replaces: fixture.FullID("03")},
			},
		}
		var b strings.Builder
		printSummary(&b, st, time.Time{})
		return b.String()
	}
	require.Contains(t, summary("replaced"), "  store 03000000 (/d3) was replaced by store 05000000, which started empty\n")
	require.NotContains(t, summary("replaced"), "/d4", "its place was filled long ago")
	require.Contains(t, summary("live"), "  store 03000000 (/d3) does not respond\n")
}

// Regression: while no write succeeded, the summary said only that all objects had their copies.
func TestSummaryNamesDisksThatHang(t *testing.T) {
	st := fixture.StatusWithoutProblems()
	st.Factor, st.Nodes, st.Stores[0].HangingSince = 3, nil, time.Now()
	var b strings.Builder
	printSummary(&b, st, time.Now())
	require.Equal(t, "data: all objects have 3 copies\n"+
		"disks: NOT RESPONDING: writes to the chains of 1 store can wait; see the advice about stores below\n", b.String())
}

// Regression: while chains accepted no writes, the summary began with DEGRADED.
func TestAnOutageIsNotCalledDegraded(t *testing.T) {
	require.Regexp(t, "^OUTAGE: ", belowText(adminapi.Status{Chains: 45, Factor: 3, TabletsBelow: 13, Unwritable: 45}))
	require.Regexp(t, "^PARTIAL OUTAGE: ", belowText(adminapi.Status{Chains: 45, Factor: 3, TabletsBelow: 13, Unwritable: 44}))
	require.Regexp(t, "^PARTIAL OUTAGE: ", belowText(adminapi.Status{Chains: 45, Factor: 3, TabletsBelow: 13, Unwritable: 1}))
	require.Regexp(t, "^DEGRADED: ", belowText(adminapi.Status{Chains: 45, Factor: 3, TabletsBelow: 13}))
}

// Regression: the summary named only tablets while data chains had no working copy.
func TestSummaryMentionsChunksThatCannotBeCounted(t *testing.T) {
	st := adminapi.Status{Chains: 45, Factor: 3, TabletsBelow: 1, Uncounted: 1, Trouble: []adminapi.Chain{{Kind: "data", Down: true}}}
	require.Contains(t, belowText(st), "of an unknown number of chunks and 1 tablet")
}

// Regression: after a drain had put two copies on one host, only a line near the end of the status said so.
func TestCopiesOnOneHostAreNotCalledSafe(t *testing.T) {
	st := adminapi.Status{Chains: 45, Factor: 3, SharingHost: 45}
	var b strings.Builder
	printSummary(&b, st, time.Time{})
	require.Contains(t, b.String(), "all objects have 3 copies\n  but 45 chains have two copies on one host")
	require.NotContains(t, SwitchOffAdvice(st, adminapi.Node{}), "safe")

	drained := adminapi.Node{ID: "cccc0000", Host: "h3", Alive: true}
	st = adminapi.Status{Chains: 45, Factor: 3, Nodes: []adminapi.Node{{Host: "h1"}, {Host: "h2"}, drained}, Stores: []adminapi.Store{
		{Host: "h1"}, {Host: "h2"}, {Host: "h3", Node: drained.ID, State: "live", Alive: true, Intent: "drain"},
	}}
	require.Contains(t, SwitchOffAdvice(st, drained), "the 3 copies are on only 2 hosts")
	b.Reset()
	st.Stores[2].Replicas = 45
	printSummary(&b, st, time.Time{})
	require.NotContains(t, b.String(), "are on only 2 hosts", "the drain has not moved the copies yet")
	require.Contains(t, b.String(), "a drain moves the 3 copies to only 2 hosts")
	st.ChunksBelow = 1
	require.Contains(t, SwitchOffAdvice(st, drained), "keep it running")
}

// Regression: ten lines about harmless waits hid the chains that were down.
func TestChainsThatAreDownAreListedFirst(t *testing.T) {
	var b strings.Builder
	printTrouble(&b, []adminapi.Chain{{ID: 1, Next: "waits"}, {ID: 2, Next: "waits"}, {ID: 3, Next: "is down", Down: true}}, false)
	require.Regexp(t, "is down\n.*waits\n$", b.String())
}
