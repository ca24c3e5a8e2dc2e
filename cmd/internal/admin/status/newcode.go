package status

import (
	"fmt"
	"slices"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"
)

// This file tells the operator of a new cluster what its code means.

// NewCodeSummary returns sentences on how much fits, what may fail, and what the code rules out.
func NewCodeSummary(st adminapi.Status, c chain.Coding) (lines []string) {
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	layout := state.Layout{Stores: StoresPerHost(st), Code: c.Code, Factor: uint8(st.Factor), HasWitness: hasWitness(st)}
	tolerance := layout.Tolerance()
	stores, disks := len(StoresInUse(st.Stores)), countDisks(st)

	add("%s with the erasure code %s, an object takes %.3g times its size. One below %s has %s.",
		firstRoomText(st, c.Code), c.Code, float64(c.Code.Width())/float64(c.Code.K), phrase.FormatSize(c.MinCoded.Bytes()), copiesText(st.Factor))
	unit := "disks"
	if disks < stores {
		unit = "directories"
	}
	add("The data survives the loss of any %d of the %d %s. The store goes on without `catena recover` after the loss of %d.",
		tolerance.Data, stores, unit, tolerance.Service)
	if len(st.Nodes) > 0 {
		lines = append(lines, hostLossText(layout))
	}
	if disks < stores {
		add("WARNING: these directories are on only %s, and one failed disk can lose all data. For real data, give each its own disk.", phrase.CountOf(disks, "disk"))
	}
	add("A code cannot be disabled, so the store can never shrink below %d %s. To keep copies instead, create it with --coded off.", c.Code.Width(), unit)
	return lines
}

// firstRoomText begins the sentence on how much fits. It has no figure while a store is away, because that would be too low.
func firstRoomText(st adminapi.Status, code chain.Code) string {
	if st.Usable == nil || st.Usable.Code != code || slices.ContainsFunc(StoresInUse(st.Stores), hasUnknownRoom) {
		return "Once all stores serve, `catena status` says how much fits;"
	}
	return fmt.Sprintf("Up to %s fit:", phrase.FormatSize(st.Usable.Free))
}

// StoresPerHost counts the stores of each host, in the order in which the hosts have joined.
func StoresPerHost(st adminapi.Status) (counts []int) {
	var hosts []string
	for _, s := range StoresInUse(st.Stores) {
		if !slices.Contains(hosts, s.Host) {
			hosts, counts = append(hosts, s.Host), append(counts, 0)
		}
		counts[slices.Index(hosts, s.Host)]++
	}
	return counts
}

// hostLossText describes the effect of the loss of a host.
func hostLossText(l state.Layout) string {
	// places returns how many shards or voters fit on the stores, with at most perHost on each host.
	places := func(perHost int) (n int) {
		for _, stores := range l.Stores {
			n += min(stores, perHost)
		}
		return n
	}
	parity, voters := int(l.Code.M), state.VotersForParity(l.Code.M)
	switch hosts := len(l.Stores); {
	case places(parity) < l.Code.Width():
		return fmt.Sprintf("WARNING: the loss of a host can lose the coded objects, because this code needs %d hosts with %s each to survive that.",
			(l.Code.Width()+parity-1)/parity, phrase.CountOf(parity, "disk"))
	case hosts == 2:
		return "The data survives the loss of either host, but the other may need `catena recover` to go on."
	case places(voters) >= voters && places(voters/2) < voters:
		return "The data survives the loss of any one host, but the others need `catena recover` after the loss of the largest."
	}
	return "The data survives the loss of any one host, and the store goes on."
}

func awaitedPeersText(st adminapi.Status) string {
	return fmt.Sprintf("the new cluster serves S3 once all %d peers have joined, and it has chosen between a code and copies", st.AwaitedPeers)
}
