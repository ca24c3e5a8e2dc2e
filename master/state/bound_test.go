package state

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func TestOnlyAFirstCodeLowersTheBoundByItself(t *testing.T) {
	old := &State{Feature: chain.FeatureImport}
	bound, err := (&SetCoding{Code: chain.DefaultCode}).boundAfter(&old.Coding, old.Feature)
	require.NoError(t, err)
	require.Zero(t, bound)
	_, err = (&SetCoding{MinCoded: chain.DefaultBound}).boundAfter(&old.Coding, old.Feature)
	require.ErrorIs(t, err, ErrNeedsUpgrade)

	upgraded := &State{Feature: chain.FeatureCapacity, Coding: chain.Coding{Code: chain.DefaultCode, Codes: []chain.Code{chain.DefaultCode}}}
	for _, asked := range []chain.Bound{0, chain.LowestBound, chain.HighestBound} {
		require.NoError(t, upgraded.setCoding(&SetCoding{Code: chain.DefaultCode, MinCoded: asked}))
		require.Equal(t, asked, upgraded.Coding.MinCoded)
	}
	for _, asked := range []chain.Bound{-1, chain.LowestBound - 1, chain.HighestBound + 1} {
		require.ErrorContains(t, upgraded.setCoding(&SetCoding{Code: chain.DefaultCode, MinCoded: asked}), "128 KiB to 4 MiB")
	}
	require.NoError(t, upgraded.setCoding(&SetCoding{Code: chain.DefaultCode}))
	require.EqualValues(t, chain.HighestBound, upgraded.Coding.MinCoded)

	bound, err = (&SetCoding{Code: chain.DefaultCode}).boundAfter(&chain.Coding{}, chain.FeatureCapacity)
	require.NoError(t, err)
	require.EqualValues(t, chain.DefaultBound, bound)
}
