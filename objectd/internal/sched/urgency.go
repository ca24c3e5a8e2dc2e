package sched

import (
	"math"

	"catena/chain"
)

// Urgency ranks copies. For a repair, it is the number of further failures that would lose data. Lower values go first.
type Urgency uint8

const (
	// Blocked is the urgency in a chain that cannot commit. Clients wait for its copy, so neither share nor cap applies.
	Blocked Urgency = 0
	// LastCopy is the urgency of data that the next failure would lose.
	LastCopy Urgency = 1
	// Move is the urgency of a drain or of rebalancing.
	Move Urgency = math.MaxUint8
)

// UrgencyOf returns the urgency of a chain's joiner.
func UrgencyOf(c *chain.Config) Urgency {
	switch {
	case !c.Writable():
		return Blocked
	case len(c.Serving) >= int(c.Factor):
		return Move
	case c.Kind == chain.KindIndex: // tablets may have more copies than the data, but must not wait for hours behind it
		return min(Urgency(len(c.Serving)), LastCopy+1)
	}
	return Urgency(len(c.Serving))
}

// Share returns the part of a disk or link that a copy gets while clients compete for it. It is above 0, and at most 1.
func (u Urgency) Share(s chain.RepairSettings) float64 {
	share := min(float64(s.EffectiveShare())/100, 1)
	switch u {
	case Blocked:
		return 1
	case LastCopy:
		return (1 + share) / 2
	case Move:
		return share / 2
	}
	return share
}
