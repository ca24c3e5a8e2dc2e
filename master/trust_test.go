package master

import (
	"testing"

	"catena/chain"
	"catena/master/state"

	"github.com/stretchr/testify/require"
)

// Just after an upgrade, only the CA identifies the voters.
func TestTheCAStaysUntilMostVotersHaveRecordedTheirKeys(t *testing.T) {
	for _, revoke := range []state.ChangeTrust{{Kind: state.RevokeCA}, {Kind: state.LockNode, Node: chain.NodeID{7}}} {
		withNetwork(t, func(t *testing.T, w *world) {
			w.peer(7, chain.RoleStore).beat()
			order := func(c state.ChangeTrust) error {
				_, err := w.srv.Execute(t.Context(), Order{Trust: &c})
				return err
			}
			require.ErrorContains(t, order(revoke), "have recorded")
			require.NoError(t, order(state.ChangeTrust{Kind: state.SetCredentials, Node: w.network.Self.ID, Credentials: chain.NodeCredentials{Key: chain.ID128{1}}}))
			require.NoError(t, order(revoke))
			require.EqualValues(t, 1, w.srv.newest().Trust.CANumber)
		})
	}
}
