package objectd

import (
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
			notes.recordLease(index.Serve{Epoch: chain.Epoch{N: epoch}, Until: now})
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
