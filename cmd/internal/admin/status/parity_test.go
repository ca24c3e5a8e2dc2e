package status

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
)

func TestStatusSaysIfTheMastersSurviveFewerLossesThanTheCode(t *testing.T) {
	for serving, want := range map[int]bool{1: true, 2: false} {
		w := newServer(4)
		w.code(2, 2)
		w.st.Coding.Voters, w.forecast().Present.Survives.ServingDisks = 5, serving
		st := w.status()
		require.Empty(t, st.Coding.Warnings, "four disks have no room for five voters")
		require.Equal(t, want, strings.Contains(verboseText(t, st), "`catena recover`"))
	}
}

func TestTheCopiesOfAStrongCodeNeedOnlyThreeHosts(t *testing.T) {
	st := fixture.OnHosts("a", "b", "c")
	st.Factor = 5
	require.True(t, hasTooFewHosts(st))
	st.Coding = &adminapi.Coding{Codes: []chain.Code{{K: 8, M: 4}}}
	require.False(t, hasTooFewHosts(st))
}
