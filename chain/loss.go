package chain

import "slices"

// Loss records that an operator has given up the data of a chain, or of a coding group. It needs FeatureRecovery.
// master/LOSS.md has the rules.
type Loss struct {
	// Chain is the chain, or the first position of the group. It is 0 for a hold: see IsHold.
	Chain ChainID `json:"chain"`
	Kind  Kind    `json:"kind"`
	// AtMs is the time of the decision, in milliseconds since 1970.
	AtMs int64 `json:"at_ms"`
	// Stores had the replicas that were given up.
	Stores []StoreID `json:"stores"`
	// Incarnation is that of the empty replica from which the chain has started. It is 0 for a group.
	Incarnation uint64 `json:"incarnation,omitempty"`
	// Tablet is the range with which an index chain has started again. Its generation exceeds all that the lost replicas may
	// have, and so does Rev, the first rev of the new log.
	Tablet Tablet `json:"tablet,omitzero"`
	Rev    uint64 `json:"rev,omitempty"`
	// Child is the chain of a split that was pending. The lost disks may have a part of the rows under its id.
	Child ChainID `json:"child,omitempty"`
	// Positions has the positions of a group that have not been complete since. The group takes no chunks meanwhile.
	Positions []ChainID `json:"positions,omitempty"`
	// Released is set once the operator no longer hopes for the lost disks.
	Released bool `json:"released,omitempty"`
}

// IsSystem reports whether the loss is that of the system tablet.
func (l *Loss) IsSystem() bool { return l.Kind == KindIndex && len(l.Tablet.Start) == 0 }

// IsHold reports whether restored masters have recorded that writes of any chain may have been given up. A hold starts no chain
// empty. It keeps the chunks of all keys, and the replicas on Stores whose incarnation is below Incarnation.
func (l *Loss) IsHold() bool { return l.Chain == 0 }

// MayHaveRows reports whether the lost replicas may have rows for the keys of Tablet.
func (l *Loss) MayHaveRows() bool { return l.Kind == KindIndex || l.IsHold() }

// Losses lists losses, oldest first. The list and its elements are immutable.
type Losses []Loss

// Of returns the newest loss of a chain or of a group, or nil.
func (ls Losses) Of(id ChainID) *Loss {
	for i := len(ls) - 1; i >= 0; i-- {
		if ls[i].Chain == id {
			return &ls[i]
		}
	}
	return nil
}

// Predates reports whether a replica of a tablet or data chain is from before a loss. It must never serve again.
func (ls Losses) Predates(id ChainID, r ReplicaID) bool {
	l := ls.Of(id)
	return l != nil && r.Incarnation < l.Incarnation
}

// KeepsReplica reports whether a replica that has left its chain must stay on its disk, because it may have what was lost.
func (ls Losses) KeepsReplica(c *Config, r ReplicaID) bool {
	return slices.ContainsFunc(ls, func(l Loss) bool { return !l.Released && l.covers(c, r) })
}

// Releases is like KeepsReplica for a loss that was released.
func (ls Losses) Releases(c *Config, r ReplicaID) bool {
	return !ls.KeepsReplica(c, r) && slices.ContainsFunc(ls, func(l Loss) bool { return l.covers(c, r) })
}

// covers reports whether a replica that has left its chain may have what was lost. The positions of a group number their incarnations apart.
func (l *Loss) covers(c *Config, r ReplicaID) bool {
	if l.IsHold() {
		return slices.Contains(l.Stores, r.Store) && r.Incarnation < l.Incarnation
	}
	isOfChain := l.Chain == c.Group() || l.Child != 0 && l.Child == c.Chain
	return isOfChain && (l.Kind == KindCoded || r.Incarnation < l.Incarnation)
}

// KeepsStore reports whether a store may have a replica that KeepsReplica would keep.
func (ls Losses) KeepsStore(id StoreID) bool {
	return slices.ContainsFunc(ls, func(l Loss) bool { return !l.Released && slices.Contains(l.Stores, id) })
}

// KeepsChunksOf reports whether the chunks of an owner key must stay even without a row, because a lost tablet may have had one.
func (ls Losses) KeepsChunksOf(owner []byte) bool {
	return slices.ContainsFunc(ls, func(l Loss) bool { return !l.Released && l.MayHaveRows() && l.Tablet.Contains(owner) })
}

// KeepsAnyChunks reports whether KeepsChunksOf is true for some key.
func (ls Losses) KeepsAnyChunks() bool {
	return slices.ContainsFunc(ls, func(l Loss) bool { return !l.Released && l.MayHaveRows() })
}
