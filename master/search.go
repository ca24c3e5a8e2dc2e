package master

import (
	"context"

	"catena/master/state"
)

// moveSearch is the driver's record of the search for moves. The search runs in another goroutine, so that no failover waits for it.
type moveSearch struct {
	// idle limits the searches while the state does not change.
	idle idleTracker
	// isDue is set from a tick until a search begins.
	isDue bool
	// result is nil unless a search runs, or the driver has yet to take its result.
	result chan state.Moves
}

// beginSearch starts a search if one is due. The planner must have nothing else to do for st and obs, so that the result has only moves.
func (dr *driver) beginSearch(st *state.State, obs state.Observed) {
	if !dr.search.isDue || dr.search.result != nil || !obs.Limits.Rebalance {
		return
	}
	result := make(chan state.Moves, 1)
	dr.search.isDue, dr.search.result = false, result
	dr.s.tasks.Go(func() { result <- dr.s.cfg.findMoves(st, obs) })
}

// commitMoves commits the moves that the changes during their search have not outdated.
func (dr *driver) commitMoves(v *voter, moves state.Moves) {
	st := v.fsm.state()
	cmds := moves.StillValid(st, dr.s.obs.Reported().Stores)
	dr.noteChanges(cmds, dr.s.applyAll(context.Background(), v, cmds))
}

// idleTracker counts the ticks for which the state has had the same version.
type idleTracker struct {
	version uint64
	ticks   int
}

// idlePlanTicks is the interval at which the driver looks for moves while the state does not change. That search is most of the
// planner's work, and only slow changes of the stores' sizes can then cause a move.
const idlePlanTicks = 8

// shouldPlanMoves reports whether the driver looks for moves in a state with this version.
func (t *idleTracker) shouldPlanMoves(version uint64) bool {
	if t.version != version {
		*t = idleTracker{version: version}
	}
	return t.ticks < idlePlanTicks || t.ticks%idlePlanTicks == 0
}
