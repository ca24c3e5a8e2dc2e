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
