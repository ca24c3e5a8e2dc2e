package standby

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/objects"
)

func TestARecoveryOfTheStandbyReopensAHandover(t *testing.T) {
	a, b := newPair(t, "key")
	require.NoError(t, a.ChangeSource(t.Context(), adminapi.ChangeSource{Action: adminapi.HandOver}))
	isFinal := func() bool { return b.status().Standby.IsFinal }
	a.sendUntil(isFinal)

	recovered := time.Now()
	b.recoveries.Add(1)
	require.False(t, isFinal())
	require.Zero(t, b.status().Standby.CompleteUpTo)
	require.NotZero(t, b.status().Standby.WasCompleteUpTo)
	a.sender.step(t.Context())
	require.Equal(t, adminapi.SiteHandingOver, a.status().Source.State)

	a.sendUntil(isFinal)
	require.True(t, a.report().Compared.Started.After(recovered))
}

func TestAnOlderSourceSendsNothingBeforeItsFirstRound(t *testing.T) {
	a, b := newPair(t, "key")
	older, err := confirmedRecord.read(t.Context(), a.records)
	require.NoError(t, err)
	b.awaitCopy(a)
	b.awaitCopy(a)

	// A pause replaces the copier, as a restart does.
	require.NoError(t, a.cfg.Replications.SetPaused(t.Context(), "data", "", true))
	require.NoError(t, confirmedRecord.write(t.Context(), a.records, older))
	a.remove("data", "key")
	require.NoError(t, a.cfg.Replications.SetPaused(t.Context(), "data", "", false))
	require.Eventually(t, func() bool { return strings.Contains(a.report().Error, "older state") }, patience, 20*time.Millisecond)

	a.sender.step(t.Context())
	require.Equal(t, adminapi.ReplicationHeld, a.report().State)
	require.Equal(t, []string{"key"}, b.keys("data"))
}

// rolledBack returns a source that has lost the bucket "late", has noticed that, and has then restarted.
func rolledBack(t *testing.T) (a, b *site) {
	a, b = newPair(t)
	ctx := t.Context()
	older, err := confirmedRecord.read(ctx, a.records)
	require.NoError(t, err)
	a.fill("late", "key")
	b.awaitCopy(a)
	b.awaitCopy(a)

	require.NoError(t, a.removeReplications(ctx, func(r *rule.Replication) bool { return r.Bucket == "late" }))
	a.remove("late", "key")
	require.NoError(t, a.s3.RemoveBucket(ctx, "late"))
	require.NoError(t, confirmedRecord.write(ctx, a.records, older))
	a.sender.step(ctx)
	require.Equal(t, []string{"late"}, a.status().Source.LostBuckets)
	a.sender.disconnect()
	*a.sender = sender{Service: a.Service}
	return a, b
}

func TestAHoldOutlastsANewAddressOfTheStandby(t *testing.T) {
	a, b := rolledBack(t)
	ctx := t.Context()
	keys, err := b.accept(a.status().Identity, false)
	require.NoError(t, err)
	address := strings.Replace(b.endpoint, "127.0.0.1", "localhost", 1)
	require.NoError(t, a.Pair(ctx, adminapi.Pairing{Endpoint: address, Keys: keys}))
	for range 3 {
		a.sender.step(ctx)
		require.Equal(t, []string{"key"}, b.keys("late"))
	}

	require.NoError(t, a.cfg.Replications.ResumeAndOverwrite(ctx, "data", ""))
	b.awaitCopy(a)
	require.Equal(t, []string{"late"}, b.onlyCopies())
}

func TestAHoldThatEndsWithItsBucketLeavesOnlyCopies(t *testing.T) {
	a, b := rolledBack(t)
	require.NoError(t, a.s3.RemoveBucket(t.Context(), "data"))
	b.awaitCopy(a)
	require.Equal(t, []string{"late"}, b.onlyCopies())
}

// report returns the state of the site's only replication.
func (s *site) report() adminapi.ReplicationStatus {
	reports, err := s.cfg.Replications.Reports(s.t.Context(), "")
	require.NoError(s.t, err)
	require.Len(s.t, reports, 1)
	return reports[0]
}

func TestASenderThatReturnsUndoesTheCatalogOfAnother(t *testing.T) {
	a, b := newPair(t)
	require.NoError(t, a.s3.SuspendVersioning(t.Context(), "data"))
	b.awaitCopy(a)

	other := &sender{Service: a.Service}
	defer other.disconnect()
	require.NoError(t, a.s3.EnableVersioning(t.Context(), "data"))
	other.step(t.Context())
	copied, err := b.cfg.Backend.Bucket(t.Context(), "data")
	require.NoError(t, err)
	require.Equal(t, objects.VersioningEnabled, copied.Versioning)

	require.NoError(t, a.s3.SuspendVersioning(t.Context(), "data"))
	b.awaitCopy(a)
	copied, err = b.cfg.Backend.Bucket(t.Context(), "data")
	require.NoError(t, err)
	require.Equal(t, objects.VersioningSuspended, copied.Versioning)
}

// A gateway that has lost the system tablet may still finish sending an old catalog. Its progress report then comes too late.
func TestASenderUndoesACatalogThatHadNoReport(t *testing.T) {
	a, b := newPair(t)
	ctx := t.Context()
	require.NoError(t, a.s3.EnableVersioning(ctx, "data"))
	late := &sender{Service: a.Service}
	defer late.disconnect()
	out, err := outboundRecord.read(ctx, a.records)
	require.NoError(t, err)
	require.NoError(t, late.connect(ctx, out))
	old, err := late.readCopyState(ctx, out)
	require.NoError(t, err)
	require.NoError(t, a.s3.SuspendVersioning(ctx, "data"))
	b.awaitCopy(a)

	require.NoError(t, late.sendCatalog(ctx, out, &old, new(problems)))
	copied, err := b.cfg.Backend.Bucket(ctx, "data")
	require.NoError(t, err)
	require.Equal(t, objects.VersioningEnabled, copied.Versioning)

	b.awaitCopy(a)
	copied, err = b.cfg.Backend.Bucket(ctx, "data")
	require.NoError(t, err)
	require.Equal(t, objects.VersioningSuspended, copied.Versioning)
}
