package cluster

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
)

// planAction has the texts for an action of adminapi.PlanRequest.
type planAction struct{ Title, Text, Button, Done string }

var planActions = map[string]planAction{
	"": {Title: "Plan", Text: "What the cluster will copy, if every copy succeeds."},
	adminapi.ActionDrain: {"Drain", "All data is copied elsewhere before it is deleted here. Reads and writes continue, and you can cancel the drain.",
		"Start drain", "The drain has begun. Keep the hardware running until it is drained."},
	adminapi.ActionRemove: {"Remove", "After a drain, it leaves the cluster for good, and its files are deleted. You can cancel that only until the drain ends.",
		"Remove for good", "The removal has begun."},
	adminapi.ActionCancel: {"Use again", "This ends the drain or removal, so that data returns.", "Use again", "The drain is cancelled."},
	adminapi.ActionStop:   {"Stop moves", "Drains and rebalancing wait until you resume them. Repairs continue.", "Stop moves", "Moves are stopped."},
	adminapi.ActionResume: {"Resume moves", "Drains and rebalancing continue.", "Resume moves", "Moves continue."},
}

// proposal is the change that a request names.
type proposal struct {
	planAction
	Request adminapi.PlanRequest
	// Subject names the store or node, and Back is its page.
	Subject, Back string
}

func proposalOf(r request) (proposal, error) {
	in := adminapi.PlanRequest{Action: r.FormValue("action"), Node: r.FormValue("node"), AcceptHostRisk: r.PostForm.Has("accept-host-risk")}
	action, ok := planActions[in.Action]
	if !ok {
		return proposal{}, web.Errorf(http.StatusBadRequest, "The plan has no action %.20q.", in.Action)
	}
	p := proposal{planAction: action, Request: in, Back: "cluster"}
	if i := slices.IndexFunc(r.status.Nodes, func(n adminapi.Node) bool { return n.ID == in.Node }); i >= 0 {
		n := r.status.Nodes[i]
		p.Subject = "Catena on host " + n.Host + " (" + n.Address + ")" // A host can run several processes.
		p.Back = web.URL("host", "host", n.Host)
	}
	if id := r.FormValue("store"); id != "" {
		d, err := findDisk(r.status, id)
		if err != nil {
			return proposal{}, err
		}
		p.Request.Stores, p.Subject, p.Back = []string{id}, d.Label(), web.URL("disk", "store", id)
	}
	return p, nil
}

// shift is what a plan does to a disk.
type shift struct {
	adminapi.PlannedStore
	Disk disk
}

// shiftsOf returns the disks that a plan changes, beginning with those that lose most.
func shiftsOf(st adminapi.Status, plan adminapi.Plan) (out []shift) {
	for _, s := range plan.Stores {
		if d, err := findDisk(st, s.ID); err == nil && (s.ReplicasNow != s.ReplicasAfter || s.BytesNow != s.BytesAfter) {
			out = append(out, shift{s, d})
		}
	}
	slices.SortStableFunc(out, func(a, b shift) int { return cmp.Compare(a.ReplicasAfter-a.ReplicasNow, b.ReplicasAfter-b.ReplicasNow) })
	return out
}

// notesHostRisk looks for the flag in the notes, because the leader may have release 0.3, which reports the risk only there.
func notesHostRisk(f status.Forecast) bool { return strings.Contains(f.Notes(), "--accept-host-risk") }

func showPlan(r request) error {
	p, err := proposalOf(r)
	if err != nil {
		return err
	}
	p.Request.DryRun = true
	plan, err := adminapi.OpPlan.Call(r.Context(), r.admin, p.Request)
	f := status.Forecast{Status: r.status, Request: p.Request, Plan: plan}
	return r.render("plan", fields{
		"Proposal": p, "Forecast": f, "Refusal": err, "Shifts": shiftsOf(r.status, plan), "Store": r.FormValue("store"),
		"HasHostRisk": notesHostRisk(f),
	})
}

func applyPlan(r request) error {
	p, err := proposalOf(r)
	if err != nil {
		return err
	}
	if _, err := adminapi.OpPlan.Call(r.Context(), r.admin, p.Request); err != nil {
		return err
	}
	if p.Request.Action == adminapi.ActionRemove { // its page may be gone
		p.Back = "cluster"
	}
	return r.Done(p.Back, p.Done)
}
