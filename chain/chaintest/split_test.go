package chaintest

import (
	"testing"

	"catena/chain/internal/rule"

	"github.com/stretchr/testify/require"
)

// splitMutants are the rules of a split, as named in chain/testdata/rules. Their patches change only code of the server.
var splitMutants = []string{
	"RangeFromRows", "RangeTruncated", "RangeWhilePending", "BucketFrozen", "OpsFrozen", "TimeAfterSplit", "OpsUntilSplit",
	"RetriesInherited", "ChildAfterCommit", "ChildByServing", "ChildUnpublished", "ChildOnAllMembers", "EndAfterStart", "OldMapIgnored",
}

// For each missing rule, one of the seeds of TestSplitSeeds must pass without faults and fail with them.
func TestSplitMutantsAreCaught(t *testing.T) {
	faulty, calm := IndexOptions{Splits: true}, IndexOptions{Splits: true, NoFaults: true}
	for _, name := range splitMutants {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if !removed(t, name) {
				return
			}
			for seed := uint64(1); seed <= *seedsFlag; seed++ {
				if res := RunIndex(seed, faulty); res.Err != nil && RunIndex(seed, calm).Err == nil {
					t.Log(res)
					rule.Removed = ""
					require.NoError(t, RunIndex(seed, faulty).Err)
					return
				}
			}
			t.Fatalf("no seed up to %d detects the missing rule", *seedsFlag)
		})
	}
}
