package master

import (
	"time"

	"catena/master/state"
)

// gatherTime is how long a new cluster waits after the last store joins before it chooses its code, or creates its chains if it
// began without stores. Hosts that start together join moments apart, and so may the stores of one. Chains placed on the first
// two hosts would share them, and most replicas would have to move.
const gatherTime = 2 * time.Second

// gathering is the number of live stores in a new cluster, and the time of its last change.
type gathering struct {
	stores int
	since  time.Time
}

// hasEnded reports whether the number of live stores has stayed the same for gatherTime.
func (g *gathering) hasEnded(st *state.State) bool {
	if n := len(st.LiveStores()); n != g.stores || g.since.IsZero() {
		g.stores, g.since = n, time.Now()
	}
	return time.Since(g.since) >= gatherTime
}

// firstCommands returns the commands of a new cluster that have waited for its stores.
func (dr *driver) firstCommands(st *state.State) (cmds []state.Command) {
	isNew := len(st.Chains) == 0 || !st.Coding.Wish.IsZero()
	if !isNew || !dr.gathering.hasEnded(st) {
		return nil
	}
	if choice := st.FirstChoice(dr.s.observed(st)); choice != nil {
		cmds = append(cmds, state.Command{Op: newOp(), Choice: choice})
	}
	if len(st.Chains) == 0 && dr.gathering.stores >= int(st.Factor) {
		cmds = append(cmds, state.Command{Op: newOp(), Chains: &state.CreateChains{Tablets: dr.s.cfg.Tablets, DataChains: dr.s.cfg.DataChains}})
	}
	return cmds
}
