package grow

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// planView renders a plan as text.
type planView struct {
	plan   adminapi.Plan
	change planChange
	// status is the status before the change. It supplies the names of the stores.
	status adminapi.Status
	// waits is set if the command goes on to wait for the work.
	listMoves, waits bool
}

// String returns paragraphs: what is done, the stores before and after, the moves, and what the operator can do next.
func (v *planView) String() string {
	head := v.forecast().Summary() + "\n"
	if v.change.request.DryRun {
		head = "dry run of " + v.change.title + "\n" + head
	} else if v.change.title != "" {
		head = v.change.title + "\n" + head
	}
	parts := []string{head}
	if v.changesStores() {
		parts = append(parts, v.storeTable())
	}
	if v.listMoves && len(v.plan.Moves) > 0 {
		parts = append(parts, v.moveTable())
	}
	if tail := v.forecast().Notes() + v.nextSteps(); tail != "" {
		parts = append(parts, tail)
	}
	if v.waits {
		parts = append(parts, "") // sets off the progress and the result
	}
	return strings.Join(parts, "\n")
}

func (v *planView) forecast() status.Forecast {
	return status.Forecast{Status: v.status, Request: v.change.request, Plan: v.plan}
}

func (v *planView) changesStores() bool {
	return len(v.plan.Moves) > 0 || len(v.change.request.Add) > 0 ||
		slices.ContainsFunc(v.plan.Stores, func(s adminapi.PlannedStore) bool { return s.ReplicasNow != s.ReplicasAfter })
}

// storeTable lists what each store holds before and after. Proposed stores come last.
func (v *planView) storeTable() string {
	rows := [][]string{{"id", "disk", "capacity", "copies", "data", "use", "state"}}
	add := func(id, place, state string, s adminapi.PlannedStore) {
		rows = append(rows, []string{
			id, place, capacityText(s.Capacity), fromTo(fmt.Sprint(s.ReplicasNow), fmt.Sprint(s.ReplicasAfter)),
			fromTo(phrase.FormatSize(s.BytesNow), phrase.FormatSize(s.BytesAfter)), fromTo(useText(s.BytesNow, s.Capacity), useText(s.BytesAfter, s.Capacity)), state,
		})
	}
	rest := slices.Clone(v.plan.Stores)
	for _, s := range byLocation(v.status, v.status.Stores) {
		if i := slices.IndexFunc(rest, func(p adminapi.PlannedStore) bool { return p.ID == s.ID }); i >= 0 {
			state := ""
			if !s.Serves() {
				state = status.HealthText(s)
			}
			add(s.ID[:8], status.Location(v.status, s), state, rest[i])
			rest = slices.Delete(rest, i, i+1)
		}
	}
	for _, s := range rest {
		add(v.shortID(s.ID), "", "", s)
	}
	return phrase.FormatTable("  ", rows)
}

func (v *planView) moveTable() string {
	rows := [][]string{{"chain", "kind", "from", "to", "size", "state", "reason"}}
	for _, m := range v.plan.Moves {
		state := "planned"
		if m.Running {
			state = "running"
		}
		rows = append(rows, []string{fmt.Sprint(m.Chain), m.Kind, cmp.Or(v.shortID(m.From), "-"), v.shortID(m.To), phrase.FormatSize(m.Bytes), state, m.Reason})
	}
	return phrase.FormatTable("  ", rows)
}

// shortID abbreviates the id of a store. A proposed store has only a placeholder id, so it is numbered instead.
func (v *planView) shortID(id string) string {
	n := 0
	for _, p := range v.plan.Stores {
		if len(v.change.request.Add) == 0 || slices.ContainsFunc(v.status.Stores, func(s adminapi.Store) bool { return s.ID == p.ID }) {
			continue
		}
		if n++; p.ID == id {
			return fmt.Sprint("new ", n)
		}
	}
	return fmt.Sprintf("%.8s", id)
}

// fromTo formats a value as "before -> after", or as a single value if it is unchanged.
func fromTo(before, after string) string {
	if before == after {
		return before
	}
	return before + " -> " + after
}

// nextSteps names the commands that an operator may want now.
func (v *planView) nextSteps() (text string) {
	in := &v.change.request
	if in.DryRun {
		return "nothing was changed; to do it: " + v.change.command + "\n"
	}
	if v.waits {
		return ""
	}
	switch {
	case v.plan.Paused:
	case (in.Action == adminapi.ActionDrain || in.Action == adminapi.ActionRemove) && !v.change.isLost:
		text = "keep the hardware running until `catena plan wait` says that it may go; `catena plan stop` stops the moves\n"
	case len(v.plan.Moves) > 0:
		text = "`catena plan wait` follows the moves, and `catena plan stop` stops them\n"
	}
	if v.plan.Reverts != "" {
		text += "to undo the last change, `catena plan revert` would " + status.NameDisks(v.status, v.plan.Reverts) + "\n"
	}
	return text
}
