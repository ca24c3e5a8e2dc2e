package observer

import (
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// The tail's lease has not run out on its own clock, but the chain has gone on without it.
func TestATailWhoseMachineWasPausedServesNoReads(t *testing.T) {
	b := newTestbed(t, chain.KindIndex, "abc")
	require.True(t, b.ServesReads(3))
	b.Isolate(3)
	b.PauseMachine(3, 8*chain.Second)
	b.pass(6)
	require.Equal(t, []int{1, 2}, b.serving())
	require.NotZero(t, b.pass(2))
	require.False(t, b.ServesReads(3))
	b.pass(2)
	b.Net.Heal()
	b.pass(15)
	b.requireWholeWithoutCopy()
}
