package master

import (
	"context"
	"time"

	"catena/chain"
	"catena/master/state"
)

// FullyReplicated reports whether a chain has all its members, settled and on live stores,
// and each has confirmed the newest epoch. It returns false before there is a map.
func (s *Server) FullyReplicated(id chain.ChainID) bool {
	st := s.newest()
	if st == nil || s.Map() == nil {
		return false
	}
	c := st.Chain(id)
	return c != nil && st.FullyReplicated(c, s.obs.Confirm())
}

// Leftover counts the replicas on one store that left their chains and still have
// their rows.
type Leftover struct {
	Replicas int
	// Waiting counts those whose chain has not been fully replicated since they left it.
	// Until is when the last of the others is discarded, if its chain is fully replicated
	// then.
	Waiting int
	Until   time.Time
}

// Leftovers returns the Leftover of each store in use that has one.
func (s *Server) Leftovers() map[chain.StoreID]Leftover {
	out := map[chain.StoreID]Leftover{}
	st := s.newest()
	if st == nil {
		return out
	}
	for _, c := range st.Chains {
		for _, f := range c.Former {
			if s := st.Store(f.Replica.Store); f.Discarded || s == nil || s.State == chain.StoreReplaced {
				continue
			}
			l := out[f.Replica.Store]
			l.Replicas++
			if until := time.UnixMilli(f.UnneededMs).Add(s.cfg.FormerGrace); f.UnneededMs == 0 {
				l.Waiting++
			} else if until.After(l.Until) {
				l.Until = until
			}
			out[f.Replica.Store] = l
		}
	}
	return out
}

// discardFormer commits the discarding of former members that their chains no longer
// need. Their stores then remove the files.
func (dr *driver) discardFormer(v *voter) {
	st := v.fsm.state()
	if !st.HasFormer() {
		return
	}
	obs, by := dr.s.obs.Observed(st), dr.s.obs.Confirm()
	cmds := state.Unneeded(st, obs, by, dr.s.cfg.Wall().UnixMilli(), dr.s.cfg.FormerGrace.Milliseconds())
	cmds = append(cmds, state.MakeRoom(st, obs, by)...)
	dr.noteChanges(cmds, dr.s.applyAll(context.Background(), v, cmds))
}
