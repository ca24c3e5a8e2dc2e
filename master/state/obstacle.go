package state

import (
	"cmp"
	"slices"
	"sort"

	"catena/chain"
)

// This file finds out whether a change can end, and why not. It gets its numbers by trying the change with other sizes.

// trial is a state that may have unfinished work.
type trial struct {
	st  *State
	obs Observed
	// isSource matches the chains whose objects are converted.
	isSource func(*Chain) bool
	// drains is set if the change begins a drain, and converts if it begins a conversion. One that runs may have used
	// its room up, and continues when the old chunks are freed.
	drains, converts bool
}

// margin is the growth of the data that a new drain or conversion, and the size that a disk needs, allow for. Real copies end in
// another order than those of a trial, and may leave no place for the last chain or object.
const margin = 1.0 / 16

// newTrial returns the trial of the state after a change. With converts, the objects of the earlier default get the new one.
func newTrial(before, after *State, obs Observed, converts bool) trial {
	from, to := before.LayoutSpec().Code, after.LayoutSpec().Code
	isSource := func(c *Chain) bool {
		code := c.Config.Shard.Code
		return after.Coding.IsLeaving(code) || converts && c.Config.Kind.HasChunks() && code == from && from != to
	}
	drains := slices.ContainsFunc(before.Stores, func(s *Store) bool {
		next := after.Store(s.ID)
		return s.Intent == "" && next.Intent != "" && obs.up(after, s.ID)
	})
	return trial{st: after.indexed(), obs: obs, isSource: isSource, drains: drains, converts: converts}
}

// forecast returns the result of the trial, or nil if the space of a store is unknown.
func (t trial) forecast() *LayoutForecast {
	if len(t.st.Chains) == 0 || !t.obs.knowsSpace(t.st) {
		return nil
	}
	m, stuck := t.run(nil)
	f := &LayoutForecast{Layout: t.st.LayoutSpec(), Survives: m.survival()}
	if len(stuck) > 0 {
		f.Obstacle = t.obstacle(m, stuck)
		f.Obstacle.MayEndByConversion = f.Obstacle.isLackOfRoom() && t.mayEndByConversion()
	}
	if t.drains || t.converts {
		t.drains, t.converts = false, false
		m, _ = t.run(nil) // the margin is no object
	}
	stored := m.storedBytes(anyChain)
	f.Free = m.room()
	f.Total, f.Unusable = stored+f.Free, m.unusable()
	return f
}

func (o *Obstacle) isLackOfRoom() bool { return o.Kind == DiskTooSmall || o.Kind == NoRoom }

// mayEndByConversion reports whether the trial starts no drain or conversion, and would end if all that a conversion can empty were
// empty. That is the most that one can achieve, because it ignores the room for the converted objects.
func (t trial) mayEndByConversion() bool {
	if t.drains || t.converts {
		return false
	}
	hasCode := !t.st.LayoutSpec().Code.IsZero()
	mayEmpty := func(c *Chain) bool { return t.isSource(c) || hasCode && c.Config.Kind == chain.KindData }
	_, stuck := t.run(func(m *model) { m.scaleChains(mayEmpty, 0) })
	return len(stuck) == 0
}

// unusable returns LayoutForecast.Unusable after a fill.
func (m *model) unusable() map[chain.StoreID]int64 {
	out := map[chain.StoreID]int64{}
	for _, s := range m.st.stores().staying() {
		isForIndex := s.Class == chain.ClassSSD && m.st.SSDs == chain.SSDsForIndex
		if f := m.spaces[s.ID]; f != nil && !isForIndex && f.roomFor(chain.Code{}) > f.capacity/2 {
			out[s.ID] = f.free
		}
	}
	return out
}

func anyChain(*Chain) bool { return true }

// knowsSpace reports whether each store that stays is down, or has measured its space and, unless it is nearly empty, its replicas.
func (o *Observed) knowsSpace(st *State) bool {
	return !slices.ContainsFunc(st.Stores, func(s *Store) bool {
		h := o.Stores[s.ID]
		isUnmeasured := h.Measuring && o.Held[s.ID] == nil && h.Used > minSpare
		return s.Stays() && !o.down(st, s.ID) && (h.Free == 0 && !h.Full || isUnmeasured)
	})
}

// run lets the planner and the conversions work, and returns the chains that cannot get to their places. alter may be nil.
//
// A new conversion must end with the margin, and also with the headroom of the clients. Both together would refuse moves that end.
func (t trial) run(alter func(*model)) (m *model, stuck []*Chain) {
	m, stuck = t.runOnce(alter)
	if !t.converts || len(stuck) > 0 {
		return m, stuck
	}
	t.drains, t.converts = false, false
	return t.runOnce(alter)
}

// runOnce gives a new conversion the margin, and one that has begun the headroom.
func (t trial) runOnce(alter func(*model)) (m *model, stuck []*Chain) {
	m = newModel(t.st, t.obs)
	if alter != nil {
		alter(m)
	}
	if t.drains {
		m.openSegments() // A target does that with the first copies, so the last ones find that space taken.
		m.scaleChains(anyChain, 1+margin)
		for _, f := range m.spaces {
			f.freeAtFirst = min(f.freeAtFirst, f.free)
		}
	}
	m.rest()
	m.keepHeadroom(true)
	defer m.keepHeadroom(false)
	if t.converts && !m.canBeginConversion(t.isSource) {
		return m, m.st.chains().where(t.isSource)
	}
	m.keepHeadroom(!t.converts)
	if t.converts && !t.drains {
		m.scaleChains(t.isSource, 1+margin)
	}
	if !m.convert(t.isSource) {
		return m, m.st.chains().where(t.isSource)
	}
	return m, m.st.chains().where(m.isStuck)
}

// isStuck reports whether a chain lacks a member, or has one that must leave or does not fit.
func (m *model) isStuck(c *Chain) bool {
	if m.st.Coding.IsLeaving(c.Config.Shard.Code) {
		return false
	}
	isMisplaced := func(r chain.ReplicaID) bool {
		f := m.spaces[r.Store]
		return f == nil || !m.st.Store(r.Store).Stays() || f.isOverfilled()
	}
	return len(c.Config.Serving) < int(m.st.FactorOf(c.Config.Kind)) || c.IsRebuilding() || slices.ContainsFunc(c.Config.Serving, isMisplaced)
}

// isOverfilled reports whether copies that had begun take more space than there is.
func (f *fileSystem) isOverfilled() bool { return f.free < min(f.freeAtFirst, 0) }

// obstacle explains why chains are stuck at the end of a run.
func (t trial) obstacle(m *model, stuck []*Chain) *Obstacle {
	p := newPlanner(m.st, m.obs)
	usable := p.cluster.storesWhere(func(s *storeView) bool { return s.Stays() && s.isUp })
	away := p.cluster.storesWhere(func(s *storeView) bool { return s.Stays() && !s.isUp })
	reason := p.explainer.whyNotMoved(stuck[0])
	if small := t.tooSmall(p, stuck, len(away) == 0); small != nil {
		small.Reason = reason
		return small
	}
	if len(away) > 0 {
		return &Obstacle{Kind: DiskAway, Store: away[0].ID, Reason: reason}
	}
	if needed := m.st.storesNeeded(); len(usable) < needed {
		return &Obstacle{Kind: TooFewDisks, Has: int64(len(usable)), Needs: int64(needed), Reason: reason}
	}
	if has, needed := len(m.st.stayingForChunks()), m.st.LayoutSpec().Code.Width(); has < needed {
		return &Obstacle{Kind: TooFewDisks, Has: int64(has), Needs: int64(needed), Reason: reason}
	}
	stored := newModel(t.st, t.obs).storedBytes(anyChain)
	const steps = 64
	endsWith := func(step int) bool {
		_, left := t.run(func(m *model) { m.scaleChains(anyChain, float64(step)/steps) })
		return len(left) == 0
	}
	if !endsWith(0) {
		return t.obstacleOfEmpty(p, stuck[0], reason)
	}
	fits := sort.Search(steps-1, func(i int) bool { return !endsWith(i + 1) })
	return &Obstacle{Kind: NoRoom, Has: stored / steps * int64(fits), Needs: stored, Reason: reason}
}

// obstacleOfEmpty explains why a chain is stuck that would be stuck without any object, too.
func (t trial) obstacleOfEmpty(p *planner, c *Chain, reason string) *Obstacle {
	if v := p.cluster.view(c); v.working() == 0 && p.members.completeSiblings(c) < max(int(c.Config.Shard.Code.K), 1) {
		return &Obstacle{Kind: DiskAway, Store: v.stores[0].ID, Reason: reason} // it was replaced or is being removed
	}
	return &Obstacle{Kind: NoPlace, Reason: reason}
}

// tooSmall returns the obstacle if a larger disk in the place of one store would help, and otherwise nil. Unless mayBeAny
// is set, it considers only a store that replaces a lost one.
func (t trial) tooSmall(p *planner, stuck []*Chain, mayBeAny bool) *Obstacle {
	s, isReplacement := p.cluster.smallestTarget(stuck)
	if s == nil || !isReplacement && !mayBeAny || !t.obs.up(t.st, s.ID) { // the model has no space for a store that the log has yet to accept
		return nil
	}
	stuckWith := func(extra int64) int {
		_, left := t.run(func(m *model) { m.spaces[s.ID].capacity += extra })
		return len(left)
	}
	var largest, all int64
	for _, o := range p.cluster.stores {
		largest, all = max(largest, o.usage.Capacity), all+o.usage.Capacity
	}
	step := max(largest/64, minSpare/4)
	fewest := stuckWith(2 * all)
	isPlainlySmaller := s.usage.Capacity < largest/10*9 && fewest == 0
	if fewest >= len(stuck) || !isReplacement && !isPlainlySmaller {
		return nil
	}
	steps := 1 + sort.Search(int(2*all/step), func(i int) bool { return stuckWith(int64(i+1)*step) <= fewest })
	needs := s.usage.Capacity + int64(steps)*step
	return &Obstacle{Kind: DiskTooSmall, Store: s.ID, Has: s.usage.Capacity, Needs: needs + int64(float64(needs)*margin)}
}

// smallestTarget returns the smallest store that a stuck chain could use if it had room, or nil. It prefers the replacement of a lost store.
func (cv *clusterView) smallestTarget(stuck []*Chain) (s *storeView, isReplacement bool) {
	stores := cv.storesWhere(func(s *storeView) bool { return s.Stays() && s.isUp })
	slices.SortStableFunc(stores, func(a, b *storeView) int { return cmp.Compare(a.usage.Capacity, b.usage.Capacity) })
	var smallest *storeView
	for _, s := range stores {
		for _, c := range stuck {
			v := cv.view(c)
			if c.HasMember(s.ID) && !s.health.Full || !v.fitsGroup(s) {
				continue
			}
			if cv.isReplacement(v, s) {
				return s, true
			}
			smallest = cmp.Or(smallest, s)
		}
	}
	return smallest, false
}
