package status

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
)

func TestHealthNamesWhatIsMissing(t *testing.T) {
	require.NoError(t, CheckHealth(fixture.StatusWithoutProblems()))
	for want, spoil := range map[string]func(*adminapi.Status){
		"no leader":                  func(st *adminapi.Status) { st.Leader = "" },
		"Host h1 is down":            func(st *adminapi.Status) { st.Nodes[0].Alive = false },
		"Disk /d1 is missing":        func(st *adminapi.Status) { st.Stores[0].State = "absent" },
		"/d1 does not respond":       func(st *adminapi.Status) { st.Stores[0].Alive = false },
		"can hang":                   func(st *adminapi.Status) { st.Stores[0].HangingSince = time.Now() },
		"/d1 is inaccessible":        func(st *adminapi.Status) { st.Stores[0].Inaccessible = true },
		"records have fewer copies":  func(st *adminapi.Status) { st.VotersReady = 2 },
		"Files are damaged":          func(st *adminapi.Status) { st.DamagedObjects = []adminapi.DamagedObject{{Key: "k"}} },
		"has damaged data":           func(st *adminapi.Status) { st.Stores[0].Space = &adminapi.Space{Damaged: 1} },
		"new cluster":                func(st *adminapi.Status) { st.Chains = 0 },
		"confirming a change":        func(st *adminapi.Status) { st.Below = 1 },
		"several copies on one host": func(st *adminapi.Status) { st.SharingHost = 1 },
	} {
		st := fixture.StatusWithoutProblems()
		spoil(&st)
		require.ErrorContains(t, CheckHealth(st), want)
	}
}

func TestWaitCanIgnoreDamagedObjects(t *testing.T) {
	st := fixture.StatusWithoutProblems()
	st.DamagedObjects, st.Stores[0].Space = []adminapi.DamagedObject{{Key: "k"}}, &adminapi.Space{Damaged: 1}
	require.ErrorContains(t, CheckAwaited(st, false), "--ignore-damaged")
	require.NoError(t, CheckAwaited(st, true))
	st.Below = 1
	require.ErrorContains(t, CheckAwaited(st, true), "not in place")
	require.ErrorContains(t, CheckAwaited(st, false), `"k". They can hold up repairs`)
}

// Regression: `status --wait` succeeded with all disks full. The runbook then restarts the server, which does not start.
func TestAFullClusterIsNotReadyForARestart(t *testing.T) {
	st := adminapi.Status{Leader: "leader", Chains: 45, Factor: 3, MapVersion: 1}
	require.NoError(t, CheckAwaited(st, true))
	st.Full = 45
	require.ErrorContains(t, CheckAwaited(st, true), "disks are full")
}
