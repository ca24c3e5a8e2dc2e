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
	goroutines := func(replicas, watchers, idle, rest int) census.Goroutines {
		return census.Goroutines{
			"mailbox.(*Mailbox).Take < objectd.(*actor).run": replicas,
			"client.(*Client).Query < pump.(*watcher).run":   watchers,
			"workers.(*Pool).loop":                           idle,
			"main.stuck < workers.(*Pool).loop":              rest,
		}
	}
	held := harness.Footprint{Pid: 7, Heap: heap(8, 1, 25), Goroutines: goroutines(50, 0, 10, 200), Files: 30}
	was := footprint{Footprint: held, disks: 2, replicas: 50, tablets: 30, chains: 50}
	check := func(change func(*footprint)) error {
		now := was
		change(&now)
		return checkGrowth([]footprint{was, was}, []footprint{was, now})
	}
	require.NoError(t, check(func(f *footprint) { f.Goroutines = goroutines(100, 60, 192, 264) }))
	require.ErrorContains(t, check(func(f *footprint) { f.Goroutines = goroutines(101, 0, 10, 200) }), "has grown")
	require.ErrorContains(t, check(func(f *footprint) { f.Goroutines = goroutines(50, 61, 10, 200) }), "has grown")
	require.ErrorContains(t, check(func(f *footprint) { f.Goroutines = goroutines(50, 0, 193, 200) }), "has grown")
	require.ErrorContains(t, check(func(f *footprint) { f.Goroutines = goroutines(50, 0, 10, 265) }), "has grown")
	require.NoError(t, check(func(f *footprint) { f.Heap = heap(64, 40, 26) }))
	require.ErrorContains(t, check(func(f *footprint) { f.Heap = heap(8, 1, 35) }), "has grown")
	require.ErrorContains(t, check(func(f *footprint) { f.Heap = heap(128, 1, 25) }), "has grown")
	require.NoError(t, check(func(f *footprint) { f.Heap = census.Heap{"tablet.encodeRows": 37 << 20} }))
	require.ErrorContains(t, check(func(f *footprint) { f.Heap = census.Heap{"tablet.encodeRows": 38 << 20} }), "has grown")
	require.ErrorContains(t, check(func(f *footprint) { f.Files = 50 }), "has grown")
	require.ErrorContains(t, check(func(f *footprint) { f.Pid = 8 }), "has restarted")
}
