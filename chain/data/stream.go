package data

import (
	"slices"

	"catena/chain"
)

// streamer is the tail's side of joining. It keeps the joiner's stream, puts the joiner on the commit path, and reports it in sync.
//
// Invariant: it reports a joiner only if that is durably on the commit path, and has confirmed all that was acknowledged without it.
type streamer struct {
	cfg      *Config
	out      *outbox
	role     *role
	disk     *persister
	links    *links
	ops      *opTable
	removals *removals
	// isReviewed reports whether the replica's review is done.
	isReviewed func() bool
	// onWithdrawn is called for an operation that no longer waits for the joiner.
	onWithdrawn func(*op)

	// stream is nil without a joiner. streams is the number of streams in this start.
	stream  *stream
	streams uint64
	// deferredJoin is a joiner's request that waits for the end of the review.
	deferredJoin *MsgJoin
	// pathDurable is set once the state record with CommitPath is durable.
	pathDurable      bool
	inSyncReported   bool
	inSyncReportedAt chain.Instant
}

// A stream, or join stream, is the unbroken sequence of the changes that a joiner needs: every operation after MsgFeed is
// either sent to it or recorded in the backlog.
//
// Invariant, from MsgFeed on: a chunk that is sealed here and that the joiner has not confirmed is
// in the backlog, or belongs to an unanswered operation in ops whose seal is not durable here yet.
// The same holds for removals. A joiner that has scanned the list and has no backlog therefore has
// every chunk of this replica or a record of its loss, and none that was removed from it.
type stream struct {
	id     FeedID
	joiner chain.ReplicaID
	// started is set once MsgFeed was sent on the current link.
	started bool
	// isEarly is set if the stream has run before the end of the tail's review. It only saves the next stream its copies, and brings no joiner in sync.
	isEarly bool
	// paused is set if the joiner did not keep up. MsgFeed is sent again once its queue is empty.
	paused bool
	// scanned is set once the joiner has everything that was listed in this stream.
	// scannedBy is the start of the joiner that last confirmed it.
	scanned   bool
	scannedBy uint64
	backlog   map[chain.ChunkID]change
	// ops are the operations sent to the joiner that it has not answered.
	ops map[uint64][]chain.ChunkID
}

// change is a chunk to copy or a removal, caused by operation n of this replica.
type change struct {
	chunk   Chunk
	n       uint64
	removed bool
}

// maxQueue limits the packets that wait for a joiner that is not on the commit path.
const maxQueue = 4096

// disconnect handles a broken link to the joiner. Changes that were in flight stay in the backlog.
func (s *stream) disconnect() {
	s.started, s.paused = false, false
	clear(s.ops)
}

// addRemoval adds the chunks of a removal to the backlog.
func (s *stream) addRemoval(o *op) {
	for _, id := range o.ids {
		s.backlog[id] = change{n: o.n, removed: true}
	}
}

func (sr *streamer) hasStream() bool { return sr.stream != nil }

// beginEpoch is called when a configuration becomes active. Only a recovered state has a commit path then, and that is durable.
func (sr *streamer) beginEpoch() { sr.pathDurable = !sr.disk.state.CommitPath.IsZero() }

// endEpoch takes the joiner off the commit path. The stream stays if both sides keep their roles in the next configuration.
func (sr *streamer) endEpoch(next *chain.Config) {
	sr.disk.state.CommitPath = chain.ReplicaID{}
	sr.deferredJoin, sr.pathDurable, sr.inSyncReported = nil, false, false
	sr.disconnect()
	if sr.stream != nil && (next.Tail() != sr.role.self || !next.IsSyncing(sr.stream.joiner)) {
		sr.stream = nil
	}
}

// disconnect stops sending until the joiner asks for its stream again.
func (sr *streamer) disconnect() {
	if sr.stream != nil {
		sr.stream.disconnect()
	}
}

// handleJoin starts a stream or resumes the one that the joiner names.
func (sr *streamer) handleJoin(m MsgJoin) {
	if !sr.role.isTail() || sr.links.down == nil || !sr.role.config.IsSyncing(sr.links.down.peer) {
		return
	}
	// A review cannot end while the predecessor is silent. The joiner may have to take its place, so it starts to copy.
	if !sr.isReviewed() && !sr.links.isSilent(sr.links.up) {
		sr.deferredJoin = &m
		return
	}
	sr.deferredJoin = nil
	if sr.stream != nil && sr.stream.joiner == sr.links.down.peer && sr.stream.id == m.Feed && sr.stream.isEarly == !sr.isReviewed() {
		sr.stream.disconnect()
		sr.startStream(true)
		return
	}
	sr.newStream()
	sr.startStream(false)
}

// retryJoin handles a deferred request again.
func (sr *streamer) retryJoin() {
	if m := sr.deferredJoin; m != nil {
		sr.handleJoin(*m)
	}
}

// reviewEnded answers a deferred request, and replaces an early stream, whose list may have lacked chunks.
func (sr *streamer) reviewEnded() {
	sr.retryJoin()
	if s := sr.stream; s != nil && s.isEarly && (s.started || s.paused) {
		sr.newStream()
		sr.startStream(false)
	}
}

// newStream starts a stream with the operations in progress, whose chunks may be missing from the first
// list.
func (sr *streamer) newStream() {
	sr.streams++
	sr.inSyncReported = false
	sr.stream = &stream{
		id:      FeedID{Source: sr.role.self, Boot: sr.disk.state.Boot, N: sr.streams},
		joiner:  sr.links.down.peer,
		isEarly: !sr.isReviewed(),
		backlog: map[chain.ChunkID]change{}, ops: map[uint64][]chain.ChunkID{},
	}
	for _, o := range sr.ops.inOrder() {
		if o.forwarded {
			// The joiner drops the operation. In the new stream, it is in the backlog or not needed
			// at all.
			sr.links.down.purge(o)
		}
		o.forwarded, o.downOpened = false, false
		switch {
		case o.kind == opRemove && o.committed:
			sr.stream.addRemoval(o) // without a limit, because starting over would add it again
		case (o.kind == opChunk || o.kind == opClone) && o.synced && !o.removed:
			sr.stream.backlog[o.hdr.ID] = change{chunk: Chunk{Header: o.hdr, Sums: o.sums}, n: o.n}
		}
	}
}

func (sr *streamer) startStream(resume bool) {
	s := sr.stream
	s.started, s.paused = true, false
	sr.links.send(sr.links.down, nil, MsgFeed{Feed: s.id, Resume: resume})
	ids := make([]chain.ChunkID, 0, len(s.backlog))
	for id := range s.backlog {
		ids = append(ids, id)
	}
	slices.SortFunc(ids, chain.ChunkID.Compare)
	for page := range slices.Chunk(ids, 256) {
		var m MsgBacklog
		for _, id := range page {
			if d := s.backlog[id]; d.removed {
				m.Removed = append(m.Removed, id)
			} else {
				m.Copy = append(m.Copy, d.chunk)
			}
		}
		sr.links.send(sr.links.down, nil, m)
	}
}

// admit reports whether a new operation is sent to the joiner, and records that. A joiner that is not on the commit path gets
// it only while it keeps up.
func (sr *streamer) admit(o *op) bool {
	sr.pauseIfBehind()
	if sr.stream == nil || !sr.stream.started {
		return false
	}
	if !sr.links.ackNeedsNext() && sr.links.down.outstanding() > sr.cfg.ReplicaInflight/2 {
		return false
	}
	sr.stream.ops[o.n] = o.chunks()
	return true
}

// addChunk records a chunk that became durable here and that the joiner has not confirmed. If
// no operation sends it to the joiner, the joiner is told to copy it.
//
// Records become durable in order, so a removal that is not durable yet came later and undoes the chunk. The
// joiner could never copy it.
func (sr *streamer) addChunk(c Chunk, n uint64) {
	sr.pauseIfBehind()
	s := sr.stream
	if s == nil || sr.removals.isWriting(c.Header.ID) {
		return
	}
	s.backlog[c.Header.ID] = change{chunk: c, n: n}
	if _, coming := s.ops[n]; !coming && s.started {
		sr.links.send(sr.links.down, nil, MsgBacklog{Copy: []Chunk{c}})
	}
	sr.limitBacklog()
}

// unconfirmed returns a chunk that is durable here, if the joiner has yet to confirm it.
func (sr *streamer) unconfirmed(id chain.ChunkID) (h Header, ok bool) {
	if sr.stream == nil {
		return Header{}, false
	}
	d, ok := sr.stream.backlog[id]
	return d.chunk.Header, ok && !d.removed
}

// addRemoval records a removal until the joiner has confirmed it.
func (sr *streamer) addRemoval(o *op) {
	s := sr.stream
	if s == nil {
		return
	}
	s.addRemoval(o)
	if !o.forwarded && s.started {
		sr.links.send(sr.links.down, nil, MsgBacklog{Removed: o.ids})
	}
	sr.limitBacklog()
}

// limitBacklog starts over with a joiner that does not keep up. Scanning the list again takes less
// memory than an unbounded backlog.
func (sr *streamer) limitBacklog() {
	if len(sr.stream.backlog) <= sr.cfg.MaxBacklog {
		return
	}
	started := sr.stream.started
	sr.newStream()
	if started {
		sr.startStream(false)
	}
}

// pauseIfBehind stops sending to a joiner that is not on the commit path and does not respond. What it
// misses goes to the backlog. resume continues once the joiner's queue is empty.
func (sr *streamer) pauseIfBehind() {
	if sr.stream == nil || !sr.stream.started || sr.links.ackNeedsNext() || len(sr.links.down.queue) < maxQueue {
		return
	}
	for _, o := range sr.ops.inOrder() {
		sr.links.down.purge(o)
		o.forwarded, o.downOpened = false, false
		sr.onWithdrawn(o)
	}
	sr.stream.disconnect()
	sr.stream.paused = true
}

func (sr *streamer) resume() {
	if sr.stream != nil && sr.stream.paused && sr.links.down != nil && len(sr.links.down.queue) == 0 {
		sr.startStream(true)
	}
}

// withdraw stops sending an operation to the joiner. Its chunk goes to the backlog instead.
func (sr *streamer) withdraw(o *op) {
	sr.links.down.purge(o)
	sr.links.send(sr.links.down, nil, MsgAbort{Op: o.n})
	o.forwarded, o.downOpened = false, false
	sr.replaceWithBacklog(o.n)
	sr.onWithdrawn(o)
}

// replaceWithBacklog handles an operation n that the joiner will not answer. Durable changes of the
// operation are already in the backlog, but the joiner has to be told.
func (sr *streamer) replaceWithBacklog(n uint64) {
	if sr.stream == nil {
		return
	}
	ids := sr.stream.ops[n]
	delete(sr.stream.ops, n)
	var missed MsgBacklog
	for _, id := range ids {
		if d, ok := sr.stream.backlog[id]; ok && d.n == n {
			if d.removed {
				missed.Removed = append(missed.Removed, id)
			} else {
				missed.Copy = append(missed.Copy, d.chunk)
			}
		}
	}
	if sr.stream.started && len(missed.Removed)+len(missed.Copy) > 0 {
		sr.links.send(sr.links.down, nil, missed)
	}
}

// confirmOp records that the joiner has completed operation n.
func (sr *streamer) confirmOp(n uint64) {
	if sr.stream == nil {
		return
	}
	for _, id := range sr.stream.ops[n] {
		if sr.stream.backlog[id].n == n {
			delete(sr.stream.backlog, id)
		}
	}
	delete(sr.stream.ops, n)
	sr.reportInSync()
}

// forgetOp records that the joiner has given up operation n, which has changed nothing.
func (sr *streamer) forgetOp(n uint64) { delete(sr.stream.ops, n) }

// confirmBacklog removes the changes that are durable on the joiner from the backlog. It reports false if no stream is running.
func (sr *streamer) confirmBacklog(m MsgBacklogDone) bool {
	s := sr.stream
	if s == nil || !s.started {
		return false
	}
	for _, id := range m.Copied {
		if d, ok := s.backlog[id]; ok && !d.removed {
			delete(s.backlog, id)
		}
	}
	for _, id := range m.Removed {
		if s.backlog[id].removed {
			delete(s.backlog, id)
		}
	}
	return true
}

// doneByBacklog reports whether the joiner has confirmed, as part of its backlog, an operation that
// was not sent to it.
func (sr *streamer) doneByBacklog(o *op) bool {
	if o.kind == opProbe || !o.committed || o.kind != opRemove && !o.synced {
		return false
	}
	for _, id := range o.chunks() {
		// The id may be recorded for a later removal of the same chunk. That one then covers this
		// removal too.
		if d := sr.stream.backlog[id]; d.n == o.n || o.kind == opRemove && d.removed {
			return false
		}
	}
	return true
}

// handleScanned puts a joiner that has everything listed on the commit path. From now on, this tail
// acknowledges only what the joiner has. This is made durable before the joiner is reported in
// sync.
func (sr *streamer) handleScanned(m MsgScanned) {
	if !sr.role.isTail() || sr.stream == nil || sr.stream.id != m.Feed || sr.stream.isEarly {
		return
	}
	sr.stream.scanned, sr.stream.scannedBy = true, sr.links.down.boot
	if sr.disk.state.CommitPath != sr.stream.joiner {
		sr.disk.state.CommitPath = sr.stream.joiner
		sr.pathDurable = false
		sr.disk.saveState(waitPath)
	}
	sr.reportInSync()
}

// pathSynced is called when the record that has put the joiner on the commit path is durable.
func (sr *streamer) pathSynced() {
	sr.pathDurable = true
	sr.reportInSync()
}

// repeatReport calls reportInSync if that is due.
func (sr *streamer) repeatReport() {
	if sr.out.now >= sr.inSyncReportedAt.Add(sr.cfg.ReportEvery) {
		sr.reportInSync()
	}
}

// reportInSync repeatedly reports to the master that the joiner may be promoted in this epoch. The
// joiner is then durably on the commit path and has everything that was acknowledged before.
func (sr *streamer) reportInSync() {
	s := sr.stream
	if s == nil || !s.scanned || !sr.role.isTail() {
		return
	}
	if !sr.pathDurable || sr.disk.state.CommitPath != s.joiner {
		return
	}
	if sr.inSyncReported && sr.out.now < sr.inSyncReportedAt.Add(sr.cfg.ReportEvery) {
		return
	}
	if !sr.inSyncReported && sr.hasUnprotectedBacklog() {
		return
	}
	sr.inSyncReported = true
	sr.inSyncReportedAt = sr.out.now
	report := sr.role.newReport(chain.ReportInSync, s.joiner)
	report.Boot = s.scannedBy
	sr.out.emit(Report{Report: report})
}

// hasUnprotectedBacklog reports whether the backlog has a change that may already have been
// acknowledged, because no operation is waiting for it.
func (sr *streamer) hasUnprotectedBacklog() bool {
	for _, d := range sr.stream.backlog {
		if sr.ops.get(d.n) == nil {
			return true
		}
	}
	return false
}
