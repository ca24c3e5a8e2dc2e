package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
	"catena/master/state"
)

// This file prints the parts of `catena status` that exist only in a cluster of several nodes.

// HasSeveralNodes reports whether the cluster has several nodes.
func HasSeveralNodes(st adminapi.Status) bool { return len(st.Nodes) > 1 }

func printNodes(b *strings.Builder, st adminapi.Status) {
	if len(st.Nodes) == 0 {
		if canUpgrade(st) {
			fmt.Fprintf(b, "\nfeature level %d: some features of this release need a higher one; `catena upgrade` raises it\n", st.Feature)
		}
		return
	}
	fmt.Fprintf(b, "\nnodes: %d, feature level %d\n", len(st.Nodes), st.Feature)
	t := tabwriter.NewWriter(b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "  node\thost\taddress\troles\tvoter\tstate")
	for _, n := range st.Nodes {
		fmt.Fprintf(t, "  %.8s\t%s\t%s\t%s\t%s\t%s\n", n.ID, n.Host, n.Address, strings.Join(n.Roles, ","), phrase.YesNo(n.Voter), NodeState(n))
	}
	_ = t.Flush() // into memory
	printNodeProblems(b, st)
	if canUpgrade(st) {
		b.WriteString("  all nodes support a higher feature level: `catena upgrade` raises it\n")
	}
}

// canUpgrade reports whether all nodes support a higher feature level.
func canUpgrade(st adminapi.Status) bool {
	if len(st.Nodes) == 0 {
		return KnowsChains(st) && st.Feature < chain.NewestFeature // the level is also 0 while it is unknown
	}
	return !slices.ContainsFunc(st.Nodes, func(n adminapi.Node) bool { return n.Feature <= st.Feature })
}

func printNodeProblems(b *strings.Builder, st adminapi.Status) {
	for _, n := range st.Nodes {
		if n.Error != "" && !n.Locked && (n.Alive || !isInMaintenance(n)) {
			fmt.Fprintf(b, "  cannot reach node %.8s on host %s: %s\n", n.ID, n.Host, n.Error)
		}
		if n.MasterDiskFull {
			fmt.Fprintf(b, "  the disk of node %.8s on host %s is FULL: its master stops once it cannot write its log; free some space there, and restart the node if its voter is dead\n", n.ID, n.Host)
		}
		if len(n.Ignored) > 0 || n.StateDirError != "" {
			fmt.Fprintf(b, "  on host %s:\n", n.Host)
			var dirs strings.Builder
			printDirs(&dirs, n.Ignored, n.StateDirError)
			for line := range strings.Lines(dirs.String()) {
				b.WriteString("  " + line)
			}
		}
	}
}

func NodeState(n adminapi.Node) string {
	state := withIntent(nodeHealth(n), n.Intent, n.Drained)
	if isInMaintenance(n) {
		return "in maintenance, " + state
	}
	return state
}

func nodeHealth(n adminapi.Node) string {
	switch {
	case n.Locked:
		return "locked out"
	case n.Unheard:
		return "responds to this node, but is absent for the masters: " + n.Reason
	case !n.Alive:
		return "absent: " + cmp.Or(n.Reason, "no response")
	case n.Error != "":
		return "alive, but no response to this node: check its --advertise and the firewall"
	}
	return "alive"
}

// deadMasterAdvice is for a node without stores. On other nodes, the advice about the store covers its voter.
const deadMasterAdvice = "    it does not vote: fix this error and restart its node; the other masters refill a damaged log; if its disk is lost, " +
	"join a new master with an empty directory, and run `catena node remove %.8s`\n"

// printClusterMasters is printMasters for several nodes. There, reads and writes need no master, and every node starts
// without one.
func printClusterMasters(b *strings.Builder, st adminapi.Status) {
	switch {
	case st.Leader == "":
		b.WriteString("masters: NO LEADER: chains cannot change their members until this node reaches most voters; a chain serves only if all its members run\n" +
			"  bring the absent nodes, failed disks and dead voters back; only if most voters are lost for good, and no recovery runs on another node, stop this one and run `catena recover DIR...`\n")
	case st.VotersReady < st.VotersWanted:
		fmt.Fprintf(b, "masters: %d of %d voters ready; do not stop a node with a working voter until all are ready\n", st.VotersReady, st.VotersWanted)
		b.WriteString(drainedVoterAdvice(st))
		if slices.ContainsFunc(st.Nodes, func(n adminapi.Node) bool {
			return !n.Alive && !isInMaintenance(n) && slices.Contains(n.Roles, chain.RoleMaster.String())
		}) {
			b.WriteString("  start the absent nodes with the role master; if they are lost for good, join new ones, and run `catena node remove` for each old one\n")
		}
	case st.VotersReady > st.VotersWanted:
		fmt.Fprintf(b, "masters: %d voters ready while one of them moves\n", st.VotersReady)
	default:
		fmt.Fprintf(b, "masters: %d of %d voters ready\n", st.VotersReady, st.VotersWanted)
	}
	for _, m := range st.Masters {
		if m.Role == master.RoleSpare {
			continue
		}
		fmt.Fprintf(b, "  %-9s %.8s on %s%s\n", m.Role, m.Store, hostOf(st, m.Node), masterReason(m))
		if m.Role == master.RoleDead && !slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return s.ID == m.Store }) {
			fmt.Fprintf(b, deadMasterAdvice, m.Node)
		}
	}
	printVoterSpread(b, st)
}

func printVoterSpread(b *strings.Builder, st adminapi.Status) {
	voters := map[string]int{}
	for _, m := range st.Masters {
		if m.Role != master.RoleSpare {
			voters[hostOf(st, m.Node)]++
		}
	}
	for host, n := range voters {
		if st.Leader != "" && 2*n > st.VotersWanted {
			fmt.Fprintf(b, "  most voters are on host %s, so chains cannot change their members without it: run masters on three hosts\n", host)
		}
	}
}

// countHosts returns the number of hosts with a store that is not replaced, and for which counts returns true.
func countHosts(st adminapi.Status, counts func(adminapi.Store) bool) int {
	hosts := map[string]bool{}
	for _, s := range st.Stores {
		if s.State != "replaced" && counts(s) {
			hosts[s.Host] = true
		}
	}
	return len(hosts)
}

// storageHosts returns the number of hosts with a store that is not replaced and has no intent. With fewer than the factor, chains must
// share hosts, and Status.SharingHost does not count them.
func storageHosts(st adminapi.Status) int {
	return countHosts(st, func(s adminapi.Store) bool { return s.Intent == "" })
}

// hasTooFewHosts reports whether a cluster keeps stores on fewer hosts than its copies need. A server without a network is meant to run alone.
func hasTooFewHosts(st adminapi.Status) bool {
	n := storageHosts(st)
	return len(st.Nodes) > 0 && n > 0 && n < hostsNeeded(st)
}

func hostsNeeded(st adminapi.Status) int { return state.HostsFor(uint8(st.Factor), parityOf(st)) }

// hostOf returns the host of a node.
func hostOf(st adminapi.Status, node string) string {
	if i := slices.IndexFunc(st.Nodes, func(n adminapi.Node) bool { return n.ID == node }); i >= 0 {
		return st.Nodes[i].Host
	}
	return "?"
}

// Location returns the directory of a store, with its host if there are several nodes.
func Location(st adminapi.Status, s adminapi.Store) string {
	if !HasSeveralNodes(st) {
		return s.Path
	}
	if s.Path == "" { // only its node knows the path
		return s.Host
	}
	return s.Host + ":" + s.Path
}

// StoresOfNode returns the stores of a node that are neither replaced nor removed.
func StoresOfNode(st adminapi.Status, n adminapi.Node) []adminapi.Store {
	return slices.DeleteFunc(slices.Clone(st.Stores), func(s adminapi.Store) bool { return s.Node != n.ID || s.State == "replaced" })
}

// NodeLoad returns the number and the size of the replicas on a node.
func NodeLoad(st adminapi.Status, n adminapi.Node) (replicas int, bytes int64) {
	for _, s := range StoresOfNode(st, n) {
		replicas, bytes = replicas+s.Replicas, bytes+s.ReplicaBytes
	}
	return replicas, bytes
}

// NodeName returns the abbreviated id of a node and its host, for messages.
func NodeName(n adminapi.Node) string { return fmt.Sprintf("%.8s (%s)", n.ID, n.Host) }
