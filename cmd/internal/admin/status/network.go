package status

import (
	"fmt"
	"slices"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// This file recognizes faults of the network that look like faults of hosts.

// nodeWithLeader returns another node that reaches the leader of the masters if this one does not, or nil.
func nodeWithLeader(st adminapi.Status) *adminapi.Node {
	i := slices.IndexFunc(st.Nodes, func(n adminapi.Node) bool { return n.HasLeader && n.ID != st.Node })
	// For a moment after the loss of the leader, nodes still count on it. This one then does too.
	if st.Leader != "" || i < 0 || slices.ContainsFunc(st.Nodes, func(n adminapi.Node) bool { return n.HasLeader && n.ID == st.Node }) {
		return nil
	}
	return &st.Nodes[i]
}

// isCutOff reports whether this node may be cut off from masters that work: it has no leader, and too few voters respond to elect one.
// If all nodes with stores respond, only the masters are missing, and the chains serve without them.
func isCutOff(st adminapi.Status) bool {
	isSilent := func(n adminapi.Node) bool { return n.Error != "" && n.ID != st.Node }
	hasSilentStores := slices.ContainsFunc(st.Nodes, func(n adminapi.Node) bool { return isSilent(n) && len(StoresOfNode(st, n)) > 0 })
	voters := filter(st.Nodes, func(n adminapi.Node) bool { return n.Voter })
	return st.Leader == "" && hasSilentStores && len(voters) > 0 && 2*len(filter(voters, isSilent)) >= len(voters)
}

// brokenLinks describes each connection that fails although both nodes run.
func brokenLinks(st adminapi.Status) (links []string) {
	for _, n := range st.Nodes {
		switch {
		case n.Unheard:
			links = append(links, fmt.Sprintf("node %s runs, but its heartbeats do not reach the leader of the masters", NodeName(n)))
		case n.Alive && n.Error != "":
			links = append(links, fmt.Sprintf("node %s has sent heartbeats recently, but does not respond to this node", NodeName(n)))
		}
		var others []string
		for _, o := range st.Nodes {
			if slices.Contains(n.CannotReach, o.ID) {
				others = append(others, NodeName(o))
			}
		}
		if len(others) > 0 {
			links = append(links, fmt.Sprintf("node %s cannot connect to %s", NodeName(n), phrase.ShortList(others)))
		}
	}
	return links
}
