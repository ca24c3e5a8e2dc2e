package data

import "catena/chain"

// Status describes a replica for status pages and metrics.
type Status struct {
	Config chain.Config
	// Active reports that Config is durable and in force, Serving that this replica is a Serving
	// member of it.
	Active, Serving bool
	Operations      int
	// SyncedTo and SyncDone are a joiner's progress; Copying is the number of chunks being copied.
	SyncedTo chain.ChunkID
	SyncDone bool
	Copying  int
	// Reviewed reports that this Serving replica has compared its chunks with a neighbour's in this
	// epoch and copied the missing ones.
	Reviewed bool
	// Lost are the chunks that this replica does without.
	Lost []Header
	// CommitPath is the joiner on this tail's commit path.
	CommitPath chain.ReplicaID
}

// IsReviewedIn reports whether the replica has persisted an epoch, knows no newer one, and has ended its review. It then
// acknowledges nothing of an earlier epoch.
func (s *Status) IsReviewedIn(e chain.Epoch) bool { return s.Reviewed && s.Config.Epoch == e }

// IsReviewing reports whether this replica has not yet compared its chunks with a neighbour's in this epoch.
func (r *Replica) IsReviewing() bool { return !r.review.isDone() }

// MayLackChunks reports whether this replica is reviewing, or lacks chunks that no member could read.
func (r *Replica) MayLackChunks() bool { return r.IsReviewing() || r.lost.len() > 0 }

// MayHaveExtraChunks reports whether this joiner may have chunks that the chain has removed.
func (r *Replica) MayHaveExtraChunks() bool {
	return r.newest().IsSyncing(r.role.self) && r.join.mayHaveExtraChunks()
}

// IsCopying reports whether a chunk is being copied from a neighbour.
func (r *Replica) IsCopying(id chain.ChunkID) bool { return r.copier.get(id) != nil }

// Acked returns the length of the prefix of a chunk whose frames the replica will not resend. It returns 0 and false if the
// chunk is not being written.
func (r *Replica) Acked(id chain.ChunkID) (bytes uint32, isOpen bool) {
	if o := r.ops.creating(id); o != nil {
		return o.got - uint32(o.inflight), true
	}
	return 0, false
}

// Status returns the replica's current status.
func (r *Replica) Status() Status {
	return Status{
		Config: r.newest().Clone(), Active: r.role.isActive, Serving: r.role.isServing(),
		Operations: r.ops.len(), SyncedTo: r.disk.state.SyncedTo, SyncDone: r.disk.state.SyncDone,
		Copying: r.copier.len(), Reviewed: r.review.isDone(), Lost: r.lost.sorted(), CommitPath: r.disk.state.CommitPath,
	}
}

// TurnOf returns the ID with which the copy of a chunk asks for turns, or 0.
func (r *Replica) TurnOf(id chain.ChunkID) uint64 {
	if c := r.copier.get(id); c != nil {
		return c.turn
	}
	return 0
}

// IsIdle reports whether the replica has no deadline within ReportEvery, apart from testing its links.
func (r *Replica) IsIdle() bool {
	hasWork := r.ops.len() > 0 || r.copier.len() > 0 || r.lost.len() > 0 || r.lost.isUnsaved || r.streamer.hasStream()
	return r.role.isActive && r.review.isDone() && !r.role.isJoiner() && !hasWork && r.links.isQuiet(r.links.up) && r.links.isQuiet(r.links.down)
}
