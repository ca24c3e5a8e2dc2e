package client

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func TestOnlyContinuousRefusalsOfOneSplitAreAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var waits splitWaits
		parent := &chain.Tablet{Chain: 1, Generation: 1}
		stall := func(generation uint64) {
			for range outageAfter / time.Second {
				require.False(t, waits.recordRefusal(parent, generation))
				time.Sleep(time.Second)
			}
			require.True(t, waits.recordRefusal(parent, generation))
		}
		stall(2)
		time.Sleep(time.Minute) // the split may have ended unnoticed
		stall(2)
		stall(3)
		parent.Generation = 3
		stall(3)
	})
}
