package torture

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/process/harness"
)

func TestASoakFailsForEachKindOfGrowth(t *testing.T) {
	was := footprint{Footprint: harness.Footprint{Pid: 7, HeapMiB: 50, Goroutines: 400, Files: 30}, disks: 2, tablets: 30}
	check := func(change func(*footprint)) error {
		now := was
		change(&now)
		return checkGrowth([]footprint{was, was}, []footprint{was, now})
	}
	require.NoError(t, check(func(f *footprint) { f.Goroutines, f.tablets = 500, 60 }))
	require.ErrorContains(t, check(func(f *footprint) { f.Goroutines = 500 }), "has grown")
	require.ErrorContains(t, check(func(f *footprint) { f.HeapMiB = 150 }), "has grown")
	require.ErrorContains(t, check(func(f *footprint) { f.Files = 50 }), "has grown")
	require.ErrorContains(t, check(func(f *footprint) { f.Pid = 8 }), "has restarted")
}
