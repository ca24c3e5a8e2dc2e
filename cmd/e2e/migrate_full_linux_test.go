package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"
)

func TestMigrateOntoFullDisk(t *testing.T) {
	longtest.Skip(t)
	srv, _, _ := serveOnDisk(t, 1500<<20)
	m := newMoveRig(t, sideOf(serveKillable(t, harness.Options{})), srv)
	m.from.put(t, "large", "")
	for i := range 20 {
		m.from.put(t, fmt.Sprint("large/", i), noiseOf(4<<20))
	}
	ballast, err := os.Create(filepath.Join(filepath.Dir(srv.Dirs[0]), "ballast"))
	require.NoError(t, err)
	defer ballast.Close()
	require.Eventually(t, func() bool { return status(t, srv).Space.Free > 0 }, time.Minute, 100*time.Millisecond)
	require.NoError(t, syscall.Fallocate(int(ballast.Fd()), 0, 0, status(t, srv).Space.Free-40<<20))
	m.run(t, "FROM --concurrency 2", 1, "no space")
	m.run(t, "FROM --dry-run", 1, "does not fit")
	require.Subset(t, m.from.describe(t, "large", true), m.to.describe(t, "large", true))

	follower := m.start(t, "FROM --follow")
	follower.await(t, "no space")
	require.NoError(t, ballast.Truncate(0))
	follower.await(t, "caught up")
	m.run(t, "finish", 0, switchOffAdvice)
	follower.wait(t, 0)
	m.requireSame(t, "large")
}
