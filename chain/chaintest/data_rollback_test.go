package chaintest

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func rollbackShapes(seed uint64) DataOptions {
	opt := dataShapes(seed)
	opt.Rollback = true
	return opt
}

// TestDataRollbackSeeds restores disks from older images in addition to all other faults.
func TestDataRollbackSeeds(t *testing.T) {
	sum, failed := sweepData(seedCount(dataSeeds)/3, rollbackShapes)
	if failed != nil {
		t.Fatalf("seed %d: %v; run with -rollback -data.seed=%d to print its trace", failed.Seed, failed.Err, failed.Seed)
	}
	t.Logf("%+v", sum)
	require.Greater(t, sum.Rollbacks, int(seedCount(dataSeeds))/6)
}

// Without the review, lost chunks are never recovered.
func TestDataRollbackMutantIsCaught(t *testing.T) {
	if removed(t, "ReviewAtStart") {
		requireDataViolation(t, 2000, rollbackShapes)
	}
}
