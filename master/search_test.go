package master

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/master/state"
)

// searchTime is how long each search takes in withSlowSearch.
const searchTime = 3 * time.Second

// withSlowSearch calls f during a search that has found moves off the last of five stores.
func withSlowSearch(t *testing.T, f func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w, found := newWorld(t, 5), make(chan struct{}, 1)
		w.findMoves = func(st *state.State, obs state.Observed) state.Moves {
			moves := state.FindMoves(st, obs)
			if !moves.IsEmpty() && !st.Store(storeID(5)).Stays() {
				signal(found)
				time.Sleep(searchTime)
			}
			return moves
		}
		w.start()
		defer w.stop()
		w.waitFor("all chains are complete", time.Minute, w.full)
		require.NoError(t, w.srv.do(t.Context(), state.Command{Intent: &state.SetIntent{Stores: []chain.StoreID{storeID(5)}, Intent: chain.IntentDrain}}))
		w.waitFor("a search finds moves", time.Minute, func() bool { return len(found) > 0 })
		f(t, w)
	})
}

func (w *world) isEmpty(store int) bool {
	return !slices.ContainsFunc(w.srv.newest().Chains, func(c *state.Chain) bool { return c.HasMember(storeID(store)) })
}

func TestAFailoverDoesNotWaitForTheSearch(t *testing.T) {
	withSlowSearch(t, func(t *testing.T, w *world) {
		w.fail(storeID(4))
		synctest.Wait()
		require.True(t, w.isEmpty(4))
		w.waitFor("the drain ends", time.Minute, func() bool { return w.isEmpty(5) })
	})
}

func TestMovesHappenAlthoughTheStateChangesDuringEachSearch(t *testing.T) {
	withSlowSearch(t, func(t *testing.T, w *world) {
		w.waitFor("the drain ends", time.Minute, func() bool {
			require.NoError(t, w.srv.do(t.Context(), state.Command{Pause: new(false)}))
			time.Sleep(searchTime / 4)
			return w.isEmpty(5)
		})
	})
}

func TestAPauseDiscardsARunningSearch(t *testing.T) {
	withSlowSearch(t, func(t *testing.T, w *world) {
		require.NoError(t, w.srv.do(t.Context(), state.Command{Pause: new(true)}))
		version := w.srv.Version()
		time.Sleep(2 * searchTime)
		require.Equal(t, version, w.srv.Version())
	})
}
