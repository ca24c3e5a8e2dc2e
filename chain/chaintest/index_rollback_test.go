package chaintest

import (
	"sync"
	"testing"
)

// TestIndexRollbackSeeds restores disks from older images in addition to all other faults.
func TestIndexRollbackSeeds(t *testing.T) {
	var mu sync.Mutex
	var failed []Result
	forSeeds(seedCount(seedsFlag)/2, func(seed uint64) bool {
		res := RunIndex(seed, IndexOptions{Rollback: true})
		mu.Lock()
		defer mu.Unlock()
		if res.Err != nil {
			failed = append(failed, res)
		}
		return len(failed) < 10
	})
	for _, res := range failed {
		t.Errorf("%s; replay with -run TestIndexSeeds -rollback -seed %d -v", res, res.Seed)
	}
}

// indexRollbackMutants are the rules for restored disks.
var indexRollbackMutants = []string{"OlderLeaves", "LeaseAfterCaughtUp", "BootByClock", "LeaseOfThisStart"}

func TestIndexRollbackMutantsAreCaught(t *testing.T) {
	for _, name := range indexRollbackMutants {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if removed(t, name) {
				requireViolation(t, focusNone, IndexOptions{Rollback: true})
			}
		})
	}
}
