package observer

import (
	"cmp"

	"catena/chain"
	"catena/master/state"
)

// tabletLoads returns state.Observed.Tablets. A tablet keeps its last load while it is measured again, so that it does not look
// idle after a move. The caller holds mu.
func (o *Observer) tabletLoads(st *state.State) map[chain.ChainID]state.TabletLoad {
	loads := make(map[chain.ChainID]state.TabletLoad, len(st.Tablets))
	for _, t := range st.Tablets {
		cfg := &st.Chain(t.Chain).Config
		isCurrent := func(s *chain.TabletStats) bool {
			return s != nil && s.Epoch == cfg.Epoch && s.Generation == t.Generation
		}
		last := o.loads[t.Chain]
		head, tail := findReplica(o.installed[t.Chain], cfg.Head()).value.Tablet, findReplica(o.installed[t.Chain], cfg.Tail()).value.Tablet
		if !isCurrent(head) || !isCurrent(tail) {
			loads[t.Chain] = state.TabletLoad{TabletStats: last.TabletStats, WasBusy: last.IsBusy()}
			continue
		}
		load := state.TabletLoad{TabletStats: *head, Current: true, WasBusy: last.IsBusy()}
		if load.Reads = tail.Reads; load.Reads > load.Writes {
			load.LoadKey = tail.LoadKey
		}
		loads[t.Chain] = load
	}
	o.loads = loads
	return loads
}

// splitPatience is how long the child of a split waits for its slowest member. It is below the timeout of a gateway's requests.
const splitPatience = 10 * chain.Second

// overdueSplits returns state.Observed.OverdueSplits. The caller holds mu, and passes the result of pruneReports.
func (o *Observer) overdueSplits(reports []chain.Report, now chain.Instant) map[chain.ChainID]bool {
	overdue, since := map[chain.ChainID]bool{}, map[chain.ChainID]chain.Instant{}
	for _, r := range reports {
		if r.Kind == chain.ReportSplit {
			first := cmp.Or(o.childSince[r.Child.Chain], now)
			since[r.Child.Chain], overdue[r.Chain] = first, now >= first.Add(splitPatience)
		}
	}
	o.childSince = since
	return overdue
}
