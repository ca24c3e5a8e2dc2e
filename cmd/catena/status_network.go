package main

import (
	"fmt"
	"slices"
	"strings"

	"catena/cmd/internal/admin"
)

// This file reports faults of the network that look like faults of hosts. They come first, because the later advice does not apply to them.

// nodeWithLeader returns another node that reaches the leader of the masters if this one does not, or nil.
func nodeWithLeader(st admin.Status) *admin.Node {
	i := slices.IndexFunc(st.Nodes, func(n admin.Node) bool { return n.HasLeader && n.ID != st.Node })
	// For a moment after the loss of the leader, nodes still count on it. This one then does too.
	if st.Leader != "" || i < 0 || slices.ContainsFunc(st.Nodes, func(n admin.Node) bool { return n.HasLeader && n.ID == st.Node }) {
		return nil
	}
	return &st.Nodes[i]
}

// printCutOff prints the status of a node that cannot reach the leader, although the other node can.
func printCutOff(b *strings.Builder, st admin.Status, other *admin.Node) {
	fmt.Fprintf(b, "network: CUT OFF: this node has no contact with the leader of the masters, but node %s has\n", nodeName(*other))
	b.WriteString("  the cluster may work, but requests through this node can fail, and it cannot tell the state of the data\n" +
		"  if this lasts for more than a few seconds, send clients elsewhere, run `catena status` on that node, and check the network and the firewalls\n")
	printNodes(b, st)
}

// printOneWayLinks names the nodes that run, but whose connections work in only one direction.
func printOneWayLinks(b *strings.Builder, st admin.Status) {
	for _, n := range st.Nodes {
		switch {
		case n.Unheard:
			fmt.Fprintf(b, "network: node %s runs, but its heartbeats do not reach the leader of the masters\n"+
				"  unless it is starting or stopping, check the network from it to the leader, and the leader's firewall; do not remove it\n", nodeName(n))
		case n.Alive && n.Error != "":
			fmt.Fprintf(b, "network: node %s sends heartbeats, but does not respond to this node\n"+
				"  if this lasts, check its --advertise and its firewall: copies to it may not finish in the time that is estimated below\n", nodeName(n))
		}
	}
}
