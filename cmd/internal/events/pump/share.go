package pump

import (
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"

	"catena/chain"
)

// This file divides the tablets among the gateways, so that each tablet's changes are normally delivered by one of them.

// Gateways returns the nodes that are gateways and alive. If isAlive is nil, all count as alive.
func Gateways(m *chain.Map, isAlive func(chain.NodeID) bool) (ids []chain.NodeID) {
	for _, n := range m.Nodes {
		if n.Roles.HasAny(chain.RoleGateway) && (isAlive == nil || isAlive(n.ID)) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// Owner returns the gateway that delivers the changes of a tablet, or zero if the map has no gateway. It prefers the node of the
// tablet's tail, which reads without the network. Gateways may disagree for a while, which only repeats changes.
func Owner(m *chain.Map, t *chain.Tablet, isAlive func(chain.NodeID) bool) chain.NodeID {
	return ownerAmong(Gateways(m, isAlive), m, t)
}

func ownerAmong(gateways []chain.NodeID, m *chain.Map, t *chain.Tablet) (owner chain.NodeID) {
	cfg := m.Chains[t.Chain]
	if tail := m.NodeOf(cfg.Tail().Store); slices.Contains(gateways, tail) {
		return tail
	}
	// With rendezvous hashing, a gateway that comes or goes moves only its own tablets.
	var best uint64
	for _, id := range gateways {
		if score := xxhash.Sum64(binary.BigEndian.AppendUint64(id[:], uint64(t.ID))); score >= best {
			owner, best = id, score
		}
	}
	return owner
}

// Share returns the tablets of which self is the Owner. A single process without a network gets all of them. It returns none if m is
// nil, or if the cluster's feature level is below chain.FeatureChanges.
func Share(m *chain.Map, self chain.NodeID, isAlive func(chain.NodeID) bool) []chain.Tablet {
	switch {
	case m == nil || m.Feature < chain.FeatureChanges:
		return nil
	case len(m.Nodes) == 0 || self.IsZero():
		return m.Tablets
	}
	gateways := Gateways(m, func(id chain.NodeID) bool { return id == self || isAlive == nil || isAlive(id) })
	return slices.DeleteFunc(slices.Clone(m.Tablets), func(t chain.Tablet) bool { return ownerAmong(gateways, m, &t) != self })
}

// RollbackMark is a value that changes whenever a tablet may have gone back to an older state, and so may have lost change rows. That
// happens when an operator recovers the cluster, forces a tablet to start without all its replicas, or accepts a loss.
type RollbackMark struct {
	Recovery uint32 `json:"recovery"`
	// Forced is the sum of the epochs in which tablets last had a forced start.
	Forced uint64 `json:"forced"`
}

// RollbackMarkOf returns the mark of a map.
func RollbackMarkOf(m *chain.Map) RollbackMark {
	mark := RollbackMark{Recovery: chain.RecoveryOf(m.Version)}
	for id, start := range m.Forced {
		if m.Chains[id].Kind == chain.KindIndex {
			mark.Forced += start.Epoch.N
		}
	}
	return mark
}
