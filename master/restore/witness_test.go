package restore

import (
	"errors"
	"testing"

	"catena/master/state"

	"github.com/stretchr/testify/require"
)

func TestAWitnessAcceptsEachRecoveryNumberOnce(t *testing.T) {
	var stored uint32
	var diskErr error
	w := NewWitness(WitnessConfig{
		Recovery: 1,
		Survey:   func() state.Survey { return state.Survey{} },
		Fence:    func(n uint32) error { stored = n; return diskErr },
	})
	fence := func(n uint32) error { _, err := w.answer(t.Context(), request{Fence: n}); return err }
	require.ErrorContains(t, fence(1), "want a higher one")
	require.Zero(t, stored)
	diskErr = errors.New("disk full")
	require.ErrorIs(t, fence(2), diskErr)
	diskErr = nil
	require.NoError(t, fence(2))
	require.Error(t, fence(2))
	s, err := w.answer(t.Context(), request{})
	require.NoError(t, err)
	require.EqualValues(t, 2, s.Recovery)
}
