package client

import (
	"slices"
	"sync/atomic"

	"catena/chain"
)

// unreadableCache holds the result of UnreadableGroups for the last map.
type unreadableCache struct {
	last atomic.Pointer[unreadableGroups]
}

type unreadableGroups struct {
	of  *chain.Map
	ids []chain.ChainID
}

// UnreadableGroups returns the groups that have fewer than K complete positions on live stores. The caller must not modify the result.
func (c *Client) UnreadableGroups() []chain.ChainID {
	m := c.node.Map()
	if m == nil || m.Coding.IsZero() {
		return nil
	}
	if last := c.unreadable.last.Load(); last != nil && last.of == m {
		return last.ids
	}
	missing, next := map[chain.ChainID]uint8{}, &unreadableGroups{of: m}
	for id, cfg := range m.Chains {
		isLive := func(r chain.ReplicaID) bool { return m.IsLive(r.Store) }
		if cfg.Kind != chain.KindCoded || !m.Pending[id] && slices.ContainsFunc(cfg.Serving, isLive) {
			continue
		}
		if missing[cfg.Group()]++; missing[cfg.Group()] == cfg.Shard.Code.M+1 {
			next.ids = append(next.ids, cfg.Group())
		}
	}
	c.unreadable.last.Store(next)
	return next.ids
}
