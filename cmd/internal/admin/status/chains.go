package status

import (
	"cmp"
	"fmt"
	"slices"

	"catena/chain"
	"catena/cmd/internal/admin/redundancy"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// This file counts what the chains of a status lack, and the work that is planned for them.

// PausedNote is shown wherever an operator may wonder why nothing moves.
const PausedNote = "MOVES ARE STOPPED, except for repairs: `catena plan resume` continues them, and any drains and removals\n"

// KnowsCluster reports whether the nodes, stores and chains of a status are current.
func KnowsCluster(st adminapi.Status) bool { return st.Restore == nil && nodeWithLeader(st) == nil }

// KnowsChains reports whether the server has read the log of the masters since its start. Before that, the
// numbers of chains are 0, except for Unwritable in a cluster.
func KnowsChains(st adminapi.Status) bool { return st.Chains > 0 }

// IsPosition reports whether a chain is a position of a coding group.
func IsPosition(c adminapi.Chain) bool { return c.Group != 0 }

// RefusesWrites reports whether a tablet or a data chain accepts no writes. Coding groups do not count, because copies take their place.
func RefusesWrites(st adminapi.Status) bool { return withoutPositions(st).Unwritable > 0 }

// withoutPositions returns a status whose chains are only tablets and data chains.
func withoutPositions(st adminapi.Status) adminapi.Status {
	if st.Coding == nil {
		return st
	}
	for _, c := range filter(st.Trouble, IsPosition) {
		st.Below--
		if c.Unwritable {
			st.Unwritable--
		}
		if c.Confirming {
			st.Confirming--
		}
	}
	st.Chains, st.Trouble = st.Tablets+st.DataChains, slices.DeleteFunc(slices.Clone(st.Trouble), IsPosition)
	return st
}

// TabletFactor returns the number of members that tablets should have.
func TabletFactor(st adminapi.Status) int {
	if st.Coding == nil {
		return st.Factor
	}
	return st.Coding.TabletFactor
}

// codesInUse returns the codes that are not being left.
func codesInUse(st adminapi.Status) chain.Coding {
	c := cmp.Or(st.Coding, &adminapi.Coding{})
	return chain.Coding{Codes: filter(c.Codes, func(code chain.Code) bool { return c.Leaving == nil || !slices.Contains(c.Leaving.Codes, code) })}
}

// disksNeeded returns the least number of stores for all copies and positions.
func disksNeeded(st adminapi.Status) int { return max(TabletFactor(st), codesInUse(st).Width()) }

// IsDegraded reports whether some data is known to have fewer copies than the factor.
func IsDegraded(st adminapi.Status) bool { return st.ChunksBelow > 0 || st.TabletsBelow > 0 }

func countDown(st adminapi.Status) int {
	return len(filter(st.Trouble, func(c adminapi.Chain) bool { return c.Down }))
}

// countSoleCopies returns the number of chains that serve reads from their last copy, and accept no writes.
func countSoleCopies(st adminapi.Status) int {
	return len(filter(st.Trouble, func(c adminapi.Chain) bool {
		return c.Unwritable && !c.Down && len(c.Serving) == 1 && slices.Equal(c.Serving, c.Recoverable)
	}))
}

// countChainsBelow returns the number of chains that have fewer members on working stores than the given number.
func countChainsBelow(st adminapi.Status, members int) int {
	works := map[string]bool{}
	for _, s := range st.Stores {
		works[s.ID] = s.Serves()
	}
	isUp := func(r adminapi.Replica) bool { return works[r.Store.String()] }
	return len(filter(st.Trouble, func(c adminapi.Chain) bool { return len(filter(c.Serving, isUp)) < members }))
}

// CopiesIn returns the copies that the masters will make, or the zero value if there are none.
func CopiesIn(st adminapi.Status) adminapi.Copies { return *cmp.Or(st.Copies, &adminapi.Copies{}) }

// MovesLeft returns the number of all copies in the plan.
func MovesLeft(st adminapi.Status) int {
	c := CopiesIn(st)
	return c.Repairs + c.Moves + c.Stopped
}

// WhyNoEstimate returns the reason why no estimate is shown, or "".
func WhyNoEstimate(st adminapi.Status) string {
	var pause int64
	for _, c := range st.Trouble {
		pause = max(pause, c.PauseSeconds)
	}
	switch {
	case pause > 0:
		return fmt.Sprintf("no estimate while chains wait for members, for up to %d s more", pause)
	case len(brokenLinks(st)) > 0:
		return "no estimate while nodes cannot reach each other"
	case countDown(st) > 0:
		return "no estimate while chains are down"
	case len(st.DamagedObjects) > 0:
		return "no estimate while objects are damaged"
	}
	return ""
}

// EstimateText returns a time with the rate that it is based on.
func EstimateText(seconds int64, c *adminapi.Copies) string {
	text := "about " + phrase.AboutTime(seconds)
	switch basis := redundancy.Basis(c.Basis); {
	case basis == redundancy.Stalled:
		return "STALLED: a store has received nothing for half a minute; the chains in `catena status --verbose` say what they wait for"
	case c.Rate == 0: // there is almost nothing to copy
		return text
	case basis == redundancy.Measuring:
		text += fmt.Sprintf(" at %s/s, a first guess while the rate is measured", phrase.FormatSize(c.Rate))
	case basis == redundancy.Earlier:
		text += fmt.Sprintf(" at %s/s, the rate of earlier copies", phrase.FormatSize(c.Rate))
	case basis == redundancy.Assumed:
		text += ", a guess until the first copies are measured"
	default:
		text += fmt.Sprintf(" at %s/s", phrase.FormatSize(c.Rate))
	}
	return text + when(c.Yields, ", sharing the disks with clients")
}
