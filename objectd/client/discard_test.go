package client

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/tablet"

	"github.com/stretchr/testify/require"
)

// Discards continue after their context ends, until the client is closed.
func TestDiscardRunsInTheBackgroundUntilClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{m: cmap()}
		removed := make(chan struct{}, 4)
		n.remove = func(context.Context) error { removed <- struct{}{}; return nil }
		c := newClient(t, n)
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		c.Discard(ctx, []tablet.Extent{{Chain: 10}, {Chain: 11}, {Chain: 10}})
		synctest.Wait()
		require.Len(t, removed, 2, "one removal per chain")
		n.remove = func(ctx context.Context) error { return refusal(chain.RefusedNotReady) }
		c.Discard(ctx, []tablet.Extent{{Chain: 10}})
		began := time.Now()
		c.Close()
		require.Zero(t, time.Since(began))
		c.Discard(ctx, []tablet.Extent{{Chain: 10}}) // has no effect after Close
	})
}

// Each of thousands of copies that were aborted together removed its chunks by itself. All writes waited for 20 s.
func TestDiscardsOfAChainRunOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{m: cmap()}
		var running, calls atomic.Int32
		n.remove = func(context.Context) error {
			calls.Add(1)
			require.EqualValues(t, 1, running.Add(1))
			time.Sleep(time.Millisecond)
			running.Add(-1)
			return nil
		}
		c := newClient(t, n)
		for range 10 * maxDiscard {
			c.Discard(t.Context(), []tablet.Extent{{Chain: 10}})
		}
		time.Sleep(time.Second)
		require.InDelta(t, 10, calls.Load(), 1)
	})
}

// Regression: chunks that were discarded during an outage of their chain stayed for a day.
func TestDiscardsOutlastAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, back := &fakeNode{m: cmap()}, time.Now().Add(time.Minute)
		var removed atomic.Int32
		n.remove = func(context.Context) error {
			if time.Now().Before(back) {
				return refusal(chain.RefusedNotReady)
			}
			removed.Add(1)
			return nil
		}
		newClient(t, n).Discard(t.Context(), []tablet.Extent{{Chain: 10}})
		time.Sleep(2 * time.Minute)
		require.EqualValues(t, 1, removed.Load())
	})
}
