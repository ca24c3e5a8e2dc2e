package cluster

import (
	"net/http"
	"slices"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
)

// shownTarget is a target of events with its condition.
type shownTarget struct {
	adminapi.Target
	Level     status.Level
	Condition string
}

func (r request) targets() (*adminapi.Events, []shownTarget, error) {
	all, err := adminapi.OpListTargets.Call(r.Context(), r.admin, adminapi.ListTargetsRequest{})
	var shown []shownTarget
	for _, t := range all.Targets {
		level, condition := status.TargetCondition(t)
		shown = append(shown, shownTarget{Target: t, Level: level, Condition: condition})
	}
	return &all, shown, err
}

func showTargets(r request) error {
	all, shown, err := r.targets()
	if err != nil {
		return err
	}
	return r.render("targets", fields{"Targets": shown, "Problems": status.TargetFindings(all)})
}

// target returns the target that the request names.
func (r request) target() (shownTarget, error) {
	_, shown, err := r.targets()
	if err != nil {
		return shownTarget{}, err
	}
	i := slices.IndexFunc(shown, func(t shownTarget) bool { return t.ID == r.FormValue("target") })
	if i < 0 {
		return shownTarget{}, web.Errorf(http.StatusNotFound, "The cluster has no target %.100q.", r.FormValue("target"))
	}
	return shown[i], nil
}

func showTarget(r request) error {
	t, err := r.target()
	if err != nil {
		return err
	}
	data := fields{"Target": t, "Problems": status.TargetFindings(&adminapi.Events{Targets: []adminapi.Target{t.Target}})}
	if t.SetAside > 0 {
		data["SetAside"], data["SetAsideErr"] = adminapi.OpActOnTarget.Call(r.Context(), r.admin, adminapi.TargetRequest{Action: adminapi.ListSetAside, Target: t.ID})
	}
	return r.render("target", data)
}

func actOnTarget(r request) error {
	in := adminapi.TargetRequest{Action: r.FormValue("action"), Target: r.FormValue("target"), Force: r.Confirmed()}
	back := web.URL("target", "target", in.Target)
	out, err := adminapi.OpActOnTarget.Call(r.Context(), r.admin, in)
	if reason, ok := adminapi.NeedsForce(err); ok {
		ask := web.Confirmation{Title: "Discard these events?", Text: "This cannot be undone.", Lost: []string{phrase.Sentence(reason)}, Action: "Discard events", Back: back}
		if in.Action == adminapi.RemoveTarget {
			ask.Title, ask.Action = "Remove "+in.Target+"?", "Remove target"
		}
		return r.Confirm(ask)
	}
	if err != nil {
		return err
	}
	if in.Action == adminapi.RemoveTarget {
		back = "targets"
	}
	return r.Done(back, phrase.Sentence(out.Summary))
}
