package status

import (
	"catena/chain"
	"catena/cmd/internal/admin/redundancy"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
	"catena/master/state"
	"catena/objectd"
)

// This file extends the status with the data that is below the factor and the estimated time to copy it.

// ReplicasOf combines the masters' status with what the nodes know about their replicas.
func ReplicasOf(st *master.Status, views *ClusterView, m *chain.Map) *redundancy.Cluster {
	var reports []objectd.CopyReport
	for _, v := range views.Nodes {
		reports = append(reports, v.Copies)
	}
	return redundancy.New(st, m, reports)
}

// addCopies sets the counts below the factor, and the estimate for the work that the masters will do.
func addCopies(out *adminapi.Status, st *master.Status, views *ClusterView, m *chain.Map) {
	replicas := ReplicasOf(st, views, m)
	below := replicas.BelowFactor()
	out.Coding = codingOf(st, replicas.LackingShards())
	out.ChunksBelow, out.BytesBelow, out.Uncounted = below.Chunks, below.Bytes, below.Uncounted
	out.TabletsBelow, out.TabletBytesBelow = below.Tablets, below.TabletBytes

	planned, repairs := state.Forecast{}, state.Forecast{}
	for _, m := range st.Forecast.Moves {
		if m.Stopped || st.Forecast.Paused && !m.From.IsZero() { // the leader may have a release without Stopped
			continue
		}
		if planned.Moves = append(planned.Moves, m); m.From.IsZero() {
			repairs.Moves = append(repairs.Moves, m)
		}
	}
	if len(st.Forecast.Moves) == 0 {
		return
	}
	e := replicas.Estimate(planned.Moves)
	out.CopySeconds = e.Seconds
	out.Copies = &adminapi.Copies{
		Repairs: len(repairs.Moves), Moves: len(planned.Moves) - len(repairs.Moves), Stopped: len(st.Forecast.Moves) - len(planned.Moves),
		BytesLeft: e.Bytes, Rate: e.Rate, Basis: string(e.Basis), Yields: e.Yields, RepairSeconds: replicas.Estimate(repairs.Moves).Seconds,
	}
}
