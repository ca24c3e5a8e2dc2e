package state

import (
	"slices"

	"catena/chain"
)

// This file decides where voters may run. The leader and the forecast must agree on that.

// MayVote reports whether the directories of a node may get a voter.
func (st *State) MayVote(n *chain.Node) bool {
	return n.Voter || n.Roles.HasAny(chain.RoleMaster) && st.canSpreadVoters()
}

// canSpreadVoters reports whether there are enough nodes to spread the voters. With voters on two nodes, the loss of
// either could stop the masters. With all voters on the first, only its loss does. The voters of a drained node must move anyway.
func (st *State) canSpreadVoters() bool {
	n := 0
	for _, node := range st.Nodes {
		if node.Roles.HasAny(chain.RoleMaster) {
			n++
		}
	}
	return n >= 3 || slices.ContainsFunc(st.Nodes, func(n chain.Node) bool { return n.Voter && n.Intent != "" })
}

// VotingSeats is like Seats, but counts only the nodes for which MayVote is true.
func (st *State) VotingSeats() (n int) {
	for _, s := range st.Stores {
		if node := st.Node(s.Node); s.Stays() && (node == nil || st.MayVote(node)) {
			n++
		}
	}
	for _, node := range st.Nodes {
		if st.MayVote(&node) && node.Intent == "" && !node.Roles.HasAny(chain.RoleStore) {
			n++
		}
	}
	return n
}

// seatHosts returns the number of hosts that stay and can hold a voter.
func (st *State) seatHosts() int {
	hosts := map[string]bool{}
	for _, d := range st.seatDomains((*Store).Stays) {
		hosts[d[2]] = true
	}
	return len(hosts)
}

// voterHosts returns the number of hosts that have a voter.
func (st *State) voterHosts() int {
	hosts := map[string]bool{}
	for _, n := range st.Nodes {
		if n.Voter {
			hosts[n.Host] = true
		}
	}
	return len(hosts)
}
