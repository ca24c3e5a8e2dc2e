package master

import "testing"

func TestMovesArePlannedRarelyWhileTheStateIsIdle(t *testing.T) {
	var c idleTracker
	searches := func(version uint64, ticks int) (n int) {
		for range ticks {
			c.ticks++
			if c.shouldPlanMoves(version) {
				n++
			}
		}
		return n
	}
	for version := range uint64(2) {
		if n := searches(version+1, idlePlanTicks); n != idlePlanTicks {
			t.Errorf("%d searches in the %d ticks after a change, want one in each", n, idlePlanTicks)
		}
		if n := searches(version+1, 10*idlePlanTicks); n != 10 {
			t.Errorf("%d searches in %d idle ticks, want 10", n, 10*idlePlanTicks)
		}
	}
}
