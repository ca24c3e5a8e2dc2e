package standby

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

func TestAClockThatJumpsAheadFreesNothing(t *testing.T) {
	a, b := newPair(t, "key")
	// To the sweeper, an old record looks like a jump of the clock.
	require.NoError(t, sweptRecord.write(t.Context(), b.records, new(now().Add(-time.Hour))))
	a.remove("data", "key")
	b.awaitCopy(a)
	time.Sleep(testKeep)
	require.Len(t, b.sweepNow().Versions, 1)

	b.lastSweep.Store(new(time.Now().Add(-time.Hour))) // it catches up as time passes
	require.Empty(t, b.sweepNow().Versions)
}

func TestAReturnClaimsNothingThatArrivedWhileTheClockWasAhead(t *testing.T) {
	t.Parallel()
	a, b := newSite(t, "a"), newSite(t, "b")
	a.fill("data")
	b.pairWith(a, time.Hour, false)
	claimed := b.status().Standby.CompleteUpTo
	_, err := reportRecord.update(t.Context(), b.records, func(r *progressReport) (*progressReport, error) {
		r.Latest = now().Add(10 * time.Minute)
		return r, nil
	})
	require.NoError(t, err)
	b.reports.lastLogged = progressReport{} // so the log gets the next report
	b.awaitCopy(a)
	require.True(t, b.status().Standby.CompleteUpTo.After(claimed))
	require.False(t, b.promote(adminapi.PromoteRequest{At: now()}).CompleteUpTo.After(claimed))
}

func TestAReturnFindsWhatArrivedAfterAClockWasAhead(t *testing.T) {
	t.Parallel()
	a, b := newSite(t, "a"), newSite(t, "b")
	a.fill("data", "before")
	b.pairWith(a, time.Hour, false)
	b.skew.Store(int64(10 * time.Minute))
	a.put("data", "during")
	a.sendUntil(func() bool { return len(b.keys("data")) == 2 })
	b.skew.Store(0)
	a.put("data", "after")
	a.sendUntil(func() bool { return len(b.keys("data")) == 3 })

	found := b.promotionProblems(adminapi.PromoteRequest{At: now()})
	require.Equal(t, []string{"after", "before"}, b.keys("data"))
	require.Len(t, found, 1)
	require.Contains(t, found[0], "arrived while a clock")
}
