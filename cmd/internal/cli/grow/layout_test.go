package grow

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

func TestLayoutClaimsNothingThatAnAbsentDiskLeavesOpen(t *testing.T) {
	st := adminapi.Status{Stores: []adminapi.Store{{State: "live", Alive: true}}}
	l := adminapi.Layout{LayoutAdvice: adminapi.LayoutAdvice{Present: adminapi.LayoutForecast{Copies: 3}}}
	text := func() string { return presentText(st, l) + bestText(st, l, "", false) }
	require.Regexp(t, `(?s)^Now:  3 copies.*Nothing would be gained`, text())

	st.Stores[0].Alive, st.Below = false, 1
	require.Regexp(t, `(?s)^Some files lack a copy.*\nThen: 3 copies.*While a disk is away`, text())
}

func TestAnAdditionDoesNotPromiseTheLayoutThatItEnds(t *testing.T) {
	advice := adminapi.LayoutAdvice{Present: adminapi.LayoutForecast{Copies: 1}, Best: adminapi.LayoutForecast{Copies: 2}}
	added := adminapi.AddStoreResponse{Layout: &advice}
	require.Contains(t, appliedText(adminapi.Status{}, added, adminapi.Layout{LayoutAdvice: advice}), "Afterwards: one copy")

	advice.IsBetter = true
	text := appliedText(adminapi.Status{}, added, adminapi.Layout{LayoutAdvice: advice, Changed: true})
	require.Regexp(t, `\nNow:  one copy.*\nBest: 2 copies`, text)
	require.NotContains(t, text, "Afterwards")
}
