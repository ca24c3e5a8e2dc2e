package state

import (
	"errors"
	"fmt"
	"slices"

	"catena/chain"
)

// Maintenance only extends the wait for the absent stores and voters of one host. Whatever ends that wait early still does: an
// I/O error, a drain, or a chain that cannot commit. So a copy that is lost elsewhere meanwhile is replaced as usual.

// Maintenance is a period in which a host may be absent without being replaced. As a command, it replaces the host's period.
type Maintenance struct {
	Host string `json:"host"`
	// FromMs is in milliseconds of the leader's wall clock. A ForMs of 0 ends the maintenance.
	FromMs int64 `json:"from_ms"`
	ForMs  int64 `json:"for_ms,omitempty"`
}

// maxSkewMs is how far in the future a period may seem to begin. A later one is void, so that a leader whose clock was a year
// ahead does not hold off repairs for a year.
const maxSkewMs = 15 * 60_000

func (m Maintenance) leftMs(nowMs int64) int64 {
	if m.FromMs > nowMs+maxSkewMs {
		return 0
	}
	return max(0, m.FromMs+m.ForMs-nowMs)
}

// CheckMaintenance returns an error if a period is too long, or its host is unknown.
func (st *State) CheckMaintenance(m Maintenance) error {
	if m.ForMs < 0 || m.ForMs > maxWaitMs {
		return errors.New("maintenance can last at most 30 days; drain a host that is away for longer")
	}
	if !slices.ContainsFunc(st.Nodes, func(n chain.Node) bool { return n.Host == m.Host }) {
		return fmt.Errorf("the cluster has no host %.100q; see `catena node list`", m.Host)
	}
	return nil
}

// replaceIn returns a copy of the periods, with m in the place of its host's period. It drops those that have expired.
func (m Maintenance) replaceIn(periods []Maintenance) []Maintenance {
	periods = slices.DeleteFunc(slices.Clone(periods), func(o Maintenance) bool { return o.Host == m.Host || o.leftMs(m.FromMs) == 0 })
	if m.ForMs > 0 {
		periods = append(periods, m)
	}
	return periods
}

// MaintenanceLeft returns the nodes on hosts in maintenance, each with the remaining time in nanoseconds.
func (st *State) MaintenanceLeft(nowMs int64) (left map[chain.NodeID]int64) {
	for _, m := range st.Maintenance {
		for _, n := range st.Nodes {
			if ms := m.leftMs(nowMs); ms > 0 && n.Host == m.Host {
				put(&left, n.ID, ms*chain.Millisecond)
			}
		}
	}
	return left
}

// StopEffect is what becomes of the chains and groups of a host while it is stopped.
type StopEffect struct {
	// Chains counts the tablets and data chains with a member on the host. Unreadable counts those that keep no complete
	// member, and Unwritable the others that fall below min_ack.
	Chains, Unreadable, Unwritable int
	// Groups counts the coding groups with a position on the host. UnreadableGroups counts those that keep fewer than K
	// complete positions, and BareGroups those that keep exactly K.
	Groups, UnreadableGroups, BareGroups int
}

// EffectOfStop returns the effect of stopping the nodes of a host, while the nodes in away are stopped too. It assumes that
// the masters keep a leader.
func (st *State) EffectOfStop(host string, away []chain.NodeID, by Confirm) (e StopEffect) {
	onHost, stopped := map[chain.StoreID]bool{}, map[chain.StoreID]bool{}
	for _, s := range st.Stores {
		if n := st.Node(st.OwnerOf(s)); n != nil {
			onHost[s.ID], stopped[s.ID] = n.Host == host, n.Host == host || slices.Contains(away, n.ID)
		}
	}
	without := by
	without.Down = func(id chain.StoreID) bool { return stopped[id] || by.Down(id) }
	affected, complete := map[chain.ChainID]chain.Code{}, map[chain.ChainID]int{}
	for _, c := range st.Chains {
		cfg := &c.Config
		isHere := slices.ContainsFunc(slices.Concat(cfg.Serving, cfg.Syncing), func(r chain.ReplicaID) bool { return onHost[r.Store] })
		switch isComplete := c.hasCompleteMember(without); {
		case c.isCoded():
			complete[cfg.Group()] += oneIf(isComplete)
			if isHere {
				affected[cfg.Group()] = cfg.Shard.Code
			}
		case isHere:
			e.Chains++
			e.Unreadable += oneIf(!isComplete)
			e.Unwritable += oneIf(isComplete && !c.Writable(without, true))
		}
	}
	for group, code := range affected {
		e.Groups++
		e.UnreadableGroups += oneIf(complete[group] < int(code.K))
		e.BareGroups += oneIf(complete[group] == int(code.K))
	}
	return e
}

// hasCompleteMember reports whether a member serves that is not known to lack anything.
func (c *Chain) hasCompleteMember(by Confirm) bool {
	return !c.IsRebuilding() && slices.ContainsFunc(c.Config.Settled, func(r chain.ReplicaID) bool {
		return by.serves(c, r) && c.isSound(r) && !by.Installed(c.Config.Chain, r).IsZero()
	})
}
