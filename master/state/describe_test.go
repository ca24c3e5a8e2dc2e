package state

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

// Regression: the log said that a store had failed, while `catena status` called it absent.
func TestOnlyABrokenStoreIsDescribedAsFailed(t *testing.T) {
	require.Contains(t, (&SetStoreState{State: chain.StoreFailed}).String(), "is absent")
	require.Contains(t, (&SetStoreState{State: chain.StoreFailed, Broken: true}).String(), "has failed")
}
