package client

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"time"

	"catena/chain"
)

// A node stores the map so that it can start while the masters are down. A save costs two syncs on each disk, and a single
// move makes up to six maps. So routine changes are used at once and saved in batches. Replicas persist their own
// configurations, so a restore of the masters needs the stored map only for those that were deleted.
const (
	// saveWait is how long a map waits for Config.Save. Disks that hang must not stop a failover.
	saveWait = time.Second
	// saveDelay is how long routine changes may stay unsaved.
	saveDelay = 5 * time.Second
)

// saveMaps saves the received maps until Close, and then the newest one. It retries a failed save.
func (c *Client) saveMaps() {
	defer close(c.savesDone)
	for hasFailed := false; hasFailed || c.received.after(c.ctx, c.saved.version()) != nil; {
		c.awaitBatch()
		isLast, m := c.ctx.Err() != nil, c.Received()
		err := c.cfg.Save(m)
		if err != nil && !hasFailed {
			c.cfg.Logger.Error("cannot save the cluster map; a start without the masters would use an older one", "version", m.Version, "err", err)
		}
		hasFailed = err != nil
		c.saved.offer(m)
		if isLast {
			return
		}
	}
}

// awaitBatch waits up to saveDelay while there are no new changes, or only routine ones.
func (c *Client) awaitBatch() {
	ctx, cancel := context.WithTimeout(c.ctx, saveDelay)
	defer cancel()
	for m := c.Received(); ctx.Err() == nil && (m.Version == c.saved.version() || c.isRoutine(m)); {
		m = c.received.after(ctx, m.Version)
	}
}

// useOnceSaved uses a map after it was saved, or at once if its changes are routine.
func (c *Client) useOnceSaved(m *chain.Map) {
	if !c.isRoutine(m) {
		ctx, cancel := context.WithTimeout(c.ctx, saveWait)
		defer cancel()
		if saved := c.saved.after(ctx, m.Version-1); saved != nil {
			m = saved
		}
	}
	c.use(m)
}

// isRoutine reports whether a start from the saved map could still reach all chains of m. Nothing is routine on the leader's
// node, so that the others can fetch the newest map from it after a power cut, even without a quorum.
func (c *Client) isRoutine(m *chain.Map) bool {
	saved := c.saved.newest.Load()
	if saved == nil || c.leads() || len(saved.Chains) != len(m.Chains) || !reflect.DeepEqual(withoutRoutineFields(*saved), withoutRoutineFields(*m)) ||
		!maps.Equal(saved.Started, m.Started) {
		return false
	}
	isLocal := map[chain.StoreID]bool{}
	for _, s := range m.Stores {
		isLocal[s.ID] = s.Node == c.cfg.Self.ID
	}
	local := func(replicas []chain.ReplicaID) []chain.ReplicaID {
		return slices.DeleteFunc(slices.Clone(replicas), func(r chain.ReplicaID) bool { return !isLocal[r.Store] })
	}
	differLocally := func(a, b []chain.ReplicaID) bool { return !slices.Equal(a, b) && !slices.Equal(local(a), local(b)) }
	for id, old := range saved.Chains {
		now := m.Chains[id]
		// A remaining member refuses misrouted requests with its newer configuration.
		if !slices.ContainsFunc(old.Serving, now.Member) {
			return false
		}
		// A node must know which of its replicas serve. For a deleted one, only the map can redirect requests.
		if differLocally(old.Serving, now.Serving) || differLocally(saved.Discarded[id], m.Discarded[id]) {
			return false
		}
	}
	return true
}

// withoutRoutineFields returns the part of a map that moves and repairs do not change.
func withoutRoutineFields(m chain.Map) chain.Map {
	m.Version = chain.FirstOfRecovery(chain.RecoveryOf(m.Version))
	m.Chains, m.Discarded, m.HandBack = nil, nil, nil
	m.Started = nil // not routine, but too large for reflection
	return m
}

// leads reports whether this node has the leader.
func (c *Client) leads() bool { return c.cfg.Masters != nil && c.cfg.Masters.Leads() }
