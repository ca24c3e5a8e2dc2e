package main

import (
	"context"
	"os"
	"syscall"
	"testing"
	"time"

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

	group, signals, flushed := lifecycle.NewGroup(quiet()), make(chan os.Signal, 2), make(chan struct{})
	defer close(flushed)
	group.Add(lifecycle.Part{
		Name:  "stores",
		Start: func(context.Context) error { return nil },
		Stop:  func(context.Context) error { signals <- syscall.SIGTERM; <-flushed; return nil },
	})
	err = group.Run(t.Context(), lifecycle.Options{Signals: signals, DrainTimeout: time.Minute, Started: func() { signals <- syscall.SIGTERM }})
	require.ErrorIs(t, err, lifecycle.ErrForced)
	releaseDirs(set, group)
	require.NoError(t, set.Intact(store))

	releaseDirs(set, lifecycle.NewGroup(quiet()))
	require.Error(t, set.Intact(store))
}
