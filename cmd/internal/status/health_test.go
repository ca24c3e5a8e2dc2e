package status

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/admin"
	"catena/cmd/internal/rig/fixture"
)

func TestHealthNamesWhatIsMissing(t *testing.T) {
	require.NoError(t, CheckHealth(fixture.StatusWithoutProblems()))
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
		st := fixture.StatusWithoutProblems()
		spoil(&st)
		require.ErrorContains(t, CheckHealth(st), want)
	}
}

func TestWaitCanIgnoreDamagedObjects(t *testing.T) {
	st := fixture.StatusWithoutProblems()
	st.DamagedObjects, st.Stores[0].Space = []admin.DamagedObject{{Key: "k"}}, &admin.Space{Damaged: 1}
	require.ErrorContains(t, CheckAwaited(st, false), "--ignore-damaged")
	require.NoError(t, CheckAwaited(st, true))
	st.Below = 1
	require.ErrorContains(t, CheckAwaited(st, true), "below their factor")
}
