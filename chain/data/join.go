package data

import (
	"slices"

	"catena/chain"
)

// joiner is the joiner's side of joining. It compares its own chunks with its source's, page by page (see scan.go), has the copier
// fetch what is missing, and records its progress in the state. order.go has its passes.
//
// Invariant: the scan runs only within a stream. So a chunk that the joiner has, and that the source neither lists nor is creating,
// does not exist on the source.
type joiner struct {
	cfg    *Config
	out    *outbox
	role   *role
	lost   *lostSet
	disk   *persister
	links  *links
	ops    *opTable
	copier *copier

	scan scan
	streamProgress
	// mayHaveRemoved is set if this replica may have missed removals, because it is older than its stream.
	mayHaveRemoved bool
	// hasStartedFullScan is set if a scan from the beginning has started in this start, and hasEndedFullScan once it has ended.
	hasStartedFullScan, hasEndedFullScan bool
}

// streamProgress is the part of a joiner's state that ends with its stream.
type streamProgress struct {
	// isStreaming is set once this replica receives all changes. Only then does the scan start;
	// otherwise it would miss a chunk sealed between the list and the stream.
	isStreaming bool
	// awaitsQuarantine is set from then on until the scan begins.
	awaitsQuarantine bool
	// comparedAll is set once the scan has compared all chunks that this replica had before the stream. Later pages only add chunks.
	comparedAll bool
	// reportedAt is when report last ran.
	reportedAt chain.Instant
	order      order
}

// leaveStream forgets all that is not in the state record. The copies must have been dropped.
func (j *joiner) leaveStream() {
	j.streamProgress = streamProgress{}
	j.scan.reset()
}

// endEpoch keeps the recorded progress only if this replica is a joiner in the next configuration.
func (j *joiner) endEpoch(next *chain.Config) {
	j.leaveStream()
	if s := &j.disk.state; !next.IsSyncing(j.role.self) {
		s.Feed, s.SyncedTo, s.SyncDone, s.PassedTo = FeedID{}, chain.ChunkID{}, false, 0
	}
}

// takeFullScan reports, once, whether a scan from the beginning has filled this replica.
func (j *joiner) takeFullScan() bool {
	hasEnded := j.hasEndedFullScan
	j.hasEndedFullScan = false
	return hasEnded
}

// mayHaveExtraChunks reports whether the joiner may have missed removals that the scan has not found yet.
func (j *joiner) mayHaveExtraChunks() bool {
	return j.mayHaveRemoved && !(j.isStreaming && (j.comparedAll || j.disk.state.SyncDone))
}

func (j *joiner) tick() { j.scan.tick() }

// askStream asks the source to start a stream.
func (j *joiner) askStream() {
	j.copier.dropAll()
	j.leaveStream()
	j.links.send(j.links.up, nil, MsgJoin{Feed: j.disk.state.Feed})
	j.report()
}

// report reports to the master which start of this joiner is the current one.
func (j *joiner) report() {
	j.reportedAt = j.out.now
	report := j.role.newReport(chain.ReportJoining, j.role.self)
	report.Boot = j.disk.state.Boot
	j.out.emit(Report{Report: report})
}

// repeatReport calls report if that is due.
func (j *joiner) repeatReport() {
	if j.role.isJoiner() && j.out.now >= j.reportedAt.Add(j.cfg.ReportEvery) {
		j.report()
	}
}

// enterStream starts or resumes the scan, once the source sends all changes.
func (j *joiner) enterStream(m MsgFeed) {
	j.copier.dropAll()
	j.leaveStream()
	j.isStreaming = true
	s := &j.disk.state
	if !m.Resume {
		j.hasStartedFullScan, j.hasEndedFullScan = true, false
		j.mayHaveRemoved = j.mayHaveRemoved || s.Feed != FeedID{}
		j.copier.forgetShares()
		if m.Feed.Source != s.Feed.Source {
			s.PassedTo = 0
		}
		s.Feed, s.SyncedTo, s.SyncDone = m.Feed, chain.ChunkID{}, false
		j.disk.saveState(waitOther)
	}
	if s.SyncDone {
		j.scan.phase = scanEnd
		j.scanDone()
		return
	}
	j.awaitsQuarantine = true
	j.startFirstPage()
}

// startFirstPage begins the scan of a stream, once the quarantines of earlier streams are durable. Until then the store still lists their
// chunks, and the source may have got these back since.
func (j *joiner) startFirstPage() {
	if j.awaitsQuarantine && !j.disk.isQuarantining() {
		j.awaitsQuarantine = false
		j.startPage()
	}
}

func (j *joiner) startPage() { j.scan.startPage(j.disk.state.SyncedTo) }

// handlePage continues the scan with a response of the source.
func (j *joiner) handlePage(m MsgPage) {
	switch {
	case j.scan.awaitsDigests(&m):
		j.order.listed += j.scan.compareDigests(&m)
	case j.scan.isOrdered:
		j.handleOrderedPage(m)
	default:
		j.comparePage(m)
	}
}

// comparePage compares the two lists in the range that they share.
func (j *joiner) comparePage(m MsgPage) {
	listed := len(j.scan.local)
	theirs, ours, ok := j.scan.matchPage(m)
	if !ok {
		return
	}
	if !j.scan.more && len(ours) == listed {
		j.comparedAll = true
	}
	have := byID(ours)
	unlisted := j.scan.unlisted(&m, have)
	j.forgetDeleted(theirs, unlisted)
	j.countAbsent(theirs, func(c *Chunk) bool { return have[c.Header.ID] == nil && !unlisted[c.Header.ID] })
	j.compare(theirs, ours, have, unlisted)
	j.copier.start()
	j.checkPage()
}

// compare keeps chunks whose header and checksums match, copies missing ones, and quarantines those
// that the source does not have.
func (j *joiner) compare(theirs, ours []Chunk, have map[chain.ChunkID]*Chunk, pending map[chain.ChunkID]bool) {
	var quarantined []chain.ChunkID
	for i := range theirs {
		c := &theirs[i]
		id := c.Header.ID
		own := have[id]
		delete(have, id)
		if own != nil && sameChunk(own, c) {
			j.copier.offerForClones(c)
			continue
		}
		if pending[id] || j.ops.creating(id) != nil {
			continue
		}
		if own == nil && j.order.isDue {
			continue
		}
		// If there is a different chunk with this id here, the copy quarantines it.
		j.copier.add(*c).page = true
		j.scan.left++
	}
	for i := range ours {
		id := ours[i].Header.ID
		if have[id] != nil && !pending[id] {
			quarantined = append(quarantined, id)
		}
	}
	if len(quarantined) > 0 {
		j.disk.quarantine(quarantined)
	}
}

// forgetDeleted ends the loss of chunks in a joiner's page that the source neither has nor lacks. They were
// removed while this replica was away. Its neighbours would otherwise learn from it that they are lost.
func (j *joiner) forgetDeleted(theirs []Chunk, unlisted map[chain.ChunkID]bool) {
	if j.lost.len() == 0 {
		return
	}
	exists := byID(theirs)
	for _, h := range j.lost.sorted() {
		if exists[h.ID] == nil && !unlisted[h.ID] && j.scan.covers(h.ID) {
			j.lost.remove(h.ID)
		}
	}
}

func sameChunk(a, b *Chunk) bool { return a.Header == b.Header && slices.Equal(a.Sums, b.Sums) }

// copyEnded counts the end of a copy that a page has added.
func (j *joiner) copyEnded() {
	j.scan.left--
	j.checkPage()
}

// checkPage continues with the next page once all chunks of this one are here.
func (j *joiner) checkPage() {
	switch {
	case !j.role.isJoiner():
	case j.scan.isOrdered:
		j.checkPass()
	case j.scan.phase != scanCopy || j.scan.left > 0:
	case j.order.isDue && j.comparedAll:
		j.startPass()
	case j.order.isDue:
		j.scan.startPage(j.scan.limit)
	case j.scan.last:
		j.scan.phase = scanEnd
		j.disk.state.SyncDone = true
		j.disk.saveState(waitDone)
	default:
		j.disk.state.SyncedTo = j.scan.limit
		j.disk.saveState(waitOther)
		j.startPage()
	}
}

// scanDone reports to the source that everything it listed is durable here.
func (j *joiner) scanDone() {
	if j.role.isJoiner() && j.isStreaming && j.scan.phase == scanEnd && j.disk.state.SyncDone {
		j.hasEndedFullScan = j.hasStartedFullScan
		j.links.send(j.links.up, nil, MsgScanned{Feed: j.disk.state.Feed})
	}
}

// isCompared reports whether the joiner's copy of a chunk, if it has one, was compared with the
// source's in this stream.
func (j *joiner) isCompared(id chain.ChunkID) bool {
	return j.disk.state.SyncDone || id.Compare(j.disk.state.SyncedTo) <= 0 || j.order.hasBegun && j.copier.get(id) == nil
}

// confirmRemovals confirms removals from the backlog that are durable.
func (j *joiner) confirmRemovals(ids []chain.ChunkID) {
	if j.role.isJoiner() && j.isStreaming {
		j.links.send(j.links.up, nil, MsgBacklogDone{Removed: ids})
	}
}
