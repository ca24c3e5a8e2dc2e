package gauge

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAnUnknownOrFutureTimeHasNoAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		require.Equal(t, 90.0, Age(time.Now().Add(-90*time.Second)))
		require.Zero(t, Age(time.Now().Add(time.Second)))
		require.Zero(t, Age(time.Time{}))
	})
}

func TestAnUnknownTimeHasTheTimestampZero(t *testing.T) {
	require.Equal(t, 1.5, Timestamp(time.UnixMilli(1500)))
	require.Zero(t, Timestamp(time.Time{}))
}
