package mirror

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/process/release"
)

// takeAway moves directories away, and returns a function that brings them back.
func takeAway(t *testing.T, dirs ...string) (bringBack func()) {
	for _, dir := range dirs {
		require.NoError(t, os.Rename(dir, dir+".away"))
	}
	return func() {
		for _, dir := range dirs {
			require.NoError(t, os.Rename(dir+".away", dir))
		}
	}
}

// Each directory is absent in turn. The other serves, and the absent one cannot start alone until it has caught up.
func TestAMirrorStartsWithTheNewerDirectory(t *testing.T) {
	for name, args := range map[string][]string{"without a network": nil, "with a listener": {"--listen=127.0.0.1:0"}} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t, harness.Options{Dirs: harness.Dirs(t.TempDir(), 2), Args: args})
			for i, dir := range s.opts.Dirs {
				other := s.opts.Dirs[1-i]
				s.kill()
				bringBack := takeAway(t, dir)
				s.start()
				s.write()
				s.check()
				s.kill()
				bringBack()
				bringBack = takeAway(t, other)
				s.refuses("only "+other+" had the newest state", "catena recover")
				bringBack()
				s.start()
				s.awaitComplete()
				s.check()
			}
		})
	}
}

// Each directory is deleted under the running server. An empty one takes its place, and at last has the only copies.
func TestAMirrorRefillsItsReplacementWhileItRuns(t *testing.T) {
	s := newServer(t, harness.Options{Dirs: harness.Dirs(t.TempDir(), 2)})
	for _, dir := range s.opts.Dirs {
		takeAway(t, dir)
		require.NoError(t, os.RemoveAll(dir+".away"))
		s.awaitStatus("masters: 1 of 2 voters ready\n")
		s.write()
		s.check()
		require.NoError(t, os.Mkdir(dir, 0o700))
		s.awaitComplete()
	}
	s.kill()
	require.NoError(t, os.RemoveAll(s.opts.Dirs[0]))
	require.NoError(t, os.Mkdir(s.opts.Dirs[0], 0o700))
	s.start()
	s.write()
	s.awaitComplete()
	s.check()
}

func TestTheLastOfThreeCopiesServesReadsUntilTheOperatorAllowsWrites(t *testing.T) {
	s := newServer(t, harness.Options{Dirs: harness.Dirs(t.TempDir(), 3)})
	s.kill()
	bringBack := takeAway(t, s.opts.Dirs[:2]...)
	s.start()
	s.check()
	s.awaitStatus("Files can be read, but not written", "only one copy", "`catena factor 2`")
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	require.Error(t, s.put(ctx, 100))
	s.run("factor 2")
	s.write()

	s.kill()
	bringBack()
	bringBack = takeAway(t, s.opts.Dirs[2])
	s.refuses("out of date")
	bringBack()
	s.start()
	s.awaitComplete()
	s.check()
}

func TestAStartWithoutADiskAndItsWitnessAsksForARecovery(t *testing.T) {
	s := newServer(t, harness.Options{Dirs: harness.Dirs(t.TempDir(), 2)})
	s.kill()
	require.NoError(t, os.RemoveAll(s.opts.StateDir))
	bringBack := takeAway(t, s.opts.Dirs[0])
	s.refuses("has no witness", "catena recover")
	bringBack()
	s.start()
	s.kill()
	takeAway(t, s.opts.Dirs[0])
	s.start()
	s.check()
}

func TestAMirrorOfAnOldReleaseGetsItsWitnessWithTheUpgrade(t *testing.T) {
	longtest.Skip(t)
	if os.Getenv("LONG_TESTS") == "" {
		t.Skip("it builds a release: set LONG_TESTS=1")
	}
	old, err := release.NewestBelow(chain.FeatureRecovery).Binary(t.Context())
	require.NoError(t, err)
	s := newServer(t, harness.Options{Binary: old, Dirs: harness.Dirs(t.TempDir(), 2)})
	s.opts.Binary, err = binary()
	require.NoError(t, err)
	s.start()
	s.awaitStatus("stops if either of its two disks fails", "`catena upgrade`")
	require.Regexp(t, "From now on, .* ACKNOWLEDGES WRITES WITH ONE COPY", s.run("upgrade"))
	require.NotContains(t, s.run("upgrade"), "ONE COPY")
	s.awaitComplete()
	s.kill()
	takeAway(t, s.opts.Dirs[0])
	s.start()
	s.write()
	s.check()
}
