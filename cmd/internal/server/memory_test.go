package server

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/config"
)

func TestDefaultsNeedLessThanAGibibyte(t *testing.T) {
	c := config.Default()
	c.Dirs = []string{"/a", "/b", "/c"}
	require.Less(t, memoryTarget(c), int64(900<<20))
}

// A large store has more live data than the budgets. The collector must not run all the time then.
func TestLargeHeapRemovesTheMemoryLimit(t *testing.T) {
	require.EqualValues(t, 800, limitFor(600, 800))
	require.EqualValues(t, 1200, limitFor(900, 800), "clients can use much memory too, so there is always a limit")
}

func TestIndexCacheFollowsTheMachine(t *testing.T) {
	c := config.Default()
	c.Dirs = []string{"/a", "/b", "/c"}
	require.EqualValues(t, 2<<30-3*minIndexCache, extraCache(c, 16<<30))
	require.Zero(t, extraCache(c, memoryTarget(c)), "the budgets need all memory")
	require.Zero(t, extraCache(c, 0))
	c.IndexCache = 1 << 20
	require.Zero(t, extraCache(c, 16<<30))
	require.Positive(t, availableMemory())
}

func TestHeapGrowsWithTheCostOfACollection(t *testing.T) {
	require.Equal(t, 50, percentFor(0, 0))
	require.Equal(t, 50, percentFor(1<<30, 1<<20), "bodies have no pointers")
	require.Equal(t, 210, percentFor(100<<20, 20<<20))
	require.Equal(t, 75, percentFor(1<<30, 1<<30), "the extra room is limited")
}
