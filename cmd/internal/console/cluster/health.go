package cluster

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"catena/cmd/internal/admin/status"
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
	return r.render("health", fields{
		"Verdict": status.VerdictOf(st), "Summary": status.Summary(st), "Problems": status.Problems(st), "IsKnown": status.KnowsCluster(st),
		"Work": status.Work(st), "Chains": status.ChainProblems(st), "Complete": st.Chains - st.Below, "Scrub": scrubOf(inUse),
		"Hosts": hosts, "Tallies": tallies, "IsDense": disks > maxLargeDisks, "Disks": len(inUse), "Working": working,
	})
}

func showReport(r request) error {
	var text strings.Builder
	if err := status.Print(&text, r.status, false); err != nil {
		return err
	}
	return r.render("report", fields{"Text": text.String()})
}
