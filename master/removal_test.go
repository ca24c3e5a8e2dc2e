package master

import (
	"slices"
	"testing"
	"testing/synctest"

	"catena/chain"
	"catena/master/state"

	"github.com/stretchr/testify/require"
)

// Regression: the warning about these writes came only after the removal was ordered.
func TestRemovalOfGivenUpWritesNeedsConfirmation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 4)
		w.start()
		defer w.stop()
		synctest.Wait() // nothing else reads the state now
		st := w.srv.leader().fsm.state()
		c := st.Chains[0]
		id := st.Stores[slices.IndexFunc(st.Stores, func(s *state.Store) bool { return !c.HasMember(s.ID) })].ID
		c.Former = []state.Former{{Replica: chain.ReplicaID{Store: id, Incarnation: 1}, Void: true}}
		st.Forced = []state.Forced{{Chain: c.Config.Chain}}

		p := state.Proposal{Intent: &state.SetIntent{Stores: []chain.StoreID{id}, Intent: chain.IntentRemove}}
		_, err := w.srv.Execute(t.Context(), Order{Preview: &p})
		require.NoError(t, err)
		_, err = w.srv.Execute(t.Context(), Order{Apply: &p})
		require.ErrorContains(t, err, "may have the only copies of writes that `catena recover` gave up, and a removal deletes them")
		require.Empty(t, w.srv.newest().Store(id).Intent)

		p.AcceptDataLoss = true
		_, err = w.srv.Execute(t.Context(), Order{Apply: &p})
		require.NoError(t, err)
		require.False(t, w.srv.newest().Store(id).Stays())
	})
}
