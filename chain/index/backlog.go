package index

// This file lets a tail send a joiner its backlog: applied entries that have left memory, but are still on the tail's disk.

// backlog is the source's state for reading entries from its disk.
type backlog struct {
	// id is that of the ReadEntries in progress; 0 if none.
	id uint64
	// paused is the joiner's latest report.
	paused bool
	// read has the result of the latest read, until it is sent.
	read log
	// marks are the joiner's positions that remain to be compared in linkSearching, and holding is what it has.
	marks   []Mark
	holding Holding
}

func (b *backlog) startRead(out *outbox, from, to uint64) {
	b.id = out.newRead()
	out.emit(ReadEntries{ID: b.id, From: from, To: to})
}

// search resumes from the newest of the joiner's marks that this log has too. On the disk, a mark is in the entry that follows it.
func (r *Replica) search(l *downLink) {
	b := &l.backlog
	for ; len(b.marks) > 0; b.marks = b.marks[:len(b.marks)-1] {
		have := b.marks[len(b.marks)-1]
		if own, ok := r.log.mark(have.Seq); ok && own == have {
			l.resume(&r.out, own)
			return
		}
		// An empty joiner needs fewer bytes from a snapshot than from the whole log.
		if r.cfg.ReadsEntries && have.Seq < r.log.base.Seq && b.holding != HoldsNothing {
			l.state = linkSearching
			b.startRead(&r.out, have.Seq+1, have.Seq+1)
			return
		}
	}
	r.offerSnapshot(l, b.holding)
}

func (r *Replica) onEntriesRead(ev *EntriesRead) {
	l := r.join
	if l == nil || ev.ID != l.backlog.id {
		return
	}
	b := &l.backlog
	b.id = 0
	switch {
	case l.state == linkSearching:
		r.compareMark(l, ev.Entries)
	case len(ev.Entries) == 0:
		r.openStream(l)
	default:
		b.read.reset(ev.Entries[0].markBefore())
		for _, e := range ev.Entries {
			b.read.append(e)
		}
	}
}

// compareMark continues the search with the entries that follow the newest remaining mark.
func (r *Replica) compareMark(l *downLink, following []*Entry) {
	b := &l.backlog
	switch newest := len(b.marks) - 1; {
	case len(following) == 0:
		r.offerSnapshot(l, b.holding)
	case following[0].markBefore() == b.marks[newest]:
		l.resume(&r.out, b.marks[newest])
	default:
		b.marks = b.marks[:newest]
		r.search(l)
	}
}

// nextBatch returns the next entries of a link, up to a position. It returns nil while they are read from the disk.
func (l *downLink) nextBatch(out *outbox, inMemory *log, to uint64, maxBytes int) []*Entry {
	read := &l.backlog.read
	if read.base.Seq < l.next && l.next <= read.last().Seq {
		return read.batch(l.next, min(to, read.last().Seq), maxBytes)
	}
	if l.next > read.last().Seq && l.received < read.base.Seq {
		return nil // two reads are in flight, and more would delay the other messages between the hosts
	}
	read.reset(Mark{})
	if l.next > inMemory.base.Seq {
		return inMemory.batch(l.next, to, maxBytes)
	}
	if l.backlog.id == 0 && !l.backlog.paused {
		l.backlog.startRead(out, l.next, inMemory.base.Seq)
	}
	return nil
}
