package chaintest

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// The rules of a split, as named in chain/testdata/rules. Their patches change only code of the server.
var (
	// splitFaultMutants matter only if there are faults.
	splitFaultMutants = []string{
		"RangeFromRows", "RangeTruncated", "OpsFrozen", "TimeAfterSplit", "RetriesInherited",
		"ChildByServing", "ChildUnpublished", "ChildOnAllMembers", "EndAfterStart", "OldMapIgnored",
	}
	// splitMutants adds those for which concurrent requests are enough.
	splitMutants = slices.Concat(splitFaultMutants, []string{"RangeWhilePending", "BucketFrozen", "OpsUntilSplit", "ChildAfterCommit"})
)

func TestSplitMutantsAreCaught(t *testing.T) {
	for _, name := range splitMutants {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if !removed(t, name) {
				return
			}
			for seed := uint64(1); seed <= 10 && slices.Contains(splitFaultMutants, name); seed++ {
				require.NoError(t, RunIndex(seed, IndexOptions{Splits: true, NoFaults: true}).Err, "seed %d without faults", seed)
			}
			requireViolation(t, focusNone, IndexOptions{Splits: true})
		})
	}
}
