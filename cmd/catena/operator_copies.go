package main

import (
	"catena/cmd/internal/admin"
	"catena/cmd/internal/repair"
	"catena/master"
	"catena/master/state"
	"catena/objectd"
)

// This file extends the status with the data that is below the factor and the estimated time to copy it.

// replicasOf combines the masters' status with what the nodes know about their replicas.
func (srv *server) replicasOf(st *master.Status, views *clusterView) *repair.Cluster {
	var reports []objectd.CopyReport
	for _, v := range views.nodes {
		reports = append(reports, v.Copies)
	}
	return repair.New(st, srv.Map(), reports)
}

// copySeconds estimates how long the moves of a forecast take from now on. st and views come from masterStatus.
func (srv *server) copySeconds(f *state.Forecast, st *master.Status, views *clusterView) repair.Estimate {
	return srv.replicasOf(st, views).Estimate(f.Moves)
}

// addCopies sets the counts below the factor, and the estimate for the work that the masters will do.
func (srv *server) addCopies(out *admin.Status, st *master.Status, views *clusterView) {
	replicas := srv.replicasOf(st, views)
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
	e := srv.copySeconds(&planned, st, views)
	out.CopySeconds = e.Seconds
	out.Copies = &admin.Copies{
		Repairs: len(repairs.Moves), Moves: len(planned.Moves) - len(repairs.Moves), Stopped: len(st.Forecast.Moves) - len(planned.Moves),
		BytesLeft: e.Bytes, Rate: e.Rate, Basis: string(e.Basis), Yields: e.Yields, RepairSeconds: srv.copySeconds(&repairs, st, views).Seconds,
	}
}
