package objectd

import (
	"math"
	"testing"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"

	"github.com/stretchr/testify/require"
)

func TestTailHoldsWhatMayBeRead(t *testing.T) {
	var notes tailNotes
	var now chain.Instant
	serve := func(epoch uint64, seconds int) {
		for range seconds {
			now = now.Add(chain.Second)
			notes.recordLease(index.Serve{Epoch: chain.Epoch{N: epoch}, Until: now}, now)
		}
	}
	hold := func(content chain.ID128) bool {
		res := tablet.Result{Status: tablet.StatusOK}
		notes.apply(&tablet.Query{Ask: tablet.AskHold{Content: content}}, &res, now)
		return res.Status == tablet.StatusOK
	}
	isHeld := func() bool {
		page := &tablet.ReleasesResult{Items: []tablet.ReleaseItem{{Release: tablet.Release{Layout: tablet.Layout{Blob: chain.BlobID{1}}}}}}
		notes.apply(&tablet.Query{Ask: tablet.AskReleases{HoldMs: tablet.MaxHoldMs}}, &tablet.Result{Releases: page}, now)
		return page.Items[0].Held
	}
	requireTwoMinutes := func(epoch uint64, why string) {
		serve(epoch, 119)
		require.True(t, isHeld(), why)
		serve(epoch, 2)
		require.False(t, isHeld(), why)
	}
	requireTwoMinutes(1, "a new tail, also that of a child")
	serve(2, 1)
	require.False(t, isHeld(), "it has stayed the tail")
	requireTwoMinutes(4, "epoch 3 may have had another tail")
	now = now.Add(60 * chain.Second)
	requireTwoMinutes(4, "it has refused renewals without a lease")

	for i := range maxHolds {
		require.True(t, hold(chain.ID128{1, byte(i >> 8), byte(i)}))
	}
	require.False(t, hold(chain.ID128{2}))
	require.True(t, hold(chain.ID128{1}), "a renewal needs no room")
	requireTwoMinutes(4, "a hold")
	require.Empty(t, notes.holds)
}

// Regression: a sole member's lease never expires, and it held all releases until then.
func TestSoleMemberStopsHoldingReleases(t *testing.T) {
	var notes tailNotes
	at := func(seconds int64) chain.Instant { return chain.Instant(seconds * chain.Second) }
	isHeld := func(since int64) bool {
		items := make([]tablet.ReleaseItem, 1)
		notes.setHeld(items, at(since))
		return items[0].Held
	}
	endless := index.Serve{Until: math.MaxInt64}
	notes.recordLease(endless, at(10))
	require.True(t, isHeld(9))
	require.False(t, isHeld(11))
	notes.recordLease(endless, at(100))
	require.False(t, isHeld(11), "there was no gap")
	notes.recordLease(index.Serve{}, at(200))
	notes.recordLease(endless, at(300))
	require.True(t, isHeld(299), "the lease was revoked")
}

func TestTailKnowsWhichUploadsReceiveAPart(t *testing.T) {
	var notes tailNotes
	id, now := chain.ID128{1}, chain.Instant(chain.Second)
	notes.recordLease(index.Serve{Until: math.MaxInt64}, now)
	isReceivingAfter := func(seconds int64, ask tablet.Ask) bool {
		notes.apply(&tablet.Query{Ask: ask}, &tablet.Result{}, now)
		now = now.Add(seconds * chain.Second)
		page := &tablet.UnfinishedResult{Uploads: []tablet.UnfinishedUpload{{ID: id}}}
		notes.apply(&tablet.Query{Ask: tablet.AskUnfinished{HoldMs: 30_000}}, &tablet.Result{Unfinished: page}, now)
		return page.Uploads[0].Receiving
	}
	for _, ask := range []tablet.Ask{tablet.AskTime{}, tablet.AskUpload{Upload: id}, tablet.AskHold{Content: id}} { // the first is for a new tail
		require.True(t, isReceivingAfter(29, ask), "%T", ask)
		require.False(t, isReceivingAfter(2, tablet.AskTime{}), "%T", ask)
	}
	require.False(t, isReceivingAfter(1, tablet.AskUpload{Upload: id, Max: 1000}), "quotas list the parts of all uploads")
	require.False(t, isReceivingAfter(1, tablet.AskUpload{Upload: chain.ID128{2}}))
}
