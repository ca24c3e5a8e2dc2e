package standby

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate"
	"catena/cmd/internal/replicate/replica"
	"catena/cmd/internal/replicate/rule"
)

var (
	unreadable = adminapi.SiteHealth{HasUnreadable: true}
	damaged    = adminapi.SiteHealth{Damaged: 1, DamagedKeys: []string{"data/key"}}
)

// feel sets what the status of the site says about its data. Nil makes it report none, like release 0.4.
func (s *site) feel(h *adminapi.SiteHealth) {
	if h == nil {
		s.health.last.Store(&healthReading{expires: time.Now().Add(time.Hour)})
		return
	}
	s.facts.Store(h)
	s.health.last.Store(nil)
}

func (s *site) changeSource(q adminapi.ChangeSource) error { return s.ChangeSource(s.t.Context(), q) }

func (s *site) awaitState(state string) {
	s.t.Helper()
	s.sendUntil(func() bool { return s.status().Source.State == state })
}

func (s *site) awaitReport(bucket string, holds func(adminapi.ReplicationStatus) bool) {
	s.t.Helper()
	require.Eventually(s.t, func() bool {
		all, err := s.cfg.Replications.Reports(s.t.Context(), bucket)
		return err == nil && len(all) == 1 && holds(all[0])
	}, patience, 20*time.Millisecond)
}

func TestNeitherSiteCallsACopyCompleteThatCannotBeRead(t *testing.T) {
	for readable, h := range map[string]adminapi.SiteHealth{adminapi.ReadableNo: unreadable, adminapi.ReadableDamaged: damaged} {
		t.Run(readable, func(t *testing.T) {
			a, b := newPair(t, "key")
			b.feel(&h)
			a.sendUntil(func() bool { return a.status().Source.Readable == readable })
			require.Zero(t, a.status().Source.CompleteUpTo)
			require.Zero(t, b.status().Standby.CompleteUpTo)
			a.awaitReport("data", func(r adminapi.ReplicationStatus) bool {
				return r.Readable == readable && r.CompleteUpTo.IsZero() && r.State == adminapi.ReplicationFailing
			})
			require.Equal(t, readable, a.verifyData("data").Readable)
			require.ErrorContains(t, a.changeSource(adminapi.ChangeSource{Action: adminapi.HandOver}), "Run `catena status` there")
			a.put("data", "still writable")

			b.feel(&adminapi.SiteHealth{})
			b.awaitCopy(a)
			require.NotZero(t, a.status().Source.CompleteUpTo)
			b.feel(&h)
			require.Equal(t, readable, b.promote(adminapi.PromoteRequest{}).Readable)
		})
	}
}

func TestAStandbyShowsTheHealthOfItsSource(t *testing.T) {
	a, b := newPair(t, "key")
	a.feel(&damaged)
	a.recoveries.Add(1)
	a.sendUntil(func() bool { return b.status().Standby.IsSourceHeld })
	st := b.status().Standby
	require.Equal(t, damaged.DamagedKeys, st.SourceHealth.DamagedKeys)
	require.NotZero(t, st.WasCompleteUpTo)
}

func TestAHandoverIsCancelledIfTheStandbyBreaks(t *testing.T) {
	a, b := newPair(t, "key")
	require.NoError(t, a.changeSource(adminapi.ChangeSource{Action: adminapi.HandOver}))
	b.feel(&unreadable)
	a.sendUntil(func() bool { return len(a.status().Source.Problems) > 0 || b.status().Standby.HasHandedOver })
	require.False(t, b.status().Standby.HasHandedOver)
	require.Equal(t, adminapi.SiteHandingOver, a.status().Source.State)

	a.sender.unhealthySince = a.sender.unhealthySince.Add(-unhealthyGrace)
	a.awaitState(adminapi.SiteSending)
	a.put("data", "writable again")
}

func TestAHandoverWaitsForHealthFromAfterTheLastWrite(t *testing.T) {
	a, b := newPair(t, "key")
	b.health.last.Store(&healthReading{health: &adminapi.SiteHealth{Checked: now().Add(-time.Minute)}, expires: time.Now().Add(time.Hour)})
	require.NoError(t, a.changeSource(adminapi.ChangeSource{Action: adminapi.HandOver}))
	a.sender.step(t.Context())
	drained := time.Now().Add(settleTime)
	a.sendUntil(func() bool { return b.status().Standby.CompleteUpTo.After(drained) })
	require.False(t, b.status().Standby.HasHandedOver)

	b.feel(&adminapi.SiteHealth{})
	a.awaitState(adminapi.SiteHandedOver)
	require.True(t, b.status().Standby.IsFinal)
}

func TestDamagedObjectsCanBeLeftBehind(t *testing.T) {
	a, b := newPair(t, "key")
	b.feel(&damaged)
	require.NoError(t, a.changeSource(adminapi.ChangeSource{Action: adminapi.HandOver, LeaveFailed: true}))
	a.awaitState(adminapi.SiteHandedOver)
	st := b.promote(adminapi.PromoteRequest{})
	require.False(t, st.IsFinal)
	require.Contains(t, st.Except.String(), "data/key")
}

func TestAHandoverToAStandbyWithoutHealthIsNotCalledChecked(t *testing.T) {
	a, b := newPair(t, "key")
	b.feel(nil)
	require.NoError(t, a.changeSource(adminapi.ChangeSource{Action: adminapi.HandOver}))
	a.awaitState(adminapi.SiteHandedOver)
	require.Equal(t, adminapi.ReadableUnknown, a.status().Source.Readable)
}

func TestASourceWithoutHealthCannotHandOverToABrokenStandby(t *testing.T) {
	a, b := newPair(t, "key")
	b.feel(&unreadable)
	final := replica.Progress{After: a.sender.seen, CompleteUpTo: now(), HasHandedOver: true, IsFinal: true}
	_, err := a.sender.client.Call(t.Context(), replica.OpProgress, replica.Call{Progress: final})
	require.ErrorContains(t, err, "cannot read")
}

func TestASingleReplicaReportsItsHealthAndItsLosses(t *testing.T) {
	t.Parallel()
	a, b := newSite(t, "a"), newSite(t, "b")
	a.fill("data", "key")
	a.fillLarge()
	for _, bucket := range []string{"data", "locked"} {
		r := rule.Replication{Bucket: bucket, Rules: rule.Rules{{}}, Target: rule.Target{Endpoint: b.endpoint, Bucket: bucket, AccessKey: b.admin.ID}}
		_, err := a.cfg.Replications.Put(t.Context(), r, b.admin.Secret, replicate.PutOptions{})
		require.NoError(t, err)
	}
	isComplete := func(r adminapi.ReplicationStatus) bool {
		return r.Readable == adminapi.ReadableYes && !r.CompleteUpTo.IsZero()
	}
	a.awaitReport("data", isComplete)
	a.awaitReport("locked", isComplete)

	b.feel(&damaged)
	a.awaitReport("data", func(r adminapi.ReplicationStatus) bool {
		return r.Readable == adminapi.ReadableDamaged && r.CompleteUpTo.IsZero()
	})
	require.Equal(t, adminapi.ReadableYes, a.verifyData("locked").Readable)

	b.giveUpChunks()
	b.feel(&adminapi.SiteHealth{HasLost: true})
	for _, bucket := range []string{"data", "locked"} {
		a.awaitReport(bucket, func(r adminapi.ReplicationStatus) bool { return r.Health.HasLost && isComplete(r) })
	}
	b.requireReadableLike(a)
}
