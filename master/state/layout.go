package state

import (
	"fmt"
	"slices"

	"catena/chain"
)

// This file changes how a cluster stores its objects, in one command. The planner and the conversions then do the work.

// LayoutSpec is how a cluster stores its objects.
type LayoutSpec struct {
	// Code applies to large objects. It is zero if they have copies too.
	Code chain.Code `json:"code,omitzero"`
	// Factor is the number of copies of the index, and of the objects that are not coded.
	Factor uint8        `json:"factor"`
	SSDs   chain.SSDUse `json:"ssds,omitempty"`
}

// String names the layout for operators.
func (l LayoutSpec) String() string {
	switch {
	case !l.Code.IsZero():
		return "the code " + l.Code.String()
	case l.Factor == 1:
		return "one copy"
	}
	return fmt.Sprintf("%d copies", l.Factor)
}

// LayoutSpec returns the layout of new objects in a bucket without settings of its own.
func (st *State) LayoutSpec() LayoutSpec {
	l := LayoutSpec{Factor: st.Factor, SSDs: st.SSDs}
	if st.Coding.IsDefault {
		l.Code = st.Coding.Code
	}
	return l
}

// SetLayout makes a layout the default, and begins to leave the other codes.
type SetLayout struct {
	Layout LayoutSpec `json:"layout"`
	// Keep has the other codes that stay in use, because buckets have chosen them.
	Keep []chain.Code `json:"keep,omitempty"`
	// Remove has the stores that the layout does without. They are drained and removed.
	Remove []chain.StoreID `json:"remove,omitempty"`
}

func (st *State) setLayout(c *SetLayout) error {
	l, next := c.Layout, st.Clone()
	switch {
	case l.Factor < 1 || l.Factor > MaxFactor:
		return fmt.Errorf("factor %d is not between 1 and %d", l.Factor, MaxFactor)
	case l.SSDs != chain.SSDsLikeOthers && l.SSDs != chain.SSDsShared && l.SSDs != chain.SSDsForIndex:
		return fmt.Errorf("unknown use of SSDs %q", l.SSDs)
	}
	// A copy on each of too few stores is no choice of protection, so the factor may still grow.
	next.FactorGrows = st.FactorGrows && l.Factor < defaultFactor && int(l.Factor) == st.stores().countStaying() && len(c.Remove) == 0
	next.Factor, next.SSDs = l.Factor, l.SSDs
	next.Coding.Wish = chain.CodeWish{}
	for _, code := range st.Coding.InUse() {
		if code != l.Code && !slices.Contains(c.Keep, code) {
			next.leave(code)
		}
	}
	if err := next.setDefaultCode(l.Code); err != nil {
		return err
	}
	for _, code := range st.Coding.Leaving {
		if !slices.Contains(c.Keep, code) {
			continue
		}
		if err := next.setCoding(&SetCoding{Code: code, ForBuckets: true}); err != nil {
			return err
		}
	}
	if err := checkFactor(next.Factor, next.Coding.Parity()); err != nil {
		return err
	}
	if len(c.Remove) > 0 {
		if err := next.setIntent(&SetIntent{Stores: c.Remove, Intent: chain.IntentRemove}); err != nil {
			return err
		}
	}
	next.Undo = nil
	*st = *next
	return nil
}

// setDefaultCode makes a code the default, or copies if it is zero.
func (st *State) setDefaultCode(code chain.Code) error {
	if code.IsZero() {
		st.Coding.Code, st.Coding.IsDefault = chain.Code{}, false
		if inUse := st.Coding.InUse(); len(inUse) > 0 {
			st.Coding.Code = inUse[0]
		}
		return nil
	}
	st.Coding.IsStandard = st.Coding.IsStandard || !st.Coding.IsEnabled()
	return st.setCoding(&SetCoding{Code: code, IsDefault: true})
}
