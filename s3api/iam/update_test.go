package iam

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/s3api/objects"
	"catena/s3api/stage"
)

func TestConflictingUpdatesAreSerialized(t *testing.T) {
	withGateways(t, func(t *testing.T, a, b *gateway) {
		user, _ := a.addUser("alice")
		a.latency, b.latency = time.Millisecond, time.Millisecond
		var wg sync.WaitGroup
		for range 50 {
			for _, g := range []*gateway{a, b} {
				wg.Go(func() { assert.NoError(t, g.Update(t.Context(), nil, edit(user, touch))) })
			}
		}
		wg.Wait()
		require.Equal(t, 100, a.latest().ByID(user.ID).LastVersion)
		require.Empty(t, a.records(reservationRecord))
	})
}

func TestLostReplyDoesNotRepeatATransaction(t *testing.T) {
	for _, kind := range []objects.Kind{objects.KindUnknown, objects.KindConflict} {
		withGateways(t, func(t *testing.T, a, b *gateway) {
			user, _ := a.addUser("alice")
			a.afterCommit = &objects.Error{Kind: kind}
			a.update(edit(user, touch))
			require.Equal(t, 1, b.latest().ByID(user.ID).LastVersion)
		})
	}
}

func TestFloodDoesNotStarveARevocation(t *testing.T) {
	withGateways(t, func(t *testing.T, a, b *gateway) {
		user, key := a.addUser("flooder")
		_, adminKey := a.addUser("admin")
		flooder, admin := a.identity(key), a.identity(adminKey)
		a.latency, b.latency = 5*time.Millisecond, 15*time.Millisecond
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer cancel()
		for range 2 * maxQueued {
			wg.Go(func() {
				for stage.SleepInSlot(ctx, 50*time.Millisecond) == nil {
					_ = a.Update(ctx, flooder, edit(user, touch))
				}
			})
		}
		time.Sleep(100 * time.Millisecond)
		for g, limit := range map[*gateway]time.Duration{a: 50 * time.Millisecond, b: 2 * time.Second} {
			began := time.Now()
			require.NoError(t, g.Update(ctx, admin, edit(user, deactivate)))
			require.Less(t, time.Since(began), limit)
		}
	})
}

func TestAbandonedReservationExpires(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		a.overwrite(reservationRecord, "crashed")
		began := time.Now()
		a.addUser("alice")
		a.addUser("bob")
		require.InDelta(t, reservationLifetime.Seconds(), time.Since(began).Seconds(), 0.1)
	})
}

func TestQuotasDoNotPreventARevocation(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		user, _ := a.addUser("alice")
		tx := &Tx{Snapshot: a.latest().clone()}
		grow := func(n int) error { return edit(user, func(e *Entity) { e.Description = strings.Repeat("x", n) })(tx) }
		require.Equal(t, LimitExceeded, codeOf(grow(maxRecordBytes)))
		tx.add("count/"+namePrefix(KindUser, firstAccount), KindUser.Quota()-1)
		require.Equal(t, LimitExceeded, codeOf(tx.Put(NewEntity(KindUser, firstAccount, "/", "bob", time.Now()))))
		require.NoError(t, grow(1))
		tx.add("bytes/"+firstAccount, maxAccountBytes)
		require.Equal(t, LimitExceeded, codeOf(grow(2)))
		require.NoError(t, edit(user, func(e *Entity) { e.Keys[0].Active, e.Keys[0].Epoch = false, 10 })(tx))
	})
}

func TestCostOfAChangeDoesNotGrowWithUsers(t *testing.T) {
	withGateways(t, func(t *testing.T, a, b *gateway) {
		user, _ := a.addUser("alice")
		cost := func() float64 {
			return testing.AllocsPerRun(5, func() {
				a.update(edit(user, touch))
				b.latest()
			})
		}
		small := cost()
		for batch := range 20 {
			a.update(func(tx *Tx) error {
				for i := range 500 {
					require.NoError(t, tx.Put(NewEntity(KindUser, firstAccount, "/", fmt.Sprint(batch, "-", i), time.Now())))
				}
				return nil
			})
		}
		require.Less(t, cost(), 2*small)
	})
}
