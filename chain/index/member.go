package index

import "catena/chain"

// member is a replica's state record, and derives the replica's role from it.
//
// Invariant: the record includes the writes in flight, so a role may not be on disk yet. The replica acts in it only in phaseActive.
type member struct {
	State
	self chain.ReplicaID
}

func (m *member) hasConfig() bool { return !m.Config.Epoch.IsZero() }
func (m *member) isHead() bool    { return m.Config.Head() == m.self }
func (m *member) isTail() bool    { return m.Config.Tail() == m.self }
func (m *member) isServing() bool { return m.Config.Position(m.self) >= 0 }
func (m *member) isJoiner() bool  { return m.Config.IsSyncing(m.self) }

// writable reports whether the chain may order entries.
func (m *member) writable() bool {
	return m.Config.Writable()
}

// mayCommit reports whether the chain may commit. Below MinAck, pending entries are not committed
// if the chain may be restarted from a recoverable member that does not have them.
func (m *member) mayCommit() bool { return m.writable() || m.Config.IsSoleCopy() }

// hasBase reports whether the snapshot's first page has set the position where the log continues.
// That position is never zero: a source offers a snapshot only if its log does not reach back to
// the start.
func (m *member) hasBase() bool { return m.SnapshotAt != Applied{} }
