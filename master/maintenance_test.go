package master

import (
	"testing"
	"time"

	"catena/chain"
	"catena/master/state"

	"github.com/stretchr/testify/require"
)

// Even a refused command would stop a voter of an older release.
func TestOrdersAboutRepairStayOutOfTheLogBeforeAnUpgrade(t *testing.T) {
	withNetwork(t, func(t *testing.T, w *world) {
		time.Sleep(time.Minute)
		w.pretendLevel(chain.FeatureRepair - 1)
		host, last := w.srv.newest().Nodes[0].Host, w.srv.leader().raft.LastIndex()
		for _, o := range []Order{
			{Repair: &state.SetRepair{Share: new(uint8(60))}},
			{Maintain: &MaintenanceOrder{Host: host, For: time.Hour, AcceptOutage: true}},
			{Maintain: &MaintenanceOrder{Host: host}},
		} {
			_, err := w.srv.Execute(t.Context(), o)
			require.ErrorContains(t, err, "catena upgrade")
		}
		require.Equal(t, last, w.srv.leader().raft.LastIndex())
		out, err := w.srv.Execute(t.Context(), Order{Maintain: &MaintenanceOrder{Host: host, DryRun: true}})
		require.NoError(t, err)
		require.True(t, out.Maintenance.LosesMajority())
	})
}
