package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/identity"
	"catena/cmd/internal/lifecycle"
)

// timeout(1) sends two signals. The locks were released while the stores flushed their rows, so healthy stores were
// recorded as failed and lost all their chains.
func TestAForcedStopKeepsTheDirectoriesLocked(t *testing.T) {
	set, err := identity.Open(identity.Config{Dirs: []string{t.TempDir()}})
	require.NoError(t, err)
	require.NoError(t, set.Form())
	store := set.Plan().Use[0].Store
	releaseDirs(set, lifecycle.ErrForced)
	require.NoError(t, set.Intact(store))
	releaseDirs(set, nil)
	require.Error(t, set.Intact(store))
}
