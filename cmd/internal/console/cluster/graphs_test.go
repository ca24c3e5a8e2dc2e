package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/admin/activity"
)

func TestGraphsTellUnknownFromZero(t *testing.T) {
	now := time.Date(2030, 1, 1, 12, 0, 15, 0, time.UTC)
	span := activity.Last(4*time.Minute, time.Minute, now)
	series := activity.Series{Since: span.At(1).Add(30 * time.Second), Samples: []sample{{}, {Reads: 60, Used: 1 << 30}, {}, {Reads: 60}}}
	graphs := timeline{span, series, now}.graphs()

	requests := graphs[0].Lines[0]
	require.Equal(t, "–|2/s|0/s|4/s", requests.Readings, "the first and the last minute are incomplete")
	require.Equal(t, "M1 50.0L1.5 50.0L2.5 100.0L3.5 0.0h.5", requests.Stroke)
	require.Equal(t, "120", requests.Total)
	require.Equal(t, "1.14/s", requests.Summary, "120 requests in 105 seconds")
	require.Empty(t, graphs[2].Lines[0].Stroke)
	require.Equal(t, "–|1 GiB|1 GiB|1 GiB", graphs[4].Lines[0].Readings)
}

func TestTheAxisFitsThePeak(t *testing.T) {
	for _, u := range []unit{{base: 1000}, {base: 1024}} {
		for peak := 0.001; peak < 1e18; peak *= 1.1 {
			require.InDelta(t, 1.5, u.roundUp(peak)/peak, 0.5)
		}
	}
}
