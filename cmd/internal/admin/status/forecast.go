package status

import (
	"fmt"
	"slices"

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
	p, text, blocked := &f.Plan, "nothing to move", f.blockedReplicas()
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
		text = "nothing to copy; surplus replicas are removed"
	case blocked > 0:
		text = "nothing can move now"
	case f.Request.Action == "" && IsDegraded(f.Status):
		text = "nothing moves now, although copies are missing; `catena status --verbose` says what the masters wait for"
	case f.Request.Action == "" && f.Status.Below > f.Status.Confirming:
		text += ", although chains are below the factor; `catena status --verbose` says what they wait for"
	}
	if p.NewChains > 0 {
		text += "; " + phrase.CountOf(p.NewChains, "new data chain")
	}
	for _, split := range p.Splits {
		text += "\n" + phrase.Printable(split, "")
	}
	if blocked > 0 {
		text += fmt.Sprintf("\nBLOCKED: %s cannot move now; keep the hardware running", phrase.CountOf(blocked, "replica"))
	}
	for _, s := range f.Status.Stores {
		if !f.empties(s) || s.Serves() || s.State == "replaced" || s.OnlyChains() == 0 {
			continue
		}
		format := "\nBLOCKED: store %.8s is down, and may have the only copy of %s; this change cannot repair that, so bring it back"
		if s.Stale {
			format = "\nBLOCKED: store %.8s is kept while %s cannot serve; `catena status` names the stores with newer copies"
		}
		text += fmt.Sprintf(format, s.ID, phrase.CountOf(s.OnlyChains(), "chain"))
	}
	return text
}

// blockedReplicas returns the number of replicas that stay on the stores that the change drains or removes.
func (f Forecast) blockedReplicas() (n int) {
	for _, s := range f.Plan.Stores {
		if slices.ContainsFunc(f.Status.Stores, func(o adminapi.Store) bool { return o.ID == s.ID && o.Serves() && f.empties(o) }) {
			n += s.ReplicasAfter
		}
	}
	return n
}

// Notes returns a line for each remark on the plan.
func (f Forecast) Notes() (text string) {
	var gained int64
	for _, s := range f.Plan.Stores {
		gained += max(s.BytesAfter-s.BytesNow, 0)
	}
	if len(f.Plan.Moves) > 0 && f.Plan.Bytes < gained-gained/10 {
		text = "note: the stores already have some of the data that moves to them\n"
	}
	for _, note := range f.Plan.Notes {
		text += "note: " + phrase.Printable(note, "") + "\n"
	}
	if f.Plan.Paused {
		text += PausedNote
	}
	return text
}

// AddedText describes a new store. before is the status without it.
func AddedText(before adminapi.Status, r adminapi.AddStoreResponse) string {
	text := fmt.Sprintf("Added %s on host %s as store %.8s.\n", r.Dir, r.Host, r.Store)
	var old adminapi.Store
	if i := slices.IndexFunc(before.Stores, func(s adminapi.Store) bool { return s.ID == r.Replaced.String() }); i >= 0 {
		old = before.Stores[i]
	}
	switch {
	case old.OnlyChains() > 0:
		text += fmt.Sprintf("It replaces store %.8s, which may have the only copy of some chains. These stay down.\n"+
			"Keep the old disk: `catena status` says how to use it again.\n", r.Replaced)
	case old.NeededShards > 0:
		text += fmt.Sprintf("It replaces store %.8s, which has shards of %s whose objects cannot be read until enough lost stores return.\n"+
			"Keep the old disk: `catena status` says how to use it again.\n", r.Replaced, phrase.CountOf(old.NeededShards, "coding group"))
	case !r.Replaced.IsZero() && hasUnreleasedLoss(before.Forced):
		text += fmt.Sprintf("It replaces store %.8s, and is filled from the others. That brings back none of the objects that `catena lost` lists.\n"+
			"Keep the old disk: if it works again, `catena export` may find some of them.\n", r.Replaced)
	case !r.Replaced.IsZero():
		text += fmt.Sprintf("It replaces store %.8s, and is filled from the others. Keep the old disk until the repair has ended.\n", r.Replaced)
	case !r.Removing.IsZero():
		text += fmt.Sprintf("Store %.8s will be drained, removed and deleted. Leave its disk in place until then.\n", r.Removing)
	}
	for _, note := range r.Notes {
		text += note + "\n"
	}
	return text
}
