package store

import (
	"iter"
	"slices"
	"time"

	"catena/chain/index"
	"catena/objectd/store/internal/damage"
	"catena/objectd/store/internal/space"
	"catena/objectd/store/internal/wal"
)

// publisher makes durable records visible: first in the rows, and then in memory. Only one goroutine at a time uses it: that of
// Open during the replay, and then the writer of the log. So the records take effect in the order of the log.
type publisher struct {
	rows      *rowDB
	replicas  *replicaTable
	positions *positions
	status    *status
	free      *diskSpace
	sizes     *sizeTracker
	damage    *damage.Tracker
	pins      *pins
	segReader *segmentReader
	// space is nil during the replay. The start counts the chunks afterwards.
	space *space.Space
}

func (p *publisher) newStager() stager {
	return stager{rows: p.rows, replicas: p.replicas, status: p.status, free: p.free, isReplay: p.space == nil}
}

// publish makes a group of durable records visible. last is the number of the newest one. It
// first writes their changes to the rows in one batch (stage), and then updates the state in
// memory in log order (updateMemory). The replay at Open uses the same functions. Entries only become
// pending: Apply writes their rows.
func (p *publisher) publish(items []wal.Item, last uint64) error {
	p.positions.publishing.Store(last)
	st := p.newStager()
	for r := range published(items) {
		if err := st.stage(r); err != nil {
			return p.status.Fail("stage rows", err)
		}
	}
	if err := st.commit(); err != nil {
		return err
	}
	for r := range published(items) {
		p.updateMemory(r)
	}
	p.positions.completed.Store(last)
	return nil
}

// published returns the records of the items that were not refused.
func published(items []wal.Item) iter.Seq[*Record] {
	return func(yield func(*Record) bool) {
		for i := range items {
			if items[i].Err != nil {
				continue
			}
			for _, r := range items[i].Records {
				if !yield((*Record)(r.(*encoder))) {
					return
				}
			}
		}
	}
}

// updateMemory updates the state in memory after a record is durable.
func (p *publisher) updateMemory(r *Record) {
	if r.rep != nil { // nil for a quarantined chunk whose replica was dropped
		p.updateReplica(r)
		r.rep.addToTally(r.change)
	}
	if p.space != nil {
		p.updateSpace(r)
		p.segReader.queueReadBack(r)
	}
}

// updateSpace updates the chunk space after a record.
func (p *publisher) updateSpace(r *Record) {
	if r.origin == 0 { // not copied forward
		if c, ok := r.content.(*chunkRecord); ok && !c.chunk.clone {
			p.space.Seal(c.chunk.extent)
		} else if ok {
			p.space.SealClone(c.chunk.extent)
		}
		if q := r.quarantined(); q != nil {
			p.space.Quarantine(int64(q.chunk.header.Size), time.UnixMilli(q.since))
			p.damage.Chunks.Forget(r.key, q.chunk.header.ID)
		}
		if c, ok := r.content.(*chunkRecord); ok && c.damaged != "" {
			p.damage.Chunks.Note(r.key, c.chunk.header.ID, c.damaged)
		}
	}
	if c, ok := r.content.(*dropQuarantineRecord); ok {
		p.space.Unquarantine(len(r.freed), c.bytes)
	}
	for _, e := range r.freed {
		p.space.Unref(e, r.no, p.pins.retire())
	}
}

func (p *publisher) updateReplica(r *Record) {
	rep := r.rep
	rep.mu.Lock()
	defer rep.mu.Unlock()
	switch c := r.content.(type) {
	case *createRecord:
		rep.image, rep.creating = r.at.UseNum, false
	case *stateRecord:
		rep.state = slices.Clone(c.state)
	case *entryRecord:
		rep.queued--
		if !rep.dropped {
			rep.push(pendingEntry{no: r.no, at: r.at, entry: (*index.Entry)(c), damaged: r.damaged})
		}
		rep.changed.Broadcast()
	case *truncateRecord:
		rep.cut(c.seq)
		if c.beginsInstall() {
			rep.version.Add(1)
			rep.pending, rep.applied, rep.retained, rep.backlog = nil, index.Applied{}, nil, backlog{}
			rep.setFirst()
		}
		rep.changed.Broadcast()
	case *pageRecord:
		if !r.isCopy() {
			rep.version.Add(1) // it may replace rows that entries have written during the snapshot
		}
	case *endInstallRecord:
		rep.applied = c.applied
		rep.pop(c.applied.Seq)
		rep.backlog.runs = nil
		rep.cache.reset()
	case *chunkRecord:
		if c.replaced != nil {
			rep.version.Add(1)
		}
		switch id := c.chunk.header.ID; {
		case p.space == nil || r.origin != 0:
		case c.chunk.clone:
			delete(rep.cloning, id)
		default:
			delete(rep.open, id)
		}
	case *removeRecord:
		rep.version.Add(1)
		rep.unremove(c.ids...)
		p.damage.Chunks.Forget(r.key, c.ids...)
	case *quarantineRecord:
		rep.version.Add(1)
		rep.unremove(c.id)
	case *imageRecord:
		rep.image, rep.imageSeq = r.at.UseNum, c.applied.Seq
	case *shortenRecord:
		p.updateAfterShorten(rep, c)
	case *dropRecord:
		p.updateAfterDrop(rep)
	}
}

func (p *publisher) updateAfterShorten(rep *replica, c *shortenRecord) {
	if !c.losesRows {
		return
	}
	rep.version.Add(1)
	if c.child != nil {
		p.sizes.splits.Add(1)
	} else {
		p.sizes.drops.Add(1)
	}
}

func (p *publisher) updateAfterDrop(rep *replica) {
	rep.dropped, rep.dropPublished = true, true
	rep.version.Add(1)
	rep.pending, rep.retained = nil, nil
	rep.setFirst()
	for id, oc := range rep.open {
		oc.Abandon()
		delete(rep.open, id)
	}
	rep.changed.Broadcast()
	p.damage.Chunks.ForgetReplica(rep.key)
	p.replicas.remove(rep.key)
	p.sizes.drops.Add(1)
}
