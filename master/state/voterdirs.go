package state

import (
	"slices"

	"catena/chain"
)

// This file decides where voters may run. The leader and the forecast must agree on that.

// voterSpread is the fewest voters, each in its own failure domain, with which the masters survive the loss of one.
const voterSpread = 3

// maxLostVoters limits the voters to five, because each one delays elections and changes. After more losses, the masters need
// a witness or a recovery.
const maxLostVoters = 2

// hostLevel and diskLevel are indexes into a store's Domain.
const hostLevel, diskLevel = 2, 3

// voterDirs finds the directories that can hold a voter: one for each store of a master, and one for a master without stores.
// It changes nothing.
type voterDirs struct {
	stores []*Store
	nodes  nodeList
}

func (st *State) voterDirs() voterDirs { return voterDirs{stores: st.Stores, nodes: st.Nodes} }

// MayVote reports whether the directories of a node may get a voter.
func (st *State) MayVote(n *chain.Node) bool {
	return n.Voter || hasMasterRole(n) && st.voterDirs().canSpreadVoters(st.VotersForCoding())
}

// canSpreadVoters reports whether there are enough nodes to spread the voters. With voters on two nodes, the loss of
// either could stop the masters. With all voters on the first, only its loss does. The voters of a drained node must move anyway.
// Five voters on two nodes depend on only one of them. needed is VotersForCoding.
func (vd voterDirs) canSpreadVoters(needed int) bool {
	if needed > voterSpread && vd.count() >= needed {
		return true
	}
	n := 0
	for _, node := range vd.nodes {
		if hasMasterRole(&node) {
			n++
		}
	}
	return n >= voterSpread || slices.ContainsFunc(vd.nodes, func(n chain.Node) bool { return n.Voter && n.Intent != "" })
}

// VotersForCoding returns VotersForParity of the strongest code.
func (st *State) VotersForCoding() int { return VotersForParity(st.Coding.Parity()) }

// VotersForParity returns the number of voters for a code with that many parity shards. The masters then survive as many lost
// stores as the code, up to maxLostVoters.
func VotersForParity(parity uint8) int { return VotersFor(min(parity, maxLostVoters)) }

// VotersFor returns the number of voters that is needed to keep a majority after the given number of losses.
func VotersFor(losses uint8) int { return 2*int(losses) + 1 }

// Seats returns the number of directories that stay and can hold a voter.
func (st *State) Seats() int { return st.voterDirs().count() }

func (vd voterDirs) count() int { return len(vd.domains((*Store).Stays, hasMasterRole)) }

// VotingSeats is like Seats, but counts only the nodes for which MayVote is true.
func (st *State) VotingSeats() int { return len(st.voterDirs().domains((*Store).Stays, st.MayVote)) }

// domains returns the failure domains of the directories that can hold a voter. It skips stores that are not usable, and
// nodes that are not eligible.
func (vd voterDirs) domains(isUsable func(*Store) bool, isEligible func(*chain.Node) bool) (domains [][4]string) {
	for _, s := range vd.stores {
		if node := vd.nodes.get(s.Node); isUsable(s) && (node == nil || isEligible(node)) {
			domains = append(domains, s.Domain)
		}
	}
	for _, node := range vd.nodes {
		if node.Intent == "" && isEligible(&node) && !node.Roles.HasAny(chain.RoleStore) {
			domains = append(domains, [4]string{hostLevel: node.Host, diskLevel: node.ID.String()})
		}
	}
	return domains
}

func hasMasterRole(n *chain.Node) bool { return n.Roles.HasAny(chain.RoleMaster) }

// hosts returns the number of hosts that stay and can hold a voter.
func (vd voterDirs) hosts() int {
	hosts := map[string]bool{}
	for _, d := range vd.domains((*Store).Stays, hasMasterRole) {
		hosts[d[hostLevel]] = true
	}
	return len(hosts)
}

// voterHosts returns the number of hosts that have a voter.
func (vd voterDirs) voterHosts() int {
	hosts := map[string]bool{}
	for _, n := range vd.nodes {
		if n.Voter {
			hosts[n.Host] = true
		}
	}
	return len(hosts)
}
