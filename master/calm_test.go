package master

import "testing"

func TestMovesArePlannedRarelyWhileTheStateIsCalm(t *testing.T) {
	var c calm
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
		if n := searches(version+1, calmTicks); n != calmTicks {
			t.Errorf("%d searches in the %d ticks after a change, want one in each", n, calmTicks)
		}
		if n := searches(version+1, 10*calmTicks); n != 10 {
			t.Errorf("%d searches in %d calm ticks, want 10", n, 10*calmTicks)
		}
	}
}
