package status

import (
	"fmt"
	"slices"
	"strings"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// Forecast is a plan, with its request and the status before it.
type Forecast struct {
	Status  adminapi.Status
	Request adminapi.PlanRequest
	Plan    adminapi.Plan
}

// empties reports whether the request drains or removes a store.
func (f Forecast) empties(s adminapi.Store) bool {
	in := &f.Request
	return in.Action != adminapi.ActionCancel && (in.Node != "" && s.Node == in.Node || slices.Contains(in.Stores, s.ID))
}

// Summary returns a line with the number of moves, their size and their estimated duration.
func (f Forecast) Summary() string {
	p, text := &f.Plan, "nothing to move"
	switch {
	case len(p.Moves) > 0:
		text = phrase.CountOf(len(p.Moves), "move")
		if n := len(slices.DeleteFunc(slices.Clone(p.Moves), func(m adminapi.Move) bool { return !m.Running })); n > 0 {
			text += fmt.Sprintf(" (%d running)", n)
		}
		text += fmt.Sprintf(", %s to copy", phrase.FormatSize(p.Bytes))
		if obstacle := WhyNoEstimate(f.Status); obstacle != "" {
			text += "; " + obstacle
		} else if p.Basis != "" {
			text += ": " + EstimateText(p.Seconds, &adminapi.Copies{Rate: p.Rate, Basis: p.Basis})
		}
	case slices.ContainsFunc(p.Stores, func(s adminapi.PlannedStore) bool { return s.ReplicasAfter < s.ReplicasNow }):
		text = "nothing to copy; surplus copies are removed"
	case p.After != nil && p.After.Obstacle != nil:
		text = "nothing can move now"
	case f.Request.Action == "" && IsDegraded(f.Status):
		text = "nothing moves now, although copies are missing; `catena status --verbose` says why"
	case f.Request.Action == "" && f.Status.Below > f.Status.Confirming:
		text += ", although there are too few copies; `catena status --verbose` says why"
	}
	for _, line := range Afterwards(p.After) {
		text += "\n" + line
	}
	for _, split := range p.Splits {
		text += "\n" + phrase.Printable(split, "")
	}
	for _, s := range f.Status.Stores {
		if !f.empties(s) || s.Serves() || s.State == "replaced" || s.OnlyChains() == 0 {
			continue
		}
		format := "\nBLOCKED: disk %s is down, and may have the only copy of some files; this change cannot repair that, so bring it back"
		if s.Stale {
			format = "\nBLOCKED: disk %s is kept while some files cannot be read; `catena status` names the disks with newer copies"
		}
		text += fmt.Sprintf(format, diskPlace(f.Status, s))
	}
	return text
}

// Notes returns a line for each remark on the plan.
func (f Forecast) Notes() (text string) {
	var gained int64
	for _, s := range f.Plan.Stores {
		gained += max(s.BytesAfter-s.BytesNow, 0)
	}
	if len(f.Plan.Moves) > 0 && f.Plan.Bytes < gained-gained/10 {
		text = "note: the disks already have some of the data that moves to them\n"
	}
	for _, note := range f.Plan.Notes {
		text += "note: " + phrase.Printable(NameDisks(f.Status, note), "") + "\n"
	}
	if f.Plan.Paused {
		text += PausedNote
	}
	return text
}

// NameDisks replaces the ids of disks in a text of the masters, who know no directories.
func NameDisks(st adminapi.Status, text string) string {
	for _, s := range st.Stores {
		text = strings.ReplaceAll(text, fmt.Sprintf(" %.8s", s.ID), " "+DiskArgument(st, s))
	}
	return text
}

// storeWithID returns a store of the status. If that lacks it, the result has only the id.
func storeWithID(st adminapi.Status, id chain.StoreID) adminapi.Store {
	i := slices.IndexFunc(st.Stores, func(s adminapi.Store) bool { return s.ID == id.String() })
	if i < 0 {
		return adminapi.Store{ID: id.String()}
	}
	return st.Stores[i]
}

// AddedText describes a new disk. before is the status without it.
func AddedText(before adminapi.Status, r adminapi.AddStoreResponse) string {
	text := fmt.Sprintf("Added disk %s on host %s.\n", r.Dir, r.Host)
	old := storeWithID(before, r.Replaced)
	replaces := "It replaces the old disk " + DiskName(old)
	switch {
	case old.OnlyChains() > 0:
		text += replaces + ", which may have the only copy of some files. These stay unavailable.\n" +
			"Keep the old disk: `catena status` says how to use it again.\n"
	case old.NeededShards > 0:
		text += replaces + ", which has parts of erasure-coded files that cannot be read until enough lost disks return.\n" +
			"Keep the old disk: `catena status` says how to use it again.\n"
	case !r.Replaced.IsZero() && hasUnreleasedLoss(before.Forced):
		text += replaces + ", and is filled from the others. That brings back none of the objects that `catena lost` lists.\n" +
			"Keep the old disk: if it works again, `catena export` may find some of them.\n"
	case !r.Replaced.IsZero():
		text += replaces + ", and is filled from the others. Keep the old disk until the repair has ended.\n"
	case !r.Removing.IsZero():
		text += fmt.Sprintf("The old disk %s will be drained and removed, and its files deleted. Leave it in place until then.\n",
			DiskName(storeWithID(before, r.Removing)))
	}
	for _, note := range r.Notes {
		text += note + "\n"
	}
	if r.Layout != nil {
		text += strings.Join(Afterwards(&r.Layout.Present), "") + "\n"
	}
	return text
}

// BetterText recommends the best layout. It returns "" if that is not worth the move.
func BetterText(a *adminapi.LayoutAdvice) string {
	if a == nil || !a.IsBetter {
		return ""
	}
	return "Better: " + ForecastText(a.Best) + "\nTo move there while serving, run `catena layout apply`.\n"
}
