package mirror

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/process/loopfs"
)

// newDisks mounts n file systems.
func newDisks(t *testing.T, n int) (disks []*loopfs.FS) {
	longtest.Skip(t)
	if why := loopfs.MountProblem(); why != "" {
		t.Skip(why)
	}
	dir := t.TempDir()
	for i := range n {
		d, err := loopfs.New(t.Context(), dir, fmt.Sprint("disk", i), 1<<30)
		require.NoError(t, err)
		t.Cleanup(func() { _ = d.Unmount(context.Background()) }) // it fails if the test has unmounted the disk
		disks = append(disks, d)
	}
	return disks
}

// onDisks starts a mirror on two disks, with its state directory on a third, which may be one of them.
func onDisks(t *testing.T, a, b, state *loopfs.FS) *server {
	return newServer(t, harness.Options{
		Dirs: []string{filepath.Join(a.Mount, "data"), filepath.Join(b.Mount, "data")}, StateDir: filepath.Join(state.Mount, "state"),
	})
}

// One disk returns only errors. The others lose their power at a random moment of the failover, or after it. Then each disk
// returns alone, the failed one first.
func TestPowerCutsWhileAMirrorLosesADisk(t *testing.T) {
	disks := newDisks(t, 3)
	s := onDisks(t, disks[0], disks[1], disks[2])
	rng := rand.New(rand.NewPCG(1, 73))
	for round := range 6 {
		failed, left := disks[round%2], disks[1-round%2]
		require.NoError(t, failed.PowerCut())
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(rng.IntN(20<<round))*time.Millisecond)
		for ctx.Err() == nil {
			_ = s.put(ctx, 100<<(rng.IntN(2)*10)) // it may fail
		}
		cancel()
		if round >= 4 {
			s.write()
		}
		require.NoError(t, left.PowerCut())
		require.NoError(t, disks[2].PowerCut())
		s.kill()
		for _, d := range disks {
			require.NoError(t, d.Unmount(t.Context()))
		}
		require.NoError(t, disks[2].Remount(t.Context()))
		served := 0
		for _, d := range []*loopfs.FS{failed, left} {
			require.NoError(t, d.Remount(t.Context()))
			s.launch()
			if s.WaitReady(t.Context()) == nil {
				s.check()
				s.write()
				served++
			}
			s.kill()
			require.NoError(t, d.Unmount(t.Context()))
		}
		require.Equal(t, 1, served, "round %d", round)
		require.NoError(t, failed.Remount(t.Context()))
		require.NoError(t, left.Remount(t.Context()))
		s.start()
		s.awaitComplete()
		s.check()
	}
}

func TestAFullWitnessRecordsALostDisk(t *testing.T) {
	disks := newDisks(t, 3)
	s := onDisks(t, disks[0], disks[1], disks[2])
	filler, err := os.Create(filepath.Join(disks[2].Mount, "filler"))
	require.NoError(t, err)
	defer filler.Close()
	for end, size := int64(0), int64(1<<30); size >= 1<<10; {
		if unix.Fallocate(int(filler.Fd()), 0, end, size) == nil {
			end += size
		} else {
			size /= 2
		}
	}
	require.Error(t, os.WriteFile(filepath.Join(disks[2].Mount, "more"), make([]byte, 8<<10), 0o600))
	s.start()
	require.NoError(t, disks[0].PowerCut())
	s.write()
	s.kill()
	require.NoError(t, disks[0].Unmount(t.Context()))
	s.start()
	s.check()
}

func TestTheMastersWaitIfTheWitnessFailsTogetherWithADisk(t *testing.T) {
	disks := newDisks(t, 3)
	s := onDisks(t, disks[0], disks[1], disks[2])
	require.NoError(t, disks[2].PowerCut())
	require.NoError(t, disks[0].PowerCut())
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	require.Error(t, s.put(ctx, 100))
	s.awaitStatus("cannot go on without a lost disk")
	s.kill()
	require.NoError(t, disks[2].PowerCycle(t.Context()))
	require.NoError(t, disks[0].Unmount(t.Context()))
	s.start()
	s.check()
}

func TestAStateDirectoryOnOneOfTheDisksIsNoWitness(t *testing.T) {
	disks := newDisks(t, 2)
	s := onDisks(t, disks[0], disks[1], disks[0])
	s.awaitStatus("stops if either of its two disks fails", "is on the disk of "+s.opts.Dirs[0], "--state-dir")
	s.kill()
	require.NoError(t, disks[1].Unmount(t.Context()))
	s.refuses("a start needs 2", "catena recover")
}
