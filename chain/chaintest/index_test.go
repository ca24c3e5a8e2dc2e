package chaintest

import (
	"cmp"
	"flag"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"catena/chain/longtest"

	"github.com/stretchr/testify/require"
)

var (
	seedFlag  = flag.Uint64("seed", 0, "run only this seed and print its trace")
	seedsFlag = flag.Uint64("seeds", 0, "number of seeds to run (default: 2000 in long tests, otherwise 200)")
	rollFlag  = flag.Bool("rollback", false, "with -seed: allow disks to be restored from older images")
	ruleFlag  = flag.String("rule", "", "with -seed: remove this rule of chain/testdata/rules")
)

// seedCount returns the value of a flag that sets a number of seeds, or its default.
func seedCount(value *uint64) uint64 {
	if longtest.Short() {
		return cmp.Or(*value, 200)
	}
	return cmp.Or(*value, 2000)
}

// forSeeds runs fn for the seeds 1 to n on all cores, until fn returns false.
func forSeeds(n uint64, fn func(seed uint64) bool) {
	var next atomic.Uint64
	var stop atomic.Bool
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for s := next.Add(1); s <= n && !stop.Load(); s = next.Add(1) {
				if !fn(s) {
					stop.Store(true)
				}
			}
		})
	}
	wg.Wait()
}

func TestIndexSeeds(t *testing.T) { runSeeds(t, IndexOptions{}, AttackSplit) }
func TestSplitSeeds(t *testing.T) { runSeeds(t, IndexOptions{Splits: true}, faultKinds) }

var busyJoins = IndexOptions{busyJoins: true, Ops: 300}

func TestBusyJoinSeeds(t *testing.T) {
	longtest.Skip(t)
	runSeeds(t, busyJoins, 0)
}

func TestOwnOrderSeeds(t *testing.T) {
	longtest.Skip(t)
	runSeeds(t, IndexOptions{busyJoins: true, ownOrder: true, Ops: 300}, 0)
}

func TestLastCopySeeds(t *testing.T) { runSeeds(t, IndexOptions{lastCopies: true}, 0) }

// runSeeds runs the seeds of the flags. All kinds of faults below the given one must occur.
func runSeeds(t *testing.T, o IndexOptions, kinds Fault) {
	if *seedFlag != 0 {
		if *ruleFlag != "" && !removed(t, *ruleFlag) {
			return
		}
		o.TraceLines, o.Rollback = 100000, *rollFlag
		res := RunIndex(*seedFlag, o)
		t.Log("\n" + res.Trace)
		require.NoError(t, res.Err)
		return
	}
	var mu sync.Mutex
	var failed []Result
	var steps, commits, epochs atomic.Int64
	faultCounts := map[Fault]int{}
	seeds := seedCount(seedsFlag)
	forSeeds(seeds, func(seed uint64) bool {
		res := RunIndex(seed, o)
		steps.Add(int64(res.Steps))
		commits.Add(int64(res.Commits))
		epochs.Add(int64(res.Epochs))
		mu.Lock()
		defer mu.Unlock()
		if res.Err != nil {
			failed = append(failed, res)
		}
		for f, n := range res.Faults {
			faultCounts[f] += n
		}
		return true
	})
	t.Logf("%d seeds: %d steps, %d entries, %d epochs, faults %v", seeds, steps.Load(), commits.Load(), epochs.Load(), faultCounts)
	for f := range kinds {
		if seeds >= 200 {
			require.NotZero(t, faultCounts[f], "fault %d never happened: %v", f, faultCounts)
		}
	}
	for i, res := range failed {
		if i == 10 {
			t.Logf("and %d more", len(failed)-i)
			break
		}
		t.Errorf("%s; replay with -run %s -seed %d -v", res, t.Name(), res.Seed)
	}
}

func TestIndexSameSeedSameTrace(t *testing.T) {
	for seed := uint64(1); seed <= 12; seed++ {
		splits := seed%2 == 0
		a, b := RunIndex(seed, IndexOptions{Splits: splits}), RunIndex(seed, IndexOptions{Splits: splits, TraceLines: 100})
		require.NoError(t, a.Err)
		require.Equal(t, a.Hash, b.Hash, "seed %d", seed)
		require.Equal(t, a.Steps, b.Steps, "seed %d", seed)
		other := RunIndex(seed+100, IndexOptions{})
		require.NotEqual(t, a.Hash, other.Hash)
	}
}
