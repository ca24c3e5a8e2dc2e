package master

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/master/state"

	"github.com/stretchr/testify/require"
)

// The grace period of a former member continues across restarts.
func TestFormerMembersAreDiscardedAfterTheirTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		w.waitFor("full", time.Second, w.full)
		require.NoError(t, w.srv.SetFactor(t.Context(), 2))
		noted := func() bool {
			n := 0
			for _, c := range w.srv.newest().Chains {
				for _, f := range c.Former {
					if f.UnneededMs != 0 {
						n++
					}
				}
			}
			return n == 45
		}
		w.waitFor("the chains without their third members", time.Minute, noted)
		require.True(t, w.srv.FullyReplicated(1))
		require.EqualValues(t, chain.NewestFeature, w.srv.newest().Feature)
		left := w.srv.Leftovers()
		require.Equal(t, 45, left[storeID(1)].Replicas+left[storeID(2)].Replicas+left[storeID(3)].Replicas)
		require.WithinDuration(t, time.Now().Add(24*time.Hour), left[storeID(1)].Until, time.Minute)
		for _, pause := range []time.Duration{23 * time.Hour, time.Hour} {
			w.stop()
			require.Nil(t, w.srv.Map().Discarded)
			time.Sleep(pause)
			w.start()
			time.Sleep(10 * time.Second)
		}
		defer w.stop()
		require.Len(t, w.srv.Map().Discarded, 45)
		require.Empty(t, w.srv.Leftovers())
		require.NoError(t, w.srv.SetFactor(t.Context(), 3))
		w.waitFor("full again", time.Minute, func() bool { return w.full() && len(w.srv.Map().Discarded) == 0 })
		w.check()
	})
}

// Regression: the replicas that left a new cluster first had no epoch until which they served. So a forced start could
// not tell which one was newer.
func TestTheFirstReplicasThatLeaveAreRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		w.waitFor("full", time.Second, w.full)
		require.NoError(t, w.srv.SetFactor(t.Context(), 2))
		w.waitFor("the chains without their third members", time.Minute, func() bool {
			return !slices.ContainsFunc(w.srv.newest().Chains, func(c *state.Chain) bool { return len(c.Former) == 0 })
		})
		for _, c := range w.srv.newest().Chains {
			require.Len(t, c.Served, 1)
		}
	})
}
