package state

import (
	"slices"

	"catena/chain"
)

// tabletList is State.Tablets.
//
// Invariant: the tablets are sorted by Start and cover every key once. The first one is the system tablet.
type tabletList []chain.Tablet

// on returns the tablet of a chain, or nil.
func (tl tabletList) on(id chain.ChainID) *chain.Tablet {
	if i := slices.IndexFunc(tl, func(t chain.Tablet) bool { return t.Chain == id }); i >= 0 {
		return &tl[i]
	}
	return nil
}
