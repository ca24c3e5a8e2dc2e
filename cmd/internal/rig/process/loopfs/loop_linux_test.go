package loopfs

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// A simulated power cut must lose what was not synced, and nothing else.
func TestPowerCutLosesOnlyWhatWasNotSynced(t *testing.T) {
	if why := MountProblem(); why != "" {
		t.Skip(why)
	}
	ctx := context.Background()
	l, err := New(ctx, t.TempDir(), "disk", 64<<20)
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Unmount(ctx) })
	synced, lost := filepath.Join(l.Mount, "synced"), filepath.Join(l.Mount, "lost")
	f, err := os.Create(synced)
	require.NoError(t, err)
	_, err = f.WriteString("kept")
	require.NoError(t, err)
	require.NoError(t, f.Sync())
	require.NoError(t, f.Close())
	require.NoError(t, os.WriteFile(lost, []byte("gone"), 0o644))
	require.NoError(t, l.PowerCut())
	require.Error(t, os.WriteFile(lost, []byte("gone"), 0o644))
	require.NoError(t, l.Unmount(ctx))
	require.NoError(t, l.Remount(ctx))
	b, err := os.ReadFile(synced)
	require.NoError(t, err)
	require.Equal(t, "kept", string(b))
	b, _ = os.ReadFile(lost)
	require.NotEqual(t, "gone", string(b))
}

func TestAnEarlierMountThatEndsLateChangesNothing(t *testing.T) {
	if why := MountProblem(); why != "" {
		t.Skip(why)
	}
	l, err := New(t.Context(), t.TempDir(), "disk", 64<<20)
	require.NoError(t, err)
	defer l.Unmount(t.Context())
	held, err := os.Create(filepath.Join(l.Mount, "held"))
	require.NoError(t, err)
	require.NoError(t, held.Sync())
	require.NoError(t, l.PowerCycle(t.Context()))

	later := filepath.Join(l.Mount, "later")
	require.NoError(t, os.WriteFile(later, []byte("x"), 0o600))
	require.NoError(t, l.Unmount(t.Context()))
	require.NoError(t, held.Close())
	require.NoError(t, l.Remount(t.Context()))
	require.FileExists(t, later)
}
