package chaintest

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A replica that returns after a restore may know a higher N than the restored masters. Only the recovery number may decide.
func TestReplicasOrderEpochsByRecoveryNumberFirst(t *testing.T) {
	const seeds = 25
	for seed := uint64(1); seed <= seeds; seed++ {
		res := RunIndex(seed, IndexOptions{Restores: true})
		require.NoError(t, res.Err, "index chain, seed %d", seed)
	}
	sum, failed := sweepData(seeds, func(seed uint64) DataOptions {
		opt := dataShapes(seed)
		opt.Restores = true
		return opt
	})
	if failed != nil {
		t.Fatalf("data chain, seed %d: %v", failed.Seed, failed.Err)
	}
	require.Greater(t, sum.Promotions, seeds)
}
