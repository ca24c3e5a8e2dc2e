package status

import (
	"cmp"
	"fmt"
	"slices"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
	"catena/master/state"
)

// This file describes the nodes of a cluster, their hosts, and the voters.

// HasSeveralNodes reports whether the cluster has several nodes.
func HasSeveralNodes(st adminapi.Status) bool { return len(st.Nodes) > 1 }

// canUpgrade reports whether all nodes support a higher feature level.
func canUpgrade(st adminapi.Status) bool {
	if len(st.Nodes) == 0 {
		return KnowsChains(st) && st.Feature < chain.NewestFeature // the level is also 0 while it is unknown
	}
	return !slices.ContainsFunc(st.Nodes, func(n adminapi.Node) bool { return n.Feature <= st.Feature })
}

// nodeHealth returns the urgency of a node's health, a word or two for it, and a text with the reason.
func nodeHealth(n adminapi.Node) (level Level, word, text string) {
	switch {
	case n.Locked:
		return Danger, "locked out", "locked out"
	case n.Unheard:
		return Danger, "unreachable", "responds to this node, but is absent for the masters: " + n.Reason
	case !n.Alive:
		return Danger, "down", "absent: " + cmp.Or(n.Reason, "no response")
	case n.Error != "":
		return Warning, "unreachable", "alive, but no response to this node"
	case n.MasterDiskFull:
		return Warning, "up", "alive"
	}
	return Good, "up", "alive"
}

// NodeState returns the health of a node and its intent.
func NodeState(n adminapi.Node) string {
	_, _, text := nodeHealth(n)
	return when(isInMaintenance(n), "in maintenance, ") + withIntent(text, n.Intent, n.Drained)
}

// HostCondition is like NodeState, in a few words and without the reason.
func HostCondition(n adminapi.Node) string {
	_, word, _ := nodeHealth(n)
	return withIntent(word+when(isInMaintenance(n), ", in maintenance"), n.Intent, n.Drained)
}

// NodeLevel returns the urgency of a node's state.
func NodeLevel(n adminapi.Node) Level {
	level, _, _ := nodeHealth(n)
	if isInMaintenance(n) || n.Drained || n.Intent != "" && level == Good {
		return Notice
	}
	return level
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

// StorageHosts returns the number of hosts with a store that is not replaced and has no intent. With fewer than the factor, chains must
// share hosts, and Status.SharingHost does not count them.
func StorageHosts(st adminapi.Status) int {
	return countHosts(st, func(s adminapi.Store) bool { return s.Intent == "" })
}

// hasTooFewHosts reports whether a cluster keeps stores on fewer hosts than its copies need. A server without a network is meant to run alone.
func hasTooFewHosts(st adminapi.Status) bool {
	n := StorageHosts(st)
	return len(st.Nodes) > 0 && n > 0 && n < state.HostsFor(uint8(st.Factor), codesInUse(st).Parity())
}

// hostOf returns the host of a node.
func hostOf(st adminapi.Status, node string) string {
	if i := slices.IndexFunc(st.Nodes, func(n adminapi.Node) bool { return n.ID == node }); i >= 0 {
		return st.Nodes[i].Host
	}
	return "?"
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

func isDown(n adminapi.Node) bool { return !n.Alive && !n.Unheard }

// isOnSilentHost reports whether a store's node is down, or does not respond to this one.
func isOnSilentHost(st adminapi.Status, s adminapi.Store) bool {
	return slices.ContainsFunc(st.Nodes, func(n adminapi.Node) bool { return n.ID == s.Node && (!n.Alive || n.Error != "") })
}

// HostRisk describes why the loss of one host can stop chains. It returns "" if the copies are spread over enough hosts.
func HostRisk(st adminapi.Status) string {
	if st.SharingHost > 0 {
		return "some files have two copies on one host, so they can be unavailable if a host stops"
	}
	if !hasTooFewHosts(st) {
		return ""
	}
	format, hosts := "the %d copies are on only %s, so files can be unavailable if a host stops", StorageHosts(st)
	if countHosts(st, func(s adminapi.Store) bool { return s.Intent == "" || s.Replicas > 0 }) > hosts {
		format = "a drain moves the %d copies to only %s, so files can be unavailable if a host stops"
	}
	return fmt.Sprintf(format, st.Factor, phrase.CountOf(hosts, "host"))
}

// hasWitness reports whether the server needs no majority of its disks.
func hasWitness(st adminapi.Status) bool { return st.Witness != nil && st.Witness.Active }

// mastersWithFiles returns the stores whose masters can start. The files of an absent node count as in place.
func mastersWithFiles(st adminapi.Status) (stores []string) {
	for _, m := range st.Masters {
		if m.Role != master.RoleDead && m.Role != master.RoleSpare {
			stores = append(stores, m.Store)
		}
	}
	return stores
}

// canStartWith reports whether that many masters are a majority at the next start, or the witness lists one. After a restore, fewer voters are
// recorded than wanted.
func canStartWith(st adminapi.Status, masters int) bool {
	working := mastersWithFiles(st)
	isListed := slices.ContainsFunc(st.Masters, func(m adminapi.Master) bool { return m.Listed && slices.Contains(working, m.Store) })
	return isListed || 2*masters > cmp.Or(st.VotersRecorded, st.VotersWanted)
}
