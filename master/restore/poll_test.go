package restore

import (
	"context"
	"reflect"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/mapcodec/maptest"
	"catena/chain/transport"
	"catena/chain/transport/transporttest"
	"catena/master/state"
)

func TestASurveyCarriesTheLargestMapOnce(t *testing.T) {
	stores := maptest.Stores
	if longtest.Short() {
		stores /= 50
	}
	synctest.Test(t, func(t *testing.T) {
		net, id := transporttest.NewNetwork(), chain.NodeID{2}
		net.SetRate(1 << 20)
		listen := func(id chain.NodeID) *transport.Endpoint {
			e, err := transport.New(transport.Config{Self: transport.Peer{Node: id, Roles: chain.AllRoles}, Address: id.String(), Insecure: true, Dial: net.Dialer(id.String())})
			require.NoError(t, err)
			l := net.Listen(id.String())
			go func() { _ = e.Serve(l) }()
			t.Cleanup(func() { _ = e.Close() })
			return e
		}
		want := state.Survey{Node: chain.Node{ID: id}, Map: maptest.New(chain.ClusterID{}, stores)}
		p, node := Poll{Backup: &state.State{}, Endpoint: listen(chain.NodeID{1}), errs: map[chain.NodeID]error{}}, listen(id)
		p.Endpoint.Learn(id, id.String())
		NewWitness(WitnessConfig{Survey: func() state.Survey { return want }}).Listen(node)
		ask := func() (sent int) {
			before := net.Sent()
			got := p.askNew(t.Context(), []chain.NodeID{id}, map[chain.NodeID]bool{}, request{})
			require.NoError(t, p.errs[id])
			require.True(t, reflect.DeepEqual(want, got[0]), "the surveys differ")
			return int(net.Sent() - before)
		}
		ask()
		require.Less(t, ask(), 1000)

		// Older releases ask and answer in plain JSON.
		want.Map = &chain.Map{Version: 9}
		got, err := transport.CallJSON[state.Survey](t.Context(), p.Endpoint, id, 0, surveyService, struct{}{})
		require.NoError(t, err)
		require.Equal(t, want, got)
		transport.HandleJSON(node, surveyService, chain.RoleMaster, maxRequest, func(context.Context, transport.Peer, struct{}) (state.Survey, error) { return want, nil })
		ask()
	})
}
