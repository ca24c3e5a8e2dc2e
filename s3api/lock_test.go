package s3api

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/objects"
	"catena/s3api/s3err"
)

func TestHeaderLock(t *testing.T) {
	now := func() time.Time { return time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC) }
	l, err := parseLockHeaders(request(lockModeHeader, "COMPLIANCE", retainUntilHeader, "2030-01-01T02:00:00.0001+01:00", legalHoldHeader, "OFF"), now)
	require.NoError(t, err)
	until := now().Add(time.Hour + time.Millisecond)
	require.Equal(t, objects.Lock{Retention: objects.Retention{Mode: objects.Compliance, Until: until}, Hold: objects.HoldOff}, l)

	const future = "2031-01-01T00:00:00Z"
	for _, headers := range [][]string{
		{legalHoldHeader, "yes"}, {legalHoldHeader, ""}, {lockModeHeader, "GOVERNANCE"}, {retainUntilHeader, future},
		{lockModeHeader, "strict", retainUntilHeader, future},
		{lockModeHeader, "", retainUntilHeader, future},
		{lockModeHeader, "GOVERNANCE", retainUntilHeader, "2031-01-01"},
		{lockModeHeader, "GOVERNANCE", retainUntilHeader, "2030-01-01T00:00:00Z"},
		{lockModeHeader, "GOVERNANCE", retainUntilHeader, "9999-12-31T23:00:00-02:00"},
	} {
		_, err := parseLockHeaders(request(headers...), now)
		require.True(t, s3err.Is(err, s3err.InvalidArgument), "%v: %v", headers, err)
	}
}

func TestNeedsUpgradeNamesTheCommand(t *testing.T) {
	require.Contains(t, errorOf(request(), &objects.Error{Kind: objects.KindNeedsUpgrade}).Message, "`catena upgrade`")
}
