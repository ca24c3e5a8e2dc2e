package datadir

import (
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
)

// markedDirs returns the DIRs that a release without accounts refuses.
func markedDirs(d []string) []string {
	return slices.DeleteFunc(slices.Clone(d), func(dir string) bool {
		return DirState{Path: dir}.readIdentity(dirfile.OS{}).File.Incompatible&incompatibleFeature == 0
	})
}

func TestAbsentAndNewDirectoriesGetTheMark(t *testing.T) {
	d := dirs(t, 4)
	formNode(t, d[:3])
	s := open(t, d[:2])
	require.Empty(t, markedDirs(d))
	require.NoError(t, s.MarkFeature(chain.NewestFeature))
	require.Equal(t, d[:2], markedDirs(d))
	s.Close()
	require.NoError(t, os.Mkdir(d[3], 0o700))
	open(t, d)
	require.Equal(t, d, markedDirs(d))
}

func TestMarkOfAStoreDependsOnlyOnItsDirectory(t *testing.T) {
	d := dirs(t, 3)
	r := formNode(t, d)
	fsys := &faultFS{}
	s, err := Open(Config{Dirs: d, FS: fsys})
	require.NoError(t, err)
	defer s.Close()
	s.MarkDead(r.Stores[2].ID)
	fsys.only, fsys.err = d[1], unix.ENOSPC
	require.NoError(t, s.MarkFeatureIn(r.Stores[0].ID, chain.NewestFeature))
	require.ErrorIs(t, s.MarkFeatureIn(r.Stores[1].ID, chain.NewestFeature), unix.ENOSPC)
	require.ErrorIs(t, s.MarkFeatureIn(r.Stores[2].ID, chain.NewestFeature), errExcluded)
	require.Equal(t, d[:1], markedDirs(d))
	fsys.only = ""
	require.NoError(t, s.MarkFeatureIn(r.Stores[1].ID, chain.NewestFeature))
	require.Equal(t, d[:2], markedDirs(d))
}

func TestFullDirectoryNeedsNoSecondMark(t *testing.T) {
	d := dirs(t, 1)
	id := formNode(t, d).Stores[0].ID
	s := open(t, d)
	require.NoError(t, s.MarkFeature(chain.NewestFeature))
	s.Close()
	s, err := Open(Config{Dirs: d, FS: &faultFS{only: d[0], err: unix.ENOSPC}})
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, s.MarkFeatureIn(id, chain.NewestFeature))
}

func TestLaterRecordsDoNotClearTheMarkOfAMinority(t *testing.T) {
	d := dirs(t, 3)
	r := formNode(t, d)
	s := open(t, d)
	s.MarkDead(r.Stores[1].ID)
	s.MarkDead(r.Stores[2].ID)
	require.NoError(t, s.MarkFeatureIn(r.Stores[0].ID, chain.NewestFeature))
	s.Close()
	s = open(t, d[1:])
	require.NoError(t, s.RecordStart())
	s.Close()
	require.Equal(t, d[:1], markedDirs(d))
	open(t, d)
	require.Equal(t, d, markedDirs(d))
}

// Regression: the release before accounts started after the upgrade, and served without authorization.
func TestReleasesBelowTheFeatureLevelAreRefused(t *testing.T) {
	d := dirs(t, 1)
	formNode(t, d)
	s := open(t, d)
	for _, step := range []struct {
		level uint32
		bits  uint64
	}{
		{chain.FeatureNodes, 0}, {chain.FeatureVersions, 2}, {chain.FeatureSplit, 2}, {chain.FeatureAccounts, 6}, {chain.FeatureSplit, 6},
	} {
		require.NoError(t, s.MarkFeature(step.level))
		require.Equal(t, step.bits, DirState{Path: d[0]}.readIdentity(dirfile.OS{}).File.Incompatible, "level %d", step.level)
	}
	require.NoError(t, s.MarkFeature(chain.NewestFeature+1))
	s.Close()
	_, err := Open(Config{Dirs: d})
	require.ErrorContains(t, err, "newer release (feature level")
}
