package client

import (
	"slices"

	"catena/chain"
)

// unreadableGroups is the result of UnreadableGroups for one map.
type unreadableGroups struct {
	cmap *chain.Map
	ids  []chain.ChainID
}

// UnreadableGroups returns the groups that have fewer than K complete positions on live stores. The caller must not modify the result.
func (c *Client) UnreadableGroups() []chain.ChainID {
	m := c.node.Map()
	if m == nil || !m.Coding.IsEnabled() {
		return nil
	}
	if last := c.unreadable.Load(); last != nil && last.cmap == m {
		return last.ids
	}
	missing, next := map[chain.ChainID]uint8{}, &unreadableGroups{cmap: m}
	for id, cfg := range m.Chains {
		isLive := func(r chain.ReplicaID) bool { return m.IsLive(r.Store) }
		if cfg.Kind != chain.KindCoded || !m.Pending[id] && slices.ContainsFunc(cfg.Serving, isLive) {
			continue
		}
		if missing[cfg.Group()]++; missing[cfg.Group()] == cfg.Shard.Code.M+1 {
			next.ids = append(next.ids, cfg.Group())
		}
	}
	c.unreadable.Store(next)
	return next.ids
}
