package chaintest

import (
	"flag"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

var (
	dataSeed  = flag.Uint64("data.seed", 0, "run only this seed of the data chain and print its trace")
	dataSeeds = flag.Uint64("data.seeds", 0, "like -seeds, for the data chain")
)

// dataShapes returns the chain configuration for a seed.
func dataShapes(seed uint64) DataOptions {
	switch seed % 8 {
	case 1:
		return DataOptions{Nodes: 3, Factor: 2, MinAck: 2}
	case 2:
		return DataOptions{Nodes: 3, Factor: 2, MinAck: 1}
	case 3:
		return DataOptions{Net: NetOptions{MinDelay: chain.Millisecond / 10, MaxDelay: chain.Millisecond, InOrder: true}}
	case 4:
		return DataOptions{Nodes: 5, Factor: 4, MinAck: 2}
	}
	return DataOptions{}
}

// sweepData runs seeds on all processors until one fails. It returns the sum of all results, and
// the failed run with the lowest seed found.
func sweepData(seeds uint64, shape func(seed uint64) DataOptions) (sum DataResult, failed *DataResult) {
	var next atomic.Uint64
	var mu sync.Mutex
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for {
				seed := next.Add(1)
				mu.Lock()
				stop := seed > seeds || failed != nil
				mu.Unlock()
				if stop {
					return
				}
				res := RunData(seed, shape(seed))
				mu.Lock()
				sum.add(&res)
				if res.Err != nil && (failed == nil || res.Seed < failed.Seed) {
					failed = &res
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return sum, failed
}

func (r *DataResult) add(o *DataResult) {
	r.Steps += o.Steps
	r.Sealed += o.Sealed
	r.Cloned += o.Cloned
	r.Removed += o.Removed
	r.Epochs += o.Epochs
	r.Promotions += o.Promotions
	r.Crashes += o.Crashes
	r.Wipes += o.Wipes
	r.Rollbacks += o.Rollbacks
	r.Rotations += o.Rotations
}

func TestDataSeeds(t *testing.T) {
	if *dataSeed != 0 {
		opt := dataShapes(*dataSeed)
		opt.TraceLines, opt.Rollback = 20000, *rollFlag
		res := RunData(*dataSeed, opt)
		fmt.Println(res.Trace)
		require.NoError(t, res.Err)
		return
	}
	seeds := seedCount(dataSeeds)
	sum, failed := sweepData(seeds, dataShapes)
	if failed != nil {
		t.Fatalf("seed %d: %v; run with -data.seed=%d to print its trace", failed.Seed, failed.Err, failed.Seed)
	}
	t.Logf("%+v", sum)
	// The runs must exercise what the invariants cover.
	n := int(seeds)
	require.Greater(t, sum.Sealed, 5*n)
	require.Greater(t, sum.Cloned, n)
	require.Greater(t, sum.Removed, n)
	require.Greater(t, sum.Promotions, n)
	require.Greater(t, sum.Crashes, n/2)
	require.Greater(t, sum.Wipes, n/2)
}

// TestDataSeedIsReplayable checks that the same seed leads to the same trace, so that a failure can
// be replayed.
func TestDataSeedIsReplayable(t *testing.T) {
	hashes := map[uint64]bool{}
	for seed := uint64(1); seed <= 24; seed++ {
		a, b := RunData(seed, dataShapes(seed)), RunData(seed, dataShapes(seed))
		require.Equal(t, a, b)
		require.False(t, hashes[a.Hash], "two seeds have the same trace")
		hashes[a.Hash] = true
	}
}

// dataMutants are the rules of a data chain. The simulator must detect the absence of each of them.
var dataMutants = []string{
	"AckAfterSync", "EpochAtSeal", "PromoteOnPath", "PathPersisted", "FeedBeforeScan", "RemovalStopsCopy", "CommitAtMinAck",
	"CopyAll", "Quarantine", "SumsCompared",
}

func TestDataMutantsAreCaught(t *testing.T) {
	for _, name := range dataMutants {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if removed(t, name) {
				requireDataViolation(t, 20000, dataShapes)
			}
		})
	}
}

// requireDataViolation checks that a seed detects the missing rule.
func requireDataViolation(t *testing.T, seeds uint64, shape func(seed uint64) DataOptions) {
	_, failed := sweepData(seeds, shape)
	require.NotNil(t, failed, "no seed detects the missing rule")
	t.Logf("seed %d: %v", failed.Seed, failed.Err)
}

// The only Serving member and its joiner lose their disks while the report that the joiner is in
// sync is on its way. The third node is down, but has everything, so it must stay recoverable.
func TestDataLostJoinerIsNotPromoted(t *testing.T) {
	s := newDataSim(1, DataOptions{Nodes: 3, Factor: 2, MinAck: 2})
	tail, down, joiner := s.nodes[0].id, s.nodes[1].id, s.nodes[2].id
	require.True(t, s.master.Remove(down))
	require.True(t, s.master.Join(joiner))
	s.net.Quiet = true
	s.carryReport(s.nodes[0], chain.Report{Kind: chain.ReportInSync, Chain: 1, Epoch: s.master.Config.Epoch, From: tail, Replica: joiner})
	s.nodes[0].wipe()
	s.nodes[2].wipe()
	s.w.Run(Real(chain.Second))
	require.Equal(t, []chain.ReplicaID{tail}, s.master.Config.Serving)
	require.Contains(t, s.master.Config.Recoverable, down)
}
