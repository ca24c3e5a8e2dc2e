package state

import (
	"errors"
	"fmt"
	"slices"

	"catena/chain"
)

// This file compares the present layout with the best one.

// minGain is the least gain of space that is worth a conversion, which rewrites all data. A full cluster takes less. It must also be a tenth.
const minGain = 1 << 30

// MaxSurvived is the largest number of lost disks that a layout can survive.
const MaxSurvived = chain.MaxParityShards

// ErrSpaceUnknown is returned while some store has not reported its space.
var ErrSpaceUnknown = errors.New("not all disks have reported their space yet; try again in a few seconds")

// Adviser compares layouts. It remembers its last choice, which takes many forecasts and changes only with the disks.
// The zero value is ready to use. It is not safe for concurrent use.
type Adviser struct {
	asked  string
	chosen LayoutSpec
}

// Advise compares the present layout with the best one. It changes nothing.
func (a *Adviser) Advise(st *State, obs Observed, q LayoutQuery) (LayoutAdvice, error) {
	if n := q.Survive; n != nil && (*n < 0 || *n > MaxSurvived) {
		return LayoutAdvice{}, fmt.Errorf("a layout survives 0 to %d lost disks, not %d", MaxSurvived, *n)
	}
	if i := slices.IndexFunc(q.Without, func(id chain.StoreID) bool { return st.Store(id) == nil || st.Store(id).Removed }); i >= 0 {
		return LayoutAdvice{}, fmt.Errorf("disk %s is not in the cluster", shortID(q.Without[i]))
	}
	present := newTrial(st, st, obs, false).forecast()
	if present == nil {
		return LayoutAdvice{}, ErrSpaceUnknown
	}
	c := comparison{st: st, obs: obs, query: q, present: *present}
	best, isBetter, err := c.best(a)
	return LayoutAdvice{Present: *present, Best: best, IsBetter: isBetter}, err
}

// comparison is one run of Advise.
type comparison struct {
	st      *State
	obs     Observed
	query   LayoutQuery
	present LayoutForecast
}

// best returns the best layout, and whether it is worth the change.
func (c *comparison) best(a *Adviser) (best LayoutForecast, isBetter bool, err error) {
	stores := slices.DeleteFunc(c.st.stores().staying(), func(s *Store) bool { return slices.Contains(c.query.Without, s.ID) })
	now := c.present.Layout
	wish := layoutWish{losses: c.lossesToSurvive(len(stores)), survivesHost: c.present.Survives.Host, limits: c.obs.Limits}
	isForced := len(c.query.Without) > 0 || c.query.Survive != nil && wish.losses != now.DisksSurvived()
	if obstacle := c.whyNoChoice(stores, wish.losses); obstacle != nil && isForced {
		return LayoutForecast{Layout: LayoutSpec{Factor: uint8(wish.losses + 1)}, Obstacle: obstacle}, false, nil
	} else if obstacle != nil {
		return c.present, false, nil
	}
	if wish.losses == now.DisksSurvived() {
		wish.factor = uint8(min(int(now.Factor), len(stores)))
	}
	wish.factor = max(wish.factor, chain.Coding{Codes: c.query.Keep}.Parity()+1)
	chosen := a.choose(proposedFrom(stores, fileSystemsOf(c.st, &c.obs)), wish)
	if chosen == now && !isForced {
		return c.present, false, nil
	}
	if best, err = c.after(chosen); err != nil {
		return best, false, err
	}
	if !isForced {
		if isWorthIt(best, c.present) {
			return best, true, nil
		}
		if best.Obstacle != nil || best.Total > c.present.Total {
			return best, false, nil
		}
		return c.present, false, nil
	}
	// The present layout needs no conversion, so it stays if it suits the remaining stores about as well.
	if same, err := c.after(now); err == nil && same.Obstacle == nil && wish.losses == now.DisksSurvived() && !isWorthIt(best, same) {
		best = same
	}
	return best, best.Obstacle == nil, nil
}

// lossesToSurvive returns the protection for this many stores. It rises with them only while no operator has chosen one.
func (c *comparison) lossesToSurvive(stores int) int {
	now := c.present.Layout.DisksSurvived()
	switch {
	case c.query.Survive != nil:
		return *c.query.Survive
	case now == 0 || c.st.FactorGrows:
		return max(now, defaultLosses(stores))
	}
	return now
}

// whyNoChoice returns what rules out every layout on the stores, or nil.
func (c *comparison) whyNoChoice(stores []*Store, losses int) *Obstacle {
	if len(stores) <= losses {
		return &Obstacle{Kind: TooFewDisks, Has: int64(len(stores)), Needs: int64(losses + 1)}
	}
	if i := slices.IndexFunc(stores, func(s *Store) bool { return !c.obs.up(c.st, s.ID) }); i >= 0 {
		return &Obstacle{Kind: DiskAway, Store: stores[i].ID}
	}
	return nil
}

// after returns the forecast after a change to a layout, also if that needs a higher feature level first.
func (c *comparison) after(l LayoutSpec) (LayoutForecast, error) {
	upgraded := c.st.Clone()
	upgraded.Feature = max(upgraded.Feature, chain.FeatureLayouts)
	next, err := upgraded.cloneAndExecute([]Command{{Layout: &SetLayout{Layout: l, Keep: c.query.Keep, Remove: c.query.Without}}})
	if err != nil {
		return LayoutForecast{}, err
	}
	return *newTrial(c.st, next, c.obs, true).forecast(), nil // the space is known
}

// isWorthIt reports whether a layout is so much better than another that the change pays.
func isWorthIt(next, now LayoutForecast) bool {
	switch {
	case next.Obstacle != nil || next.Layout == now.Layout:
		return false
	case now.Obstacle != nil, next.Layout.DisksSurvived() > now.Layout.DisksSurvived():
		return true
	case next.Survives.Disks < now.Survives.Disks || !next.Survives.Host && now.Survives.Host:
		return false
	case next.Survives.Disks > now.Survives.Disks, next.Survives.Host && !now.Survives.Host:
		return true
	case now.Layout.SSDs != next.Layout.SSDs && next.Layout.SSDs == chain.SSDsForIndex && !paysToShare(now.Total, next.Total):
		return true
	}
	gain := next.Total - now.Total
	return gain > now.Total/10 && (gain >= minGain || now.Free == 0)
}

// choose returns chooseLayout's result, from memory if it can.
func (a *Adviser) choose(stores []ProposedStore, wish layoutWish) LayoutSpec {
	for i := range stores {
		stores[i].Capacity = roundedSize(stores[i].Capacity)
	}
	if asked := fmt.Sprint(stores, wish); asked != a.asked {
		a.asked, a.chosen = asked, chooseLayout(stores, wish)
	}
	return a.chosen
}
