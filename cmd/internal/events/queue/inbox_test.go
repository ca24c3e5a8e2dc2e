package queue

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/tablet"
)

// inboxRig stands in for the pump.
type inboxRig struct {
	*inbox
	t *testing.T
}

func withInbox(t *testing.T, l limits, f func(r inboxRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := inboxRig{newInbox(l), t}
		defer r.close()
		f(r)
	})
}

// offerKey offers a row until ctx ends, and returns a channel for its result.
func (r inboxRig) offerKey(ctx context.Context, key string) chan error {
	result := make(chan error, 1)
	go func() { result <- r.hold(ctx, &tablet.Feed{}, &tablet.Change{ChangeID: tablet.ChangeID{Key: key}}) }()
	synctest.Wait()
	return result
}

// expect receives all visible messages for a minute, and checks their keys.
func (r inboxRig) expect(keys ...string) (receipts []receipt) {
	r.t.Helper()
	synctest.Wait()
	messages, _ := r.take(100, time.Minute)
	var got []string
	for _, m := range messages {
		got, receipts = append(got, m.change.Key), append(receipts, m.receipt(m.delivery))
	}
	require.ElementsMatch(r.t, keys, got)
	return receipts
}

func TestVisibility(t *testing.T) {
	withInbox(t, defaultLimits, func(r inboxRig) {
		result := r.offerKey(r.t.Context(), "a")
		first := r.expect("a")[0]
		time.Sleep(59 * time.Second)
		r.expect()
		require.Empty(r.t, r.hide(messageRef{Receipt: first, Visibility: time.Hour}))
		time.Sleep(time.Hour - time.Second)
		r.expect()
		require.Equal(r.t, refusedTooLong, r.hide(messageRef{Receipt: first, Visibility: 11 * time.Hour}))
		time.Sleep(time.Second)
		r.expect("a")
		require.Equal(r.t, refusedNotInFlight, r.hide(messageRef{Receipt: first}))
		r.expect()
		require.Empty(r.t, result)

		require.True(r.t, r.deleted(first))
		require.NoError(r.t, <-result)
		require.False(r.t, r.deleted(first))
		require.NoError(r.t, <-r.offerKey(r.t.Context(), "a"))
		require.Zero(r.t, r.countHidden())
	})
}

func TestAWaitingConsumerGetsAMessageAtOnce(t *testing.T) {
	withInbox(t, defaultLimits, func(r inboxRig) {
		got := make(chan []receivedMessage, 3)
		for range cap(got) {
			go func() { got <- r.receive(r.t.Context(), 10, time.Minute) }()
		}
		synctest.Wait()
		r.offerKey(r.t.Context(), "a")
		require.Len(r.t, got, 1)
	})
}

func TestStateOutlastsAnOffer(t *testing.T) {
	withInbox(t, defaultLimits, func(r inboxRig) {
		beforeSplit, split := context.WithCancel(r.t.Context())
		ended := r.offerKey(beforeSplit, "a")
		r.offerKey(beforeSplit, "b")
		receipts := r.expect("a", "b")
		split()
		require.Error(r.t, <-ended, "nil would remove the row")
		synctest.Wait()

		require.True(r.t, r.deleted(receipts[1]))
		r.offerKey(r.t.Context(), "a")
		require.NoError(r.t, <-r.offerKey(r.t.Context(), "b"))
		r.expect()
		time.Sleep(time.Minute)
		r.expect("a")
	})
}

func TestUndeletedMessagesAreSetAsideOnlyWhileOthersSucceed(t *testing.T) {
	withInbox(t, limits{held: 10, prefetch: 2, remembered: 10, asideAllowance: 1, undeleted: 10}, func(r inboxRig) {
		r.setMaxReceives(2)
		a := r.offerKey(r.t.Context(), "a")
		require.Empty(r.t, r.hide(messageRef{Receipt: r.expect("a")[0], IsUnsent: true}))
		for range 2 {
			r.expect("a")
			time.Sleep(time.Minute)
		}
		require.ErrorContains(r.t, <-a, "received 2 times")

		b := r.offerKey(r.t.Context(), "b")
		r.offerKey(r.t.Context(), "c")
		require.False(r.t, r.hasRoom())
		var receipts []receipt
		for range 5 {
			receipts = r.expect("b", "c")
			time.Sleep(time.Minute)
		}
		synctest.Wait()
		require.True(r.t, r.hasRoom(), "repeated messages must not keep new ones out")
		for _, rec := range receipts {
			if rec.Change.Key == "c" {
				r.deleted(rec)
			}
		}
		r.expect("b")
		time.Sleep(time.Minute)
		require.ErrorContains(r.t, <-b, "received 6 times")
	})
}

func TestDeletesOfUnknownRowsTakeBoundedMemory(t *testing.T) {
	withInbox(t, limits{remembered: 10}, func(r inboxRig) {
		for i := range 100 {
			require.False(r.t, r.deleted(receipt{Change: tablet.ChangeID{Key: fmt.Sprint(i)}}))
		}
		require.Len(r.t, r.messages, 10)
	})
}

func TestUndeletedMessagesMakeRoomAndKeepTheirCounts(t *testing.T) {
	withInbox(t, limits{held: 2, prefetch: 2, remembered: 10, undeleted: 1}, func(r inboxRig) {
		a := r.offerKey(r.t.Context(), "a")
		r.expect("a")
		time.Sleep(time.Second)
		r.offerKey(r.t.Context(), "b")
		r.expect("b")
		require.False(r.t, r.hasRoom())
		time.Sleep(time.Minute)
		require.ErrorIs(r.t, <-a, errNotDeleted)
		require.True(r.t, r.hasRoom())
		r.expect("b")
		r.offerKey(r.t.Context(), "a")
		again, _ := r.take(1, time.Minute)
		require.Equal(r.t, 2, again[0].receives)
	})
}
