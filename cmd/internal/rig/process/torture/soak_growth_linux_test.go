package torture

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/node/census"
	"catena/cmd/internal/rig/process/harness"
)

func TestASoakFailsForEachKindOfGrowth(t *testing.T) {
	heap := func(memtables, blocks, rest int64) census.Heap {
		return census.Heap{"manual.New < v2.(*DB).newMemTable": memtables << 20, "manual.New < cache.Alloc": blocks << 20, "main.leak": rest << 20}
	}
	was := footprint{Footprint: harness.Footprint{Pid: 7, Heap: heap(8, 1, 25), Goroutines: 400, Files: 30}, disks: 2, tablets: 30}
	check := func(change func(*footprint)) error {
		now := was
		change(&now)
		return checkGrowth([]footprint{was, was}, []footprint{was, now})
	}
	require.NoError(t, check(func(f *footprint) { f.Goroutines, f.tablets = 500, 60 }))
	require.ErrorContains(t, check(func(f *footprint) { f.Goroutines = 500 }), "has grown")
	require.NoError(t, check(func(f *footprint) { f.Heap = heap(64, 40, 26) }))
	require.ErrorContains(t, check(func(f *footprint) { f.Heap = heap(8, 1, 35) }), "has grown")
	require.ErrorContains(t, check(func(f *footprint) { f.Heap = heap(128, 1, 25) }), "has grown")
	require.NoError(t, check(func(f *footprint) { f.Heap = census.Heap{"tablet.encodeRows": 37 << 20} }))
	require.ErrorContains(t, check(func(f *footprint) { f.Heap = census.Heap{"tablet.encodeRows": 38 << 20} }), "has grown")
	require.ErrorContains(t, check(func(f *footprint) { f.Files = 50 }), "has grown")
	require.ErrorContains(t, check(func(f *footprint) { f.Pid = 8 }), "has restarted")
}
