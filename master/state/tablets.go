package state

import (
	"bytes"
	"errors"
	"fmt"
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

// isSystem reports whether a chain has the system tablet.
func (tl tabletList) isSystem(c *Chain) bool {
	return len(tl) > 0 && tl[0].Chain == c.Config.Chain
}

// toSplit returns the index of a chain's tablet, or an error if that cannot split at a key.
func (tl tabletList) toSplit(id chain.ChainID, generation uint64, key []byte) (int, error) {
	i := slices.IndexFunc(tl, func(t chain.Tablet) bool { return t.Chain == id })
	switch {
	case i <= 0: // the system tablet never splits
		return 0, fmt.Errorf("chain %d has no tablet that can split", id)
	case tl[i].Generation != generation:
		return 0, fmt.Errorf("tablet %d is at generation %d, not %d", tl[i].ID, tl[i].Generation, generation)
	case !tl[i].CanSplitAt(key):
		return 0, fmt.Errorf("the key is not inside tablet %d", tl[i].ID)
	}
	return i, nil
}

// check reports gaps, overlaps and tablets without an index chain.
func (tl tabletList) check(chains chainList) error {
	var errs []error
	bad := func(t *chain.Tablet, what string) { errs = append(errs, fmt.Errorf("tablet %d: %s", t.ID, what)) }
	var end []byte
	for i := range tl {
		t := &tl[i]
		if !bytes.Equal(t.Start, end) || i > 0 && len(end) == 0 {
			bad(t, "does not start where the one before ends")
		}
		end = t.End
		if c := chains.get(t.Chain); c == nil || c.Config.Kind != chain.KindIndex {
			bad(t, "has no index chain")
		}
		if t.ID == 0 || t.Generation == 0 {
			bad(t, "has no id or generation")
		}
	}
	if len(tl) > 0 && len(end) != 0 {
		errs = append(errs, errors.New("the last tablet does not reach the end of all keys"))
	}
	return errors.Join(errs...)
}
