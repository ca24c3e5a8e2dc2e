package status

import (
	"fmt"
	"slices"
	"strings"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// PausedNote is shown wherever an operator may wonder why nothing moves.
const PausedNote = "MOVES ARE STOPPED, except for repairs: `catena plan resume` continues them, and any drains and removals\n"

// idlePlanText returns why the masters have no next step.
func idlePlanText(st adminapi.Status) string {
	isDraining := slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return s.Intent != "" && s.Replicas > 0 })
	switch {
	case st.Full > 0 && isDraining:
		return "a drain is unfinished; see `catena plan`, and the advice about the full stores"
	case st.Full > 0 && st.Below > 0:
		return "waiting; see the advice about the full stores, and the chains above"
	case st.Full > 0:
		return "nothing to change; see the advice about the full stores"
	case slices.ContainsFunc(st.Trouble, func(c adminapi.Chain) bool { return len(c.Syncing) > 0 && !c.Down }):
		return "waiting for the copies in progress"
	case st.Coding != nil && st.Coding.Rebuilding > 0 && st.Coding.Unreadable == 0:
		return "waiting for the rebuilds in progress"
	case st.Paused && MovesLeft(st) > 0:
		return "waiting for `catena plan resume`"
	case MovesLeft(st) > 0:
		return "between two steps; `catena plan` shows the remaining moves"
	case st.Below > 0:
		return "waiting; the chains above say for what"
	case isDraining:
		return "a drain is unfinished; `catena plan` says what it waits for"
	}
	return "nothing to change"
}

func printPlan(b *strings.Builder, st adminapi.Status) {
	const most = 10
	plan := st.Plan
	if st.Leader == "" {
		b.WriteString("plan: nothing changes until the masters have a leader\n")
		return
	}
	if len(plan) == 0 {
		fmt.Fprintf(b, "plan: %s\n", idlePlanText(st))
		for _, note := range st.PlanNotes {
			fmt.Fprintf(b, "  %s\n", note)
		}
		return
	}
	fmt.Fprintf(b, "plan: %s\n", phrase.CountOf(len(plan), "change"))
	for _, line := range plan[:min(len(plan), most)] {
		fmt.Fprintf(b, "  %s\n", line)
	}
	if n := len(plan) - most; n > 0 {
		fmt.Fprintf(b, "  and %d more\n", n)
	}
}

// CopiesIn returns the copies that the masters will make, or the zero value if there are none.
func CopiesIn(st adminapi.Status) adminapi.Copies {
	if st.Copies == nil {
		return adminapi.Copies{}
	}
	return *st.Copies
}

// MovesLeft returns the number of all copies in the plan.
func MovesLeft(st adminapi.Status) int {
	c := CopiesIn(st)
	return c.Repairs + c.Moves + c.Stopped
}
