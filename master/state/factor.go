package state

import (
	"cmp"
	"fmt"

	"catena/chain"
)

// FactorChange describes the effect of another replication factor.
type FactorChange struct {
	From, To uint8
	// MinAck is the number of members that a chain will need to accept writes.
	MinAck uint8
	// Grow and Shrink are the numbers of chains that will gain and lose members with the stores that are up.
	Grow, Shrink int
	// Live is the number of stores that can hold a member now.
	Live int
	// EndsGrowth is set if the factor would otherwise grow by itself. Even an equal factor is then a change.
	EndsGrowth bool `json:",omitempty"`
	// After is as in Forecast.
	After *LayoutForecast `json:",omitempty"`
}

// PreviewFactor returns the effect of changing the factor, and an error if the change must be
// refused, because a chain cannot have more members than there are live stores.
func PreviewFactor(st *State, obs Observed, to uint8) (FactorChange, error) {
	f := FactorChange{From: st.Factor, To: to, MinAck: minAck(max(to, 1)), EndsGrowth: st.FactorGrows}
	for _, s := range st.Stores {
		if obs.up(st, s.ID) {
			f.Live++
		}
	}
	after := st.Clone()
	after.Factor = to
	p := newPlanner(after, obs)
	for _, c := range st.Chains {
		switch n, want := len(c.Config.Serving), int(p.cluster.view(c).factor); {
		case n < min(want, f.Live):
			f.Grow++
		case n > want:
			f.Shrink++
		}
	}
	switch {
	case to < 1 || to > MaxFactor:
		return f, fmt.Errorf("factor %d is not between 1 and %d", to, MaxFactor)
	case int(to) > f.Live && to > st.Factor:
		return f, fmt.Errorf("a factor of %d needs %d disks that work, and there are %d: first add directories, or replace lost ones with empty ones", to, to, f.Live)
	}
	if err := checkFactor(to, st.Coding.Parity()); err != nil {
		return f, err
	}
	f.After = newTrial(st, after, obs, false).forecast()
	return f, nil
}

// growFactor sets the default factor in a cluster that began with too few stores for it. There is no step at two hosts:
// a chain with two copies stops if either host does, and the masters do not survive the loss of the first host anyway.
func (p *planner) growFactor() {
	if p.st.FactorGrows && p.st.whyFactorWaits(p.obs) == "" {
		p.out.emit(Command{Factor: &SetFactor{Expect: p.st.Factor, Factor: defaultFactor, Automatic: true}})
	}
}

// FactorGrowth describes when the factor grows by itself. It returns "" if it does not.
func (st *State) FactorGrowth(obs *Observed) string {
	if !st.FactorGrows {
		return ""
	}
	return fmt.Sprintf("the factor rises to %d by itself %s", defaultFactor, cmp.Or(st.whyFactorWaits(obs), "now"))
}

// whyFactorWaits returns the condition that growFactor waits for, as the end of a sentence, or "".
func (st *State) whyFactorWaits(obs *Observed) string {
	isUsable := func(s *Store) bool {
		return s.Stays() && obs.isStable(st, s.ID) && obs.Stores[s.ID].MaintenanceLeft == 0
	}
	if n := st.stores().countHosts(isUsable); n < defaultFactor {
		return fmt.Sprintf("once %d hosts have disks that work, and are neither drained nor in maintenance (now %d)", defaultFactor, n)
	}
	if st.Paused {
		return "after `catena plan resume`"
	}
	var size int64
	held := map[chain.StoreID]int64{}
	for _, c := range st.Chains {
		n, isMeasured := obs.Sizes[c.Config.Chain]
		if !isMeasured {
			return "once all disks have reported the size of their data"
		}
		if c.isCoded() {
			continue
		}
		n = max(n, 1) // even an empty chain needs a store with room
		size += n
		for _, r := range c.Config.Serving {
			held[r.Store] += n
		}
	}
	lacking := defaultFactor * size
	for _, space := range st.stores().spaceByHost(obs, held, isUsable) {
		lacking -= min(space, size) // a host gets at most one copy
	}
	if lacking > 0 {
		return fmt.Sprintf("once each copy of the %d MiB of data fits on different hosts, with an eighth of each disk and at least %d MiB left free; add or free space",
			(size+1<<20-1)>>20, minSpare>>20)
	}
	return ""
}

// spaceByHost returns how many bytes of replicas the usable stores of each host can hold, including those in held.
func (tb storeTable) spaceByHost(obs *Observed, held map[chain.StoreID]int64, isUsable func(*Store) bool) map[hostPath]int64 {
	space, counted := map[hostPath]int64{}, map[[4]string]bool{}
	for _, s := range tb.list {
		if !isUsable(s) {
			continue
		}
		host, h := tb.hostOf(s.ID), obs.Stores[s.ID]
		space[host] += held[s.ID]
		if !counted[s.Domain] && !h.Full { // the stores of a disk share its free space
			counted[s.Domain] = true
			space[host] += max(0, h.Free-max((h.Free+h.Used)/8, minSpare))
		}
	}
	return space
}
