package torture

import (
	"fmt"
	"slices"
	"strings"

	"catena/chain"
)

// wantedEvents is the number of samples that completes a scenario.
const wantedEvents = 50

// The scenarios. The first three kill a host without the masters' leader.
const killHead, killMiddle, killTail, killLeader, silentHost = "kill-head", "kill-middle", "kill-tail", "kill-leader-tail", "silent-host"

// scenarios has the goal for the p99 of each, in milliseconds.
var scenarios = []struct {
	name string
	goal int64
}{{killHead, 2000}, {killMiddle, 2000}, {killTail, 2000}, {killLeader, 5000}, {silentHost, 5000}}

// scenarioOf returns what the loss of a store means for a chain, or "" if that is not measured.
func scenarioOf(cfg chain.Config, store chain.StoreID, leads, silent bool) string {
	at := slices.IndexFunc(cfg.Serving, func(r chain.ReplicaID) bool { return r.Store == store })
	tail := at == len(cfg.Serving)-1
	switch {
	case at < 0, leads && !silent && !tail:
		return ""
	case silent:
		return silentHost
	case leads:
		return killLeader
	case tail:
		return killTail
	case at == 0:
		return killHead
	}
	return killMiddle
}

// sample has the milliseconds from a fault to the first acknowledged PUT and to the first correct GET.
type sample [2]int64

const opPut, opGet = 0, 1

// samples has the samples of each scenario.
type samples map[string][]sample

func (s samples) add(event map[string]sample) {
	for name, one := range event {
		s[name] = append(s[name], one)
	}
}

func (s samples) complete() bool {
	for _, sc := range scenarios {
		if len(s[sc.name]) < wantedEvents {
			return false
		}
	}
	return true
}

// percentile uses the nearest rank, so the p99 of fewer than 100 samples is their maximum. It returns 0
// without samples.
func (s samples) percentile(name string, op, percent int) int64 {
	var ms []int64
	for _, one := range s[name] {
		ms = append(ms, one[op])
	}
	if ms == nil {
		return 0
	}
	slices.Sort(ms)
	return ms[(len(ms)*percent+99)/100-1]
}

func (s samples) table() string {
	var b strings.Builder
	const row = "%-17v %6v %10v %8v %10v %8v %6v\n"
	fmt.Fprintf(&b, row, "milliseconds", "events", "PUT median", "PUT p99", "GET median", "GET p99", "goal")
	for _, sc := range scenarios {
		p := func(op, percent int) any {
			if len(s[sc.name]) == 0 {
				return "-"
			}
			return s.percentile(sc.name, op, percent)
		}
		fmt.Fprintf(&b, row, sc.name, len(s[sc.name]), p(opPut, 50), p(opPut, 99), p(opGet, 50), p(opGet, 99), sc.goal)
	}
	return b.String()
}
