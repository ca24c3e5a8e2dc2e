package migrate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFollowCatchesUpWhenRoundsStopShrinking(t *testing.T) {
	var pace followPace
	for i, round := range []struct {
		took, pause                  time.Duration
		isQuiet, hasFailed, isSteady bool
	}{
		{took: 40 * time.Hour, hasFailed: true, pause: maxFollowPause},
		{took: 40 * time.Hour, pause: followPause},
		{took: 3 * time.Hour, pause: followPause},
		{took: 20 * time.Minute, pause: followPause},
		{took: 18 * time.Minute, isSteady: true, pause: maxFollowPause},
		{took: 2 * time.Hour, pause: followPause},
		{took: time.Minute, isQuiet: true, isSteady: true, pause: time.Minute},
		{took: time.Second, isSteady: true, pause: followPause},
		{took: time.Second, isQuiet: true, hasFailed: true, pause: followPause},
	} {
		isSteady, pause := pace.record(round.took, round.isQuiet, round.hasFailed)
		require.Equal(t, round.isSteady, isSteady, "round %d", i)
		require.Equal(t, round.pause, pause, "round %d", i)
	}
}
