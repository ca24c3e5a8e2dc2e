package standby

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/tablet"
	"catena/cmd/internal/manage/adminapi"
	"catena/objectd/idle"
	"catena/s3api/cluster"
)

// countingIndex notes changes, as the index of a single server does.
type countingIndex struct {
	cluster.Index
	disks    *idle.Tracker
	commands *atomic.Int64
}

func (x countingIndex) Do(ctx context.Context, owner []byte, cmd tablet.Command) (tablet.Answer, error) {
	x.commands.Add(1)
	defer x.disks.NoteChange(ctx)
	return x.Index.Do(ctx, owner, cmd)
}

// newSinglePair is like newPair for single servers, and returns once the source only renews its report.
func newSinglePair(t *testing.T) (a, b *site) {
	t.Parallel()
	a, b = newSiteWith(t, "a", idle.New()), newSiteWith(t, "b", idle.New())
	a.fill("data", "key")
	b.follow(a)
	b.awaitCopy(a)
	b.awaitRest(a)
	return a, b
}

func (s *site) awaitRest(source *site) {
	source.sendUntil(func() bool { return source.sender.reportsDue == 0 && s.reports.unsaved.Load() != nil })
}

func (s *site) storedReport() *progressReport {
	c, err := reportRecord.read(s.t.Context(), s.records)
	require.NoError(s.t, err)
	return c
}

func TestIdleSitesAdvanceTheirClaimWithoutAWrite(t *testing.T) {
	a, b := newSinglePair(t)
	a.sendUntil(func() bool { // comparisons follow the pairing for some time
		commands, began := a.commands.Load()+b.commands.Load(), time.Now()
		for range 3 {
			a.sender.appliedAt = time.Time{} // as after reapplyEvery
			b.awaitCopy(a)
		}
		isCurrent := a.status().Source.CompleteUpTo.After(began) && b.status().Standby.LastContact.After(began)
		return isCurrent && commands == a.commands.Load()+b.commands.Load()
	})

	current := b.status().Standby.CompleteUpTo
	require.True(t, b.storedReport().CompleteUpTo.Before(current))
	require.Equal(t, current, b.promote(adminapi.PromoteRequest{}).CompleteUpTo)
}

func TestARollbackOfASourceToItsLastRestIsNoticed(t *testing.T) {
	a, b := newSinglePair(t)
	older, err := confirmedRecord.read(t.Context(), a.records)
	require.NoError(t, err)
	a.addUser("late") // this change causes no others
	a.sender.step(t.Context())
	b.awaitRest(a)

	require.NoError(t, confirmedRecord.write(t.Context(), a.records, older))
	a.sender.step(t.Context())
	require.Equal(t, adminapi.ReplicationHeld, a.report().State)
}

func TestARollbackOfAStandbyToItsLastRestIsNoticed(t *testing.T) {
	a, b := newSinglePair(t)
	older := b.storedReport()
	a.put("data", "late")
	b.awaitCopy(a)
	b.awaitRest(a)

	require.NoError(t, reportRecord.write(t.Context(), b.records, older))
	b.reports.unsaved.Store(nil)
	m, err := checkPosition(t.Context(), a.records, a.sender.client, a.sender.connected.Pairing)
	require.NoError(t, err)
	require.True(t, m.isStandbyOlder)
}

func TestARenewalThatWithdrawsAClaimIsStored(t *testing.T) {
	_, b := newSinglePair(t)
	c := *b.storedReport()
	c.CompleteUpTo, c.Received = time.Time{}, now()
	require.NoError(t, b.reports.add(t.Context(), c, true))
	require.Zero(t, b.storedReport().CompleteUpTo)
	require.Zero(t, b.status().Standby.CompleteUpTo)

	c.Number++
	require.Error(t, b.reports.add(t.Context(), c, true))
}
