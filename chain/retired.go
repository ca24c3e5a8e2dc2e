package chain

import (
	"cmp"
	"slices"
)

// ChainRange has the chains from First to Last, inclusive.
type ChainRange struct {
	First ChainID `json:"first"`
	Last  ChainID `json:"last"`
}

// Retired has the positions of the coding groups that were retired, in ascending order. It is immutable.
//
// Invariant: only this list shows that a chain is gone for good. A map may lack a chain merely because it is old, or was restored.
type Retired []ChainRange

// Has reports whether a chain was retired.
func (r Retired) Has(id ChainID) bool {
	i, _ := slices.BinarySearchFunc(r, id, func(o ChainRange, id ChainID) int { return cmp.Compare(o.Last, id) })
	return i < len(r) && r[i].First <= id
}

// Last returns the highest id, or 0.
func (r Retired) Last() ChainID {
	if len(r) == 0 {
		return 0
	}
	return r[len(r)-1].Last
}

// With returns the union of r and more ranges.
func (r Retired) With(more ...ChainRange) (union Retired) {
	all := slices.Concat(r, more)
	slices.SortFunc(all, func(a, b ChainRange) int { return cmp.Compare(a.First, b.First) })
	for _, next := range all {
		if n := len(union); n > 0 && next.First <= union[n-1].Last+1 {
			union[n-1].Last = max(union[n-1].Last, next.Last)
		} else {
			union = append(union, next)
		}
	}
	return union
}

// IsRetired reports whether a chain was a position of a retired group. m may be nil.
func (m *Map) IsRetired(id ChainID) bool { return m != nil && m.Coding.Retired.Has(id) }

// MayDeleteRetired reports whether a chain was retired, and stores may delete all that they have of it. A recovery may have gone back
// to rows from before the retirement. It then records a loss, and the shards stay until that is released.
func (m *Map) MayDeleteRetired(id ChainID) bool { return m.IsRetired(id) && !m.Losses.KeepsAnyChunks() }
