package status

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
	"catena/master"
)

func TestStatusShowsAFailingDisk(t *testing.T) {
	for intent, want := range map[string]string{"": "NOT being drained", adminapi.ActionDrain: "replicas move"} {
		st := fixture.ScrubbedStatus(func(s *adminapi.Store) { s.Space, s.Intent = &adminapi.Space{Failing: true}, intent })
		st.Stores[0].Next = failingAdvice(&st.Stores[0])
		var b strings.Builder
		printAdvice(&b, st.Stores)
		require.Contains(t, b.String(), "failing\n")
		require.Contains(t, b.String(), want)
	}
}

func TestAdviceReflectsAFinishedScrub(t *testing.T) {
	stores := []adminapi.Store{{Alive: true, Space: &adminapi.Space{DamagedReads: 1}, Scrub: &adminapi.Scrub{LastDamagedReads: 1}}}
	plan := planReplacements(stores, &master.Status{Stores: []master.StoreStatus{{Alive: true}}}, nil)
	require.Contains(t, damagedReadsAdvice(plan, 0), "1 read found damaged data on its disk; all of it is repaired")
	require.NotContains(t, damagedReadsAdvice(plan, 0), "scrub --wait")
	stores[0].Space.DamagedReads++
	require.Contains(t, damagedReadsAdvice(plan, 0), "more may be damaged")
}

func TestStatusAgreesWithKnownDamage(t *testing.T) {
	require.Contains(t, belowText(adminapi.Status{Below: 1, DamagedObjects: []adminapi.DamagedObject{{}}}), "only the damaged objects")
	require.Contains(t, lastCopyAdvice(&master.StoreStatus{OnlyCopy: 1}, 3, true), "waiting does not repair them")
	require.Contains(t, failingAdvice(&adminapi.Store{Intent: adminapi.ActionDrain}), "no replicas left")
}
