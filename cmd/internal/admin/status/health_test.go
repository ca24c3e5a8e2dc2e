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
		"no leader":                 func(st *adminapi.Status) { st.Leader = "" },
		"host h1 does not respond":  func(st *adminapi.Status) { st.Nodes[0].Alive = false },
		"store s1 in /d1 is absent": func(st *adminapi.Status) { st.Stores[0].State = "absent" },
		"/d1 is silent":             func(st *adminapi.Status) { st.Stores[0].Alive = false },
		"/d1 is not responding":     func(st *adminapi.Status) { st.Stores[0].HangingSince = time.Now() },
		"/d1 is inaccessible":       func(st *adminapi.Status) { st.Stores[0].Inaccessible = true },
		"2 voters are ready":        func(st *adminapi.Status) { st.VotersReady = 2 },
		"no intact copy":            func(st *adminapi.Status) { st.DamagedObjects = []adminapi.DamagedObject{{Key: "k"}} },
		"has damaged chunks":        func(st *adminapi.Status) { st.Stores[0].Space = &adminapi.Space{Damaged: 1} },
		"no chains":                 func(st *adminapi.Status) { st.Chains = 0 },
		"below their factor":        func(st *adminapi.Status) { st.Below = 1 },
		"two copies on one host":    func(st *adminapi.Status) { st.SharingHost = 1 },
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
	require.ErrorContains(t, CheckAwaited(st, true), "below their factor")
}
