package network

import (
	"crypto/sha256"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
)

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

func mapOf(version uint64) *chain.Map {
	return &chain.Map{Cluster: chain.ClusterID{1}, Version: version}
}

// stuckFS calls before ahead of each write to one directory.
type stuckFS struct {
	dirfile.OS
	dir    string
	before func() error
}

func (f stuckFS) WriteSync(path string, data []byte, perm fs.FileMode) error {
	if strings.HasPrefix(path, f.dir) {
		if err := f.before(); err != nil {
			return err
		}
	}
	return f.OS.WriteSync(path, data, perm)
}

// storedVersion returns the version of the newest map in the directories, or 0. It must run in a bubble.
func storedVersion(t *testing.T, dirs ...string) uint64 {
	m, err := newMapFiles(dirfile.OS{}, dirs, quiet()).load(chain.ClusterID{1})
	require.NoError(t, err)
	synctest.Wait()
	if m == nil {
		return 0
	}
	return m.Version
}

func TestDiskThatHangsDelaysNoMap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow, fast, resume := t.TempDir(), t.TempDir(), make(chan struct{})
		f := newMapFiles(stuckFS{dir: slow, before: func() error { <-resume; return nil }}, []string{slow, fast}, quiet())
		for _, version := range []uint64{1, 3, 2} {
			require.NoError(t, f.save(mapOf(version)))
			synctest.Wait()
		}
		require.EqualValues(t, 3, storedVersion(t, fast))
		require.Zero(t, storedVersion(t, slow))
		close(resume)
		synctest.Wait()
		require.EqualValues(t, 3, storedVersion(t, slow))
	})
}

func TestSaveFailsUntilADirectoryWorks(t *testing.T) {
	dir, failure := t.TempDir(), error(syscall.ENOSPC)
	f := newMapFiles(stuckFS{dir: dir, before: func() error { return failure }}, []string{dir}, quiet())
	require.ErrorIs(t, f.save(mapOf(1)), syscall.ENOSPC)
	failure = nil
	require.NoError(t, f.save(mapOf(1)))
}

func TestNewestMapWinsAndIsCopied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		foreign := &chain.Map{Cluster: chain.ClusterID{2}, Version: 9}
		var dirs []string
		for _, m := range []*chain.Map{mapOf(4), mapOf(5), mapOf(3), foreign, mapOf(8)} {
			dirs = append(dirs, t.TempDir())
			require.NoError(t, newMapFiles(dirfile.OS{}, dirs[len(dirs)-1:], quiet()).save(m))
		}
		require.NoError(t, os.Truncate(filepath.Join(dirs[4], mapFile), 60))
		dirs = append(dirs, t.TempDir())
		require.EqualValues(t, 5, storedVersion(t, dirs...))
		for _, dir := range dirs {
			require.EqualValues(t, 5, storedVersion(t, dir))
		}
	})
}

// The settings allow 8193 chains.
func TestLargestMapFitsInAFile(t *testing.T) {
	m := mapOf(1)
	m.Chains = map[chain.ChainID]chain.Config{}
	for id := range chain.ChainID(8193) {
		var members []chain.ReplicaID
		for _, n := range sha256.Sum256([]byte{byte(id), byte(id >> 8)}) {
			if store := sha256.Sum256([]byte{n}); len(members) < 3 {
				members = append(members, chain.ReplicaID{Store: chain.StoreID(store[:]), Incarnation: uint64(n)})
			}
		}
		m.Chains[id] = chain.Config{Chain: id, Serving: members, Settled: members, Recoverable: members}
	}
	require.NoError(t, newMapFiles(dirfile.OS{}, []string{t.TempDir()}, quiet()).save(m))
}

func TestTheMapFileKeepsItsVersionUntilTheUpgrade(t *testing.T) {
	for level, want := range map[uint32]int{chain.FeatureRepair - 1: 1, chain.FeatureRepair: 2} {
		m, dir := mapOf(1), t.TempDir()
		m.Feature = level
		require.NoError(t, WriteMap(dirfile.OS{}, dir, m))
		version, body, err := dirfile.Read(dirfile.OS{}, dir, mapFile, mapKind())
		require.NoError(t, err)
		require.Equal(t, want, version)
		got, err := decodeMap(body, m.Cluster)
		require.NoError(t, err)
		require.Equal(t, level, got.Feature)
	}
}
