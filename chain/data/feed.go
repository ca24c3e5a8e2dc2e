package data

import (
	"slices"

	"catena/chain"
)

// feeder is the tail's side of joining. It keeps the joiner's feed, puts the joiner on the commit path, and reports it in sync.
//
// Invariant: it reports a joiner only if that is durably on the commit path, and has confirmed all that was acknowledged without it.
type feeder struct {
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

	// feed is nil without a joiner. feeds is the number of feeds in this start.
	feed  *feed
	feeds uint64
	// deferredJoin is a joiner's request that waits for the end of the review.
	deferredJoin *MsgJoin
	// pathDurable is set once the state record with CommitPath is durable.
	pathDurable      bool
	inSyncReported   bool
	inSyncReportedAt chain.Instant
}

// A feed is an unbroken stream of the changes that a joiner needs: every operation after MsgFeed is
// either sent to it or recorded in the backlog.
//
// Invariant, from MsgFeed on: a chunk that is sealed here and that the joiner has not confirmed is
// in the backlog, or belongs to an unanswered operation in ops whose seal is not durable here yet.
// The same holds for removals. A joiner that has scanned the list and has no backlog therefore has
// every chunk of this replica or a record of its loss, and none that was removed from it.
type feed struct {
	id     FeedID
	joiner chain.ReplicaID
	// started is set once MsgFeed was sent on the current link.
	started bool
	// isEarly is set if the feed has run before the end of the tail's review. It only saves the next feed its copies, and brings no joiner in sync.
	isEarly bool
	// paused is set if the joiner did not keep up. MsgFeed is sent again once its queue is empty.
	paused bool
	// scanned is set once the joiner has everything that was listed in this feed.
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
func (f *feed) disconnect() {
	f.started, f.paused = false, false
	clear(f.ops)
}

// addRemoval adds the chunks of a removal to the backlog.
func (f *feed) addRemoval(o *op) {
	for _, id := range o.ids {
		f.backlog[id] = change{n: o.n, removed: true}
	}
}

func (fd *feeder) hasFeed() bool { return fd.feed != nil }

// beginEpoch is called when a configuration becomes active. Only a recovered state has a commit path then, and that is durable.
func (fd *feeder) beginEpoch() { fd.pathDurable = !fd.disk.state.CommitPath.IsZero() }

// endEpoch takes the joiner off the commit path. The feed stays if both sides keep their roles in the next configuration.
func (fd *feeder) endEpoch(next *chain.Config) {
	fd.disk.state.CommitPath = chain.ReplicaID{}
	fd.deferredJoin, fd.pathDurable, fd.inSyncReported = nil, false, false
	fd.disconnect()
	if fd.feed != nil && (next.Tail() != fd.role.self || !next.IsSyncing(fd.feed.joiner)) {
		fd.feed = nil
	}
}

// disconnect stops sending until the joiner asks for its feed again.
func (fd *feeder) disconnect() {
	if fd.feed != nil {
		fd.feed.disconnect()
	}
}

// handleJoin starts a feed or resumes the one that the joiner names.
func (fd *feeder) handleJoin(m MsgJoin) {
	if !fd.role.isTail() || fd.links.down == nil || !fd.role.config.IsSyncing(fd.links.down.peer) {
		return
	}
	// A review cannot end while the predecessor is silent. The joiner may have to take its place, so it starts to copy.
	if !fd.isReviewed() && !fd.links.isSilent(fd.links.up) {
		fd.deferredJoin = &m
		return
	}
	fd.deferredJoin = nil
	if fd.feed != nil && fd.feed.joiner == fd.links.down.peer && fd.feed.id == m.Feed && fd.feed.isEarly == !fd.isReviewed() {
		fd.feed.disconnect()
		fd.startFeed(true)
		return
	}
	fd.newFeed()
	fd.startFeed(false)
}

// retryJoin handles a deferred request again.
func (fd *feeder) retryJoin() {
	if m := fd.deferredJoin; m != nil {
		fd.handleJoin(*m)
	}
}

// reviewEnded answers a deferred request, and replaces an early feed, whose list may have lacked chunks.
func (fd *feeder) reviewEnded() {
	fd.retryJoin()
	if f := fd.feed; f != nil && f.isEarly && (f.started || f.paused) {
		fd.newFeed()
		fd.startFeed(false)
	}
}

// newFeed starts a feed with the operations in progress, whose chunks may be missing from the first
// list.
func (fd *feeder) newFeed() {
	fd.feeds++
	fd.inSyncReported = false
	fd.feed = &feed{
		id:      FeedID{Source: fd.role.self, Boot: fd.disk.state.Boot, N: fd.feeds},
		joiner:  fd.links.down.peer,
		isEarly: !fd.isReviewed(),
		backlog: map[chain.ChunkID]change{}, ops: map[uint64][]chain.ChunkID{},
	}
	for _, o := range fd.ops.inOrder() {
		if o.forwarded {
			// The joiner drops the operation. In the new feed, it is in the backlog or not needed
			// at all.
			fd.links.down.purge(o)
		}
		o.forwarded, o.downOpened = false, false
		switch {
		case o.kind == opRemove && o.committed:
			fd.feed.addRemoval(o) // without a limit, because starting over would add it again
		case (o.kind == opChunk || o.kind == opClone) && o.synced && !o.removed:
			fd.feed.backlog[o.hdr.ID] = change{chunk: Chunk{Header: o.hdr, Sums: o.sums}, n: o.n}
		}
	}
}

func (fd *feeder) startFeed(resume bool) {
	f := fd.feed
	f.started, f.paused = true, false
	fd.links.send(fd.links.down, nil, MsgFeed{Feed: f.id, Resume: resume})
	ids := make([]chain.ChunkID, 0, len(f.backlog))
	for id := range f.backlog {
		ids = append(ids, id)
	}
	slices.SortFunc(ids, chain.ChunkID.Compare)
	for page := range slices.Chunk(ids, 256) {
		var m MsgBacklog
		for _, id := range page {
			if d := f.backlog[id]; d.removed {
				m.Removed = append(m.Removed, id)
			} else {
				m.Copy = append(m.Copy, d.chunk)
			}
		}
		fd.links.send(fd.links.down, nil, m)
	}
}

// admit reports whether a new operation is sent to the joiner, and records that. A joiner that is not on the commit path gets
// it only while it keeps up.
func (fd *feeder) admit(o *op) bool {
	fd.pauseIfBehind()
	if fd.feed == nil || !fd.feed.started {
		return false
	}
	if !fd.links.ackNeedsNext() && fd.links.down.outstanding() > fd.cfg.ReplicaInflight/2 {
		return false
	}
	fd.feed.ops[o.n] = o.chunks()
	return true
}

// addChunk records a chunk that became durable here and that the joiner has not confirmed. If
// no operation sends it to the joiner, the joiner is told to copy it.
//
// Records become durable in order, so a removal that is not durable yet came later and undoes the chunk. The
// joiner could never copy it.
func (fd *feeder) addChunk(c Chunk, n uint64) {
	fd.pauseIfBehind()
	f := fd.feed
	if f == nil || fd.removals.isWriting(c.Header.ID) {
		return
	}
	f.backlog[c.Header.ID] = change{chunk: c, n: n}
	if _, coming := f.ops[n]; !coming && f.started {
		fd.links.send(fd.links.down, nil, MsgBacklog{Copy: []Chunk{c}})
	}
	fd.limitBacklog()
}

// unconfirmed returns a chunk that is durable here, if the joiner has yet to confirm it.
func (fd *feeder) unconfirmed(id chain.ChunkID) (h Header, ok bool) {
	if fd.feed == nil {
		return Header{}, false
	}
	d, ok := fd.feed.backlog[id]
	return d.chunk.Header, ok && !d.removed
}

// addRemoval records a removal until the joiner has confirmed it.
func (fd *feeder) addRemoval(o *op) {
	f := fd.feed
	if f == nil {
		return
	}
	f.addRemoval(o)
	if !o.forwarded && f.started {
		fd.links.send(fd.links.down, nil, MsgBacklog{Removed: o.ids})
	}
	fd.limitBacklog()
}

// limitBacklog starts over with a joiner that does not keep up. Scanning the list again takes less
// memory than an unbounded backlog.
func (fd *feeder) limitBacklog() {
	if len(fd.feed.backlog) <= fd.cfg.MaxBacklog {
		return
	}
	started := fd.feed.started
	fd.newFeed()
	if started {
		fd.startFeed(false)
	}
}

// pauseIfBehind stops sending to a joiner that is not on the commit path and does not respond. What it
// misses goes to the backlog. resume continues once the joiner's queue is empty.
func (fd *feeder) pauseIfBehind() {
	if fd.feed == nil || !fd.feed.started || fd.links.ackNeedsNext() || len(fd.links.down.queue) < maxQueue {
		return
	}
	for _, o := range fd.ops.inOrder() {
		fd.links.down.purge(o)
		o.forwarded, o.downOpened = false, false
		fd.onWithdrawn(o)
	}
	fd.feed.disconnect()
	fd.feed.paused = true
}

func (fd *feeder) resume() {
	if fd.feed != nil && fd.feed.paused && fd.links.down != nil && len(fd.links.down.queue) == 0 {
		fd.startFeed(true)
	}
}

// withdraw stops sending an operation to the joiner. Its chunk goes to the backlog instead.
func (fd *feeder) withdraw(o *op) {
	fd.links.down.purge(o)
	fd.links.send(fd.links.down, nil, MsgAbort{Op: o.n})
	o.forwarded, o.downOpened = false, false
	fd.replaceWithBacklog(o.n)
	fd.onWithdrawn(o)
}

// replaceWithBacklog handles an operation n that the joiner will not answer. Durable changes of the
// operation are already in the backlog, but the joiner has to be told.
func (fd *feeder) replaceWithBacklog(n uint64) {
	if fd.feed == nil {
		return
	}
	ids := fd.feed.ops[n]
	delete(fd.feed.ops, n)
	var missed MsgBacklog
	for _, id := range ids {
		if d, ok := fd.feed.backlog[id]; ok && d.n == n {
			if d.removed {
				missed.Removed = append(missed.Removed, id)
			} else {
				missed.Copy = append(missed.Copy, d.chunk)
			}
		}
	}
	if fd.feed.started && len(missed.Removed)+len(missed.Copy) > 0 {
		fd.links.send(fd.links.down, nil, missed)
	}
}

// confirmOp records that the joiner has completed operation n.
func (fd *feeder) confirmOp(n uint64) {
	if fd.feed == nil {
		return
	}
	for _, id := range fd.feed.ops[n] {
		if fd.feed.backlog[id].n == n {
			delete(fd.feed.backlog, id)
		}
	}
	delete(fd.feed.ops, n)
	fd.reportInSync()
}

// forgetOp records that the joiner has given up operation n, which has changed nothing.
func (fd *feeder) forgetOp(n uint64) { delete(fd.feed.ops, n) }

// confirmBacklog removes the changes that are durable on the joiner from the backlog. It reports false if no feed is running.
func (fd *feeder) confirmBacklog(m MsgBacklogDone) bool {
	f := fd.feed
	if f == nil || !f.started {
		return false
	}
	for _, id := range m.Copied {
		if d, ok := f.backlog[id]; ok && !d.removed {
			delete(f.backlog, id)
		}
	}
	for _, id := range m.Removed {
		if f.backlog[id].removed {
			delete(f.backlog, id)
		}
	}
	return true
}

// doneByBacklog reports whether the joiner has confirmed, as part of its backlog, an operation that
// was not sent to it.
func (fd *feeder) doneByBacklog(o *op) bool {
	if o.kind == opProbe || !o.committed || o.kind != opRemove && !o.synced {
		return false
	}
	for _, id := range o.chunks() {
		// The id may be recorded for a later removal of the same chunk. That one then covers this
		// removal too.
		if d := fd.feed.backlog[id]; d.n == o.n || o.kind == opRemove && d.removed {
			return false
		}
	}
	return true
}

// handleScanned puts a joiner that has everything listed on the commit path. From now on, this tail
// acknowledges only what the joiner has. This is made durable before the joiner is reported in
// sync.
func (fd *feeder) handleScanned(m MsgScanned) {
	if !fd.role.isTail() || fd.feed == nil || fd.feed.id != m.Feed || fd.feed.isEarly {
		return
	}
	fd.feed.scanned, fd.feed.scannedBy = true, fd.links.down.boot
	if fd.disk.state.CommitPath != fd.feed.joiner {
		fd.disk.state.CommitPath = fd.feed.joiner
		fd.pathDurable = false
		fd.disk.saveState(waitPath)
	}
	fd.reportInSync()
}

// pathSynced is called when the record that has put the joiner on the commit path is durable.
func (fd *feeder) pathSynced() {
	fd.pathDurable = true
	fd.reportInSync()
}

// repeatReport calls reportInSync if that is due.
func (fd *feeder) repeatReport() {
	if fd.out.now >= fd.inSyncReportedAt.Add(fd.cfg.ReportEvery) {
		fd.reportInSync()
	}
}

// reportInSync repeatedly reports to the master that the joiner may be promoted in this epoch. The
// joiner is then durably on the commit path and has everything that was acknowledged before.
func (fd *feeder) reportInSync() {
	f := fd.feed
	if f == nil || !f.scanned || !fd.role.isTail() {
		return
	}
	if !fd.pathDurable || fd.disk.state.CommitPath != f.joiner {
		return
	}
	if fd.inSyncReported && fd.out.now < fd.inSyncReportedAt.Add(fd.cfg.ReportEvery) {
		return
	}
	if !fd.inSyncReported && fd.hasUnprotectedBacklog() {
		return
	}
	fd.inSyncReported = true
	fd.inSyncReportedAt = fd.out.now
	report := fd.role.newReport(chain.ReportInSync, f.joiner)
	report.Boot = f.scannedBy
	fd.out.emit(Report{Report: report})
}

// hasUnprotectedBacklog reports whether the backlog has a change that may already have been
// acknowledged, because no operation is waiting for it.
func (fd *feeder) hasUnprotectedBacklog() bool {
	for _, d := range fd.feed.backlog {
		if fd.ops.get(d.n) == nil {
			return true
		}
	}
	return false
}
