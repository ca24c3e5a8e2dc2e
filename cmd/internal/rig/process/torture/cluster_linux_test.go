package torture

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/rig/load"
)

func TestPairs(t *testing.T) {
	pairs := allPairs()
	require.Len(t, slices.Compact(slices.Sorted(slices.Values(pairs))), 50)
	require.NoError(t, checkPairs(shortPairs))
	require.Error(t, checkPairs([]string{"halves"}))
}

func TestSchedules(t *testing.T) {
	for seed := range uint64(500) {
		rng := rand.New(rand.NewPCG(seed, 0))
		s := pairSchedule(rng, "halves+pause", pairLength)
		cut, fault := s.partitions[0], s.faults[0]
		require.True(t, cut.at <= fault.at && fault.at < cut.at+cut.length, "the fault begins during the partition")
		require.True(t, time.Second <= fault.length && fault.length <= 30*time.Second)

		s = randomSchedule(rng, randomLength)
		require.NotEmpty(t, s.faults)
		var end time.Duration
		for _, e := range s.partitions {
			require.Greater(t, e.at, end, "partitions do not overlap")
			end = e.at + e.length
		}
		require.Positive(t, end)
	}
}

func TestALoadWithTooLittleOrAFailureDoesNotPass(t *testing.T) {
	require.NoError(t, checkNoFailure(load.Verdict{Acked: 90, Reads: 90, Lists: 1}, pairLength))
	require.Error(t, checkNoFailure(load.Verdict{Acked: 90, Reads: 90, Lists: 1, Failed: 1}, pairLength))
	for _, v := range []load.Verdict{{Acked: 89, Reads: 90, Lists: 1}, {Acked: 90, Reads: 89, Lists: 1}, {Acked: 90, Reads: 90}} {
		require.Error(t, checkEnough(v, pairLength))
	}
}

func TestScenarioFollowsTheLostRole(t *testing.T) {
	cfg := chain.Config{Serving: []chain.ReplicaID{{Store: chain.StoreID{0}}, {Store: chain.StoreID{1}}, {Store: chain.StoreID{2}}}}
	for i, want := range [][3]string{{killHead, "", silentHost}, {killMiddle, "", silentHost}, {killTail, killLeader, silentHost}, {}} {
		id := chain.StoreID{byte(i)}
		require.Equal(t, want, [3]string{scenarioOf(cfg, id, false, false), scenarioOf(cfg, id, true, false), scenarioOf(cfg, id, true, true)})
	}
}

// The leader was silenced only by chance, and never while it had no tail.
func TestEveryThirdSilentHostIsTheLeader(t *testing.T) {
	for n, want := range [][2]bool{{true, false}, {false, true}, {false, true}, {true, false}} {
		require.Equal(t, want, [2]bool{maySilence(n, true, false), maySilence(n, false, true)})
	}
}

// The probes fitted in a row, so the failover of data chains was not measured.
func TestProbesNeedADataChain(t *testing.T) {
	require.Greater(t, len(probeValue(1)), tablet.MaxInline)
	require.NotEqual(t, probeValue(1), probeValue(2))
}

func TestFailoverTableHasPercentilesAndGoals(t *testing.T) {
	all := samples{killTail: {{100, 2000}, {300, 10}, {200, 2001}}}
	require.Regexp(t, `kill-tail +3 +200 +300 +2000 +2001 +2000\n`, all.table())
	require.False(t, all.complete())
}

func TestAChainWithANewEpochCountsAsARemoval(t *testing.T) {
	at := func(n uint64) *chain.Map {
		return &chain.Map{Chains: map[chain.ChainID]chain.Config{1: {Epoch: chain.Epoch{N: n}}}}
	}
	require.NoError(t, checkUnchanged(at(1), at(1)))
	require.Error(t, checkUnchanged(at(1), at(5)))
}

func TestOnlyWorkDirsOfKilledRunsAreRemoved(t *testing.T) {
	parent := t.TempDir()
	killed, foreign := filepath.Join(parent, workPrefix+"killed"), filepath.Join(parent, workPrefix+"foreign")
	require.NoError(t, os.Mkdir(killed, 0o700))
	require.NoError(t, os.Mkdir(foreign, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(killed, workLock), nil, 0o600))
	live, releaseLive, err := newWorkDir(parent)
	require.NoError(t, err)
	defer releaseLive()
	own, release, err := newWorkDir(parent)
	require.NoError(t, err)
	release()
	require.DirExists(t, live)
	require.DirExists(t, foreign)
	require.NoDirExists(t, killed)
	require.NoDirExists(t, own)
}
