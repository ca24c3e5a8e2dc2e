package server

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/node/config"
)

func TestDefaultsNeedLessThanAGibibyte(t *testing.T) {
	c := config.Default()
	c.Dirs = []string{"/a", "/b", "/c"}
	require.Less(t, memoryTarget(c), int64(900<<20))
}

// A large store has more live data than the budgets. The collector must not run all the time then.
func TestLargeHeapRemovesTheMemoryLimit(t *testing.T) {
	require.EqualValues(t, 800, limitFor(600, 800, 9000))
	require.EqualValues(t, 1200, limitFor(900, 800, 9000), "clients can use much memory too, so there is always a limit")
}

func TestMemoryLimitStaysBelowThatOfTheContainer(t *testing.T) {
	require.EqualValues(t, 200, limitFor(0, 800, 200))
	require.EqualValues(t, 200, limitFor(180, 800, 200))
	require.EqualValues(t, 340, limitFor(320, 800, 200), "a machine may have swap")
}

func TestBudgetsFollowTheMemoryLimit(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	l, err := config.Load(config.Input{Dirs: []string{"/a"}})
	require.NoError(t, err)
	for _, total := range []int64{0, 1 << 30, 1 << 40} {
		require.Equal(t, l.Config, fitBudgets(log, l, total))
	}
	for total := int64(256 << 20); total < 1<<30; total += 50e6 {
		require.Less(t, memoryTarget(fitBudgets(log, l, total))-otherMemory, memoryCeiling(total)*5/6, total)
	}
	require.EqualValues(t, 32<<20, fitBudgets(log, l, 1<<20).BodyMemory, "the least valid value")

	l, err = config.Load(config.Input{Dirs: []string{"/a"}, Environ: []string{"CATENA_BODY_MEMORY=256MiB", "CATENA_MAX_REQUESTS=2000"}})
	require.NoError(t, err)
	c := fitBudgets(log, l, 256<<20)
	require.Equal(t, []int{256 << 20, 2000, 4000}, []int{int(c.BodyMemory), c.MaxRequests, c.MaxConnections}, "what is set stays in effect")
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
	require.Equal(t, 850, percentFor(0, 0))
	require.Equal(t, 250, percentFor(16<<20, 0), "a small heap gets 32 MiB more")
	require.Equal(t, 53, percentFor(1<<30, 1<<20), "bodies have no pointers")
	require.Equal(t, 242, percentFor(100<<20, 20<<20))
	require.Equal(t, 78, percentFor(1<<30, 1<<30), "the extra room is limited")
}

func TestOnlyAnIdleProcessCollectsEarly(t *testing.T) {
	require.True(t, isWasteful(1<<20, 4<<20, 7<<20))
	require.False(t, isWasteful(8<<20, 4<<20, 30<<20))
	require.False(t, isWasteful(1<<20, 1<<30, 1<<30+100<<20), "a large heap is costly to collect")
}
