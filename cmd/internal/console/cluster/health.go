package cluster

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
)

// maxLargeDisks is the number of disks above which each is drawn as a small bar.
const maxLargeDisks = 24

// tally is the number of disks in a condition.
type tally struct {
	Level     status.Level
	Condition string
	Count     int
}

func tallyDisks(hosts []*host) (total int, tallies []tally) {
	counts := map[string]tally{}
	for _, h := range hosts {
		for _, d := range h.Disks {
			counts[d.Condition] = tally{d.Level, d.Condition, counts[d.Condition].Count + 1}
			total++
		}
	}
	return total, slices.SortedFunc(maps.Values(counts), func(a, b tally) int {
		return cmp.Or(cmp.Compare(a.Level, b.Level), cmp.Compare(a.Condition, b.Condition))
	})
}

func showHealth(r request) error {
	st := r.status
	hosts, inUse := hostsOf(st), status.StoresInUse(st.Stores)
	disks, tallies := tallyDisks(hosts)
	working := 0
	for _, s := range inUse {
		if s.Serves() && !s.IsStalled() {
			working++
		}
	}
	up := 0
	for _, h := range hosts {
		if !slices.ContainsFunc(h.Nodes, func(n adminapi.Node) bool { return !n.Alive }) {
			up++
		}
	}
	return r.render("health", fields{
		"IsKnown": status.KnowsCluster(st), "Complete": st.Chains - st.Below, "Scrub": scrubOf(inUse), "Up": up,
		"Hosts": hosts, "Tallies": tallies, "IsDense": disks > maxLargeDisks, "Disks": len(inUse), "Working": working,
	})
}

// buttonFor returns the link to the next step of a finding. It is nil if the console has no such page, or if the user may not take the step.
func buttonFor(f status.Finding, mayManage bool) *web.Link {
	switch f.Action {
	case status.ActionTargets:
		return &web.Link{Label: "Show targets", Page: "targets"}
	case status.ActionReplication:
		return &web.Link{Label: "Show copies", Page: "replication"}
	}
	if !mayManage {
		return nil
	}
	switch f.Action {
	case status.ActionReplace:
		return &web.Link{Label: "Replace disk…", Page: web.URL("replace", "store", f.Stores[0])}
	case status.ActionRemove:
		return &web.Link{Label: "Remove disk…", Page: web.URL("plan", "action", f.Action, "store", f.Stores[0])}
	case status.ActionScrub:
		return &web.Link{Label: "Verify disks…", Page: "scrub"}
	case status.ActionResume:
		return &web.Link{Label: "Resume moves…", Page: web.URL("plan", "action", f.Action)}
	case status.ActionMaintain:
		return &web.Link{Label: "End maintenance…", Page: web.URL("maintain", "host", f.Hosts[0])}
	}
	return nil
}

// findingsAbout returns the findings about a host or some disks. host may be empty.
func (r request) findingsAbout(host string, disks ...disk) []status.Finding {
	isOwn := func(id string) bool {
		return slices.ContainsFunc(disks, func(d disk) bool { return d.ID == id })
	}
	return slices.DeleteFunc(slices.Concat(r.overview.Problems, r.overview.Notes), func(f status.Finding) bool {
		return !slices.Contains(f.Hosts, host) && !slices.ContainsFunc(f.Stores, isOwn)
	})
}

func showReport(r request) error {
	var text strings.Builder
	if err := status.Print(&text, r.status, false); err != nil {
		return err
	}
	return r.render("report", fields{"Text": text.String()})
}
