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

// silentVoters returns the nodes with a voter that do not respond to this one, if the others cannot elect a leader. It returns
// none if all nodes with stores respond: then only the masters are missing, and the chains serve without them.
func silentVoters(st adminapi.Status) (names []string) {
	isSilent := func(n adminapi.Node) bool { return n.Error != "" && n.ID != st.Node }
	isSilentStore := func(s adminapi.Store) bool {
		return slices.ContainsFunc(st.Nodes, func(n adminapi.Node) bool { return n.ID == s.Node && isSilent(n) })
	}
	if st.Leader != "" || !slices.ContainsFunc(st.Stores, isSilentStore) {
		return nil
	}
	voters := 0
	for _, n := range st.Nodes {
		if n.Voter {
			voters++
		}
		if n.Voter && isSilent(n) {
			names = append(names, NodeName(n))
		}
	}
	if 2*len(names) < voters {
		return nil
	}
	return names
}

// cutOffText describes how this node is cut off from the masters, or is empty.
func cutOffText(st adminapi.Status) string {
	if st.Restore != nil {
		return ""
	}
	if other := nodeWithLeader(st); other != nil {
		return fmt.Sprintf("this node has no contact with the leader of the masters, but node %s has", NodeName(*other))
	}
	if names := silentVoters(st); len(names) > 0 {
		return fmt.Sprintf("this host cannot reach a majority of the masters: no response from %s", phrase.ShortList(names))
	}
	return ""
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
