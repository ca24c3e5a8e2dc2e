package status

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/admin/redundancy"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
	"catena/master"
	"catena/master/state"
)

func TestStatusSaysIfTheMastersSurviveFewerLossesThanTheCode(t *testing.T) {
	for _, c := range []struct {
		code       chain.Code
		voters     int
		hasWitness bool
		want       string
	}{
		{code: chain.DefaultCode, voters: 5},
		{code: chain.Code{K: 2, M: 2}, voters: 3, want: "the masters go on after the loss of 1 store; after more losses, they may need `catena recover`"},
		{code: chain.Code{K: 2, M: 2}, voters: 3, hasWitness: true},
		{code: chain.Code{K: 4, M: 4}, voters: 5, want: "the masters go on after the loss of 2 stores;"},
		{code: chain.Code{K: 4, M: 4}, voters: 5, hasWitness: true},
	} {
		settings := chain.Coding{Code: c.code, Codes: []chain.Code{c.code}}
		st := adminapi.Status{VotersWanted: c.voters, Witness: &adminapi.Witness{Active: c.hasWitness}}
		st.Coding = codingOf(&master.Status{VotersWanted: c.voters, Coding: &master.CodingStatus{Settings: settings, Voters: 5}}, redundancy.Lacking{})
		require.Empty(t, st.Coding.Warnings, c)
		var b strings.Builder
		PrintCoding(&b, st)
		require.Contains(t, b.String(), c.want)
		require.Equal(t, c.want != "", strings.Contains(b.String(), "catena recover"), c)

		effects := strings.Join(CodingEffects(state.CodingChange{To: settings, Code: c.code, Voters: 5, Seats: c.code.Width()}), "\n")
		require.Contains(t, effects, c.want)
		require.NotContains(t, effects, "Warning")
	}
}

func TestTheCopiesOfAStrongCodeNeedOnlyThreeHosts(t *testing.T) {
	st := fixture.OnHosts("a", "b", "c")
	st.Factor = 5
	require.True(t, hasTooFewHosts(st))
	st.Coding = &adminapi.Coding{Codes: []chain.Code{{K: 8, M: 4}}}
	require.False(t, hasTooFewHosts(st))
}
