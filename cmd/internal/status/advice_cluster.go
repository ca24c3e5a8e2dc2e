package status

import (
	"fmt"
	"strings"

	"catena/chain"
	"catena/master"
)

// This file has the advice of `catena status` that differs in a cluster of several nodes.

// unreachableAdvice returns the advice about an absent store whose node does not respond. Nothing is known about its disk.
func (c *absence) unreachableAdvice(n *master.NodeStatus) string {
	if n.Alive {
		return fmt.Sprintf("its node at %s does not respond to this one; `catena status` on host %s, or its log, says how to bring the store back", n.Address, n.Host)
	}
	back := fmt.Sprintf("to bring it back, start catena on host %s with its directories as they are, or repair the network to %s; if its process runs but hangs, restart it", n.Host, n.Address)
	if n.Intent == chain.IntentRemove {
		back += fmt.Sprintf("; it is being removed, so it deletes its data once that is copied: to keep the node, first run `catena node drain --cancel %.8s`", n.ID)
	}
	if c.damagedElsewhere {
		back += "; keep its disks: they may have the only intact copies of data that is damaged on other stores"
	}
	switch {
	case c.onlyCopy > 0:
		return back + "; do not empty or replace its directory; if it is lost for good, " + lossAdvice(c.onlyCopy-c.neededShards)
	case c.nodeHasOnlyCopy:
		return back + "; do not remove its node: see the advice about its other stores"
	case c.successor != nil && !c.leaderless && c.stuck == "":
		return fmt.Sprintf("host %s has joined again as node %.8s; `catena node remove %.8s` takes the old node out, and starts the repair if it still waits; "+
			"keep the old directories, if they still exist, until catena_master_chains_below_factor is 0", n.Host, c.successor.ID, n.ID)
	case c.complete || c.leaderless || c.drained || n.Intent != "":
		return back
	case c.tooFewStores:
		return fmt.Sprintf("%s; if the host is lost for good, add another with --join TOKEN@HOST, make room on a full one, or cancel a drain; "+
			"then run `catena node remove %.8s`", back, n.ID)
	}
	return fmt.Sprintf("%s; if the host is lost for good, `catena node remove %.8s` starts the repair now; "+
		"if too few hosts remain, first add one with --join TOKEN@HOST", back, n.ID)
}

// successorOf returns the live node with the host, the address and the roles of an absent one, or nil.
func successorOf(st *master.Status, old *master.NodeStatus) *master.NodeStatus {
	for i := range st.Nodes {
		if n := &st.Nodes[i]; n.Alive && n.ID != old.ID && n.Host == old.Host && n.Address == old.Address && n.Roles == old.Roles {
			return n
		}
	}
	return nil
}

// withHost prefixes the advice about a store with the host on which to follow it. needsJoin is set if its node cannot start
// with an empty directory in its place.
func withHost(advice, host string, needsJoin bool) string {
	if advice == "" {
		return ""
	}
	if needsJoin && mentionsEmptyDir(advice) {
		advice += "; prefer `catena store replace`, because this node has too few other working directories to restart without the damaged or failed one: " +
			"such a start must join as a new node, with only empty directories and --join TOKEN@HOST"
	}
	if !mentionsServerOrPath(advice) {
		return fmt.Sprintf("it is on host %s; %s", host, advice)
	}
	return fmt.Sprintf("it is on host %s, to which \"the server\" and all paths refer; %s", host, advice)
}

// mentionsServerOrPath reports whether advice refers to something that depends on the host.
func mentionsServerOrPath(advice string) bool {
	return strings.Contains(advice, "server") || strings.ContainsAny(advice, `/\`)
}

// mentionsEmptyDir reports whether advice is about starting with an empty directory. It depends on the wording of the
// other advice functions, which must use one of these phrases.
func mentionsEmptyDir(advice string) bool {
	return strings.Contains(advice, "and start: it is filled") || strings.Contains(advice, "and start with the empty")
}
