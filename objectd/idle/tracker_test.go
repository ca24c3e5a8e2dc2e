package idle

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAllUsersWaitForOneWake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disks := New()
		var woken atomic.Int64
		for range 4 {
			disks.OnWake(func() { time.Sleep(30 * time.Second); woken.Add(1) })
		}
		time.Sleep(RestAfter - time.Second)
		require.False(t, disks.IsBusy())
		require.NoError(t, disks.Await(t.Context()))
		require.Zero(t, woken.Load())

		time.Sleep(RestAfter + time.Second)
		require.False(t, disks.IsAwake())
		require.NotZero(t, disks.RestingSince())
		began := time.Now()
		var users sync.WaitGroup
		for range 50 {
			users.Go(func() {
				if disks.Await(t.Context()) != nil || woken.Load() != 4 {
					t.Error("the disks are not awake")
				}
			})
		}
		users.Wait()
		require.Equal(t, 30*time.Second, time.Since(began))
		require.True(t, disks.IsBusy())
	})
}

func TestAWakeLeavesADiskThatHangsBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disks := New()
		disks.OnWake(func() { <-t.Context().Done() })
		time.Sleep(2 * RestAfter)
		began := time.Now()
		impatient, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, disks.Await(impatient), context.DeadlineExceeded)
		require.False(t, disks.IsAwake())
		require.NoError(t, disks.Await(t.Context()))
		require.Equal(t, SpinUp, time.Since(began))
		require.True(t, disks.IsAwake())
	})
}

func TestRecurringWorkWaitsForTheDailyCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disks := New()
		go disks.RunDailyCheck(t.Context(), time.Now)
		midnight := time.Now().Truncate(day)
		for days := range uint64(3) {
			time.Sleep(6 * time.Hour)
			require.NoError(t, disks.AwaitBusy(t.Context()))
			midnight = midnight.Add(day)
			require.WithinRange(t, time.Now(), midnight, midnight.Add(clockEvery+BusyFor))
			disks.NoteChange(Bookkeeping(t.Context()))
			synctest.Wait()
			n, _ := disks.Changes()
			require.Equal(t, days+1, n)
		}
	})
}

func TestANodeOfAClusterIsAlwaysBusy(t *testing.T) {
	var disks *Tracker
	disks.Use()
	disks.RunDailyCheck(t.Context(), time.Now)
	require.NoError(t, disks.Await(t.Context()))
	require.True(t, disks.IsBusy() && disks.IsAwake())
	_, ok := disks.Changes()
	require.False(t, ok)
}
