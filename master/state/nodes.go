package state

import (
	"errors"
	"fmt"
	"slices"

	"catena/chain"
)

// ErrNeedsUpgrade is the reason for refusing a command that needs chain.FeatureGrowth.
var ErrNeedsUpgrade = errors.New("the cluster's feature level is too low; run `catena upgrade` first")

// maxNodes keeps invalid commands from exhausting the memory of every voter.
const maxNodes = 1 << 12

// CreateChains creates the tablets and chains of a cluster that began without stores.
type CreateChains struct {
	Tablets    int `json:"tablets"`
	DataChains int `json:"data_chains"`
}

// Node returns the record of a node, or nil if it is unknown.
func (st *State) Node(id chain.NodeID) *chain.Node { return nodeList(st.Nodes).get(id) }

// setNode adds the record of a node, or replaces it.
func (st *State) setNode(n *chain.Node) error {
	if n.ID.IsZero() {
		return errors.New("node without id")
	}
	if err := st.checkNode(n.ID); err != nil {
		return err
	}
	switch i := nodeList(st.Nodes).index(n.ID); {
	case n.Feature < st.Feature:
		return fmt.Errorf("node %s supports feature level %d, but the cluster uses %d", n.ID, n.Feature, st.Feature)
	case i >= 0:
		next := *n
		next.Intent, next.Trust = st.Nodes[i].Intent, st.Nodes[i].Trust
		st.Nodes[i] = next
	case len(st.Nodes) >= maxNodes:
		return fmt.Errorf("the cluster has %d nodes already", maxNodes)
	default:
		st.Nodes = append(st.Nodes, *n)
	}
	return nil
}

// checkNode returns an error if a command names a node that was removed, or the feature level allows no nodes.
func (st *State) checkNode(id chain.NodeID) error {
	if slices.Contains(st.RemovedNodes, id) {
		return fmt.Errorf("node %s was removed", id)
	}
	if !id.IsZero() && st.Feature < chain.FeatureNodes {
		return fmt.Errorf("the feature level is %d, not %d", st.Feature, chain.FeatureNodes)
	}
	return nil
}

// IsAt reports whether the record has the failure domain, the class and the node with which the store was offered.
func (s *Store) IsAt(offered NewStore) bool {
	return s.Domain == offered.Domain && s.Class == offered.Class && (offered.Node.IsZero() || s.Node == offered.Node)
}

// LiveStores returns the stores that the log has as live.
func (st *State) LiveStores() []*Store {
	return slices.DeleteFunc(slices.Clone(st.Stores), func(s *Store) bool { return s.State != chain.StoreLive })
}

// SharingHost returns the number of chains with two members on one host, although the stores in use are on enough hosts to
// avoid that.
func (st *State) SharingHost() int {
	if st.StorageHosts() < int(st.Factor) {
		return 0
	}
	return st.spread().countSharingHost()
}

// StorageHosts returns the number of hosts with a store that stays.
func (st *State) StorageHosts() int { return st.stores().countHosts((*Store).Stays) }

// createFirstChains places the chains on the stores that have joined.
func (st *State) createFirstChains(c *CreateChains) error {
	if len(st.Chains) > 0 {
		return errors.New("the cluster has chains already")
	}
	if err := checkChainCounts(c.Tablets, c.DataChains); err != nil {
		return err
	}
	live, tabletFactor := st.LiveStores(), st.FactorOf(chain.KindIndex)
	if len(live) < int(tabletFactor) {
		return fmt.Errorf("factor %d with %d live stores", st.Factor, len(live))
	}
	st.Chains, st.Tablets = c.place(live, tabletFactor, st.Factor)
	return nil
}

// nodeList is State.Nodes. The founder comes first.
type nodeList []chain.Node

// get is State.Node.
func (nl nodeList) get(id chain.NodeID) *chain.Node {
	if i := nl.index(id); i >= 0 {
		n := nl[i]
		return &n
	}
	return nil
}

// ownerOf is State.OwnerOf.
func (nl nodeList) ownerOf(s *Store) chain.NodeID {
	if s.Node.IsZero() && len(nl) > 0 {
		return nl[0].ID
	}
	return s.Node
}

func (nl nodeList) index(id chain.NodeID) int {
	return slices.IndexFunc(nl, func(n chain.Node) bool { return n.ID == id })
}

// checkSupport returns an error if the release of a node does not support a feature level. It ignores the nodes in without.
func (nl nodeList) checkSupport(level uint32, without []chain.NodeID) error {
	for _, n := range nl {
		if n.Feature < level && !slices.Contains(without, n.ID) {
			return fmt.Errorf("node %s on %s runs a release that supports only feature level %d; upgrade it first", n.ID, n.Host, n.Feature)
		}
	}
	return nil
}

// isEmpty reports whether a node has no voter, and all its stores were removed.
func (nl nodeList) isEmpty(n *chain.Node, stores []*Store) bool {
	return !n.Voter && !slices.ContainsFunc(stores, func(s *Store) bool { return nl.ownerOf(s) == n.ID && !s.Removed })
}
