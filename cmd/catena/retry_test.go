package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/admin"
)

func statusWithoutProblems() admin.Status {
	return admin.Status{
		Leader: "a", MapVersion: 7, Chains: 2, VotersWanted: 3, VotersReady: 3,
		Nodes:  []admin.Node{{ID: "n1", Host: "h1", Alive: true}},
		Stores: []admin.Store{{ID: "s1", Path: "/d1", State: "live", Alive: true}, {ID: "s2", State: "replaced"}},
	}
}

func TestHealthNamesWhatIsMissing(t *testing.T) {
	require.NoError(t, checkHealth(statusWithoutProblems()))
	for want, spoil := range map[string]func(*admin.Status){
		"no leader":                 func(st *admin.Status) { st.Leader = "" },
		"host h1 does not respond":  func(st *admin.Status) { st.Nodes[0].Alive = false },
		"store s1 in /d1 is absent": func(st *admin.Status) { st.Stores[0].State = "absent" },
		"/d1 is silent":             func(st *admin.Status) { st.Stores[0].Alive = false },
		"/d1 is not responding":     func(st *admin.Status) { st.Stores[0].HangingSince = time.Now() },
		"/d1 is inaccessible":       func(st *admin.Status) { st.Stores[0].Inaccessible = true },
		"2 voters are ready":        func(st *admin.Status) { st.VotersReady = 2 },
		"no intact copy":            func(st *admin.Status) { st.DamagedObjects = []admin.DamagedObject{{Key: "k"}} },
		"has damaged chunks":        func(st *admin.Status) { st.Stores[0].Space = &admin.Space{Damaged: 1} },
		"no chains":                 func(st *admin.Status) { st.Chains = 0 },
		"below their factor":        func(st *admin.Status) { st.Below = 1 },
		"two copies on one host":    func(st *admin.Status) { st.SharingHost = 1 },
	} {
		st := statusWithoutProblems()
		spoil(&st)
		require.ErrorContains(t, checkHealth(st), want)
	}
}

func TestStatusGivesUpWaiting(t *testing.T) {
	code, out, errOut := command(t, operatorEnv(listen(t, newFakeCluster(), operatorKeys(), "")), "status", "--wait", "1ns")
	require.Equal(t, exitFailed, code)
	require.Empty(t, out)
	require.Contains(t, errOut, "gave up after 1ns: store 02ab0000 in /d2 is failed")
}

func TestWaitCanIgnoreDamagedObjects(t *testing.T) {
	st := statusWithoutProblems()
	st.DamagedObjects, st.Stores[0].Space = []admin.DamagedObject{{Key: "k"}}, &admin.Space{Damaged: 1}
	require.ErrorContains(t, checkAwaited(st, false), "--ignore-damaged")
	require.NoError(t, checkAwaited(st, true))
	st.Below = 1
	require.ErrorContains(t, checkAwaited(st, true), "below their factor")
}
