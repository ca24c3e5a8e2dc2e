package chaintest

import (
	"slices"

	"catena/chain/index"
)

// recordKind is the kind of a record in a replica's log.
type recordKind uint8

const (
	recEntry recordKind = iota
	recState
	recTruncate
	recBegin
	recPage
	recChild // the first record of a child of a split
)

type diskRecord struct {
	kind  recordKind
	entry *index.Entry
	state index.State
	seq   uint64
	page  index.Page
	base  index.Applied
}

// durableLog is the log that a restart would find even if everything else were lost.
type durableLog struct {
	state   *index.State
	base    index.Applied
	entries []*index.Entry // the entries after base.Seq
}

func (d *durableLog) last() uint64 { return d.base.Seq + uint64(len(d.entries)) }

// add applies one record. It returns false if the log would have a gap.
func (d *durableLog) add(rec *diskRecord) bool {
	switch rec.kind {
	case recEntry:
		if rec.entry.Seq != d.last()+1 {
			return false
		}
		d.entries = append(d.entries, rec.entry)
	case recTruncate:
		if rec.seq < d.base.Seq {
			return false
		}
		d.entries = d.entries[:min(uint64(len(d.entries)), rec.seq-d.base.Seq)]
	case recBegin:
		d.base, d.entries = index.Applied{}, nil
	case recChild:
		d.base, d.state = rec.base, &index.State{}
	case recState:
		s := rec.state
		if s.SnapshotAt != d.base && s.SnapshotAt != (index.Applied{}) && len(d.entries) == 0 {
			d.base = s.SnapshotAt
		}
		d.state = &s
	}
	return true
}

// onSync updates the durable log and checks the invariants of the disk.
func (p *indexProc) onSync(from, to int) {
	c := p.c
	for i := from; i < to; i++ {
		rec := &p.disk.Records()[i]
		if rec.kind == recState && p.durable.state != nil && rec.state.Config.Epoch.Less(p.durable.state.Config.Epoch) {
			c.w.Fail("replica %s: epoch %s on disk after %s", p.id, rec.state.Config.Epoch, p.durable.state.Config.Epoch)
		}
		if !p.durable.add(rec) {
			c.w.Fail("replica %s: record %d leaves a gap in its log after %d", p.id, i, p.durable.last())
		}
	}
	if c.splits != nil && p.hasConfig() {
		c.splits.configured[c.id] = true
	}
}

// rebuiltRows returns the rows according to the last record of each. A store frees its oldest records first, so a rebuild may
// find no others.
func (p *indexProc) rebuiltRows() rows {
	rebuilt, d := rows{}, &p.durable
	for _, r := range p.disk.Records() {
		switch {
		case r.kind == recBegin:
			clear(rebuilt)
		case r.kind == recPage || r.kind == recChild:
			rebuilt.add(r.page)
		case r.kind == recEntry && slices.Contains(d.entries, r.entry):
			p.machine.apply(rebuilt, r.entry)
		}
	}
	rebuilt.trim(p.split.end)
	return rebuilt
}

// recovered replays the disk. The rows are those of a flush somewhere between the last known one
// and the position applied at the crash.
func (p *indexProc) recovered() index.Recovered {
	c := p.c
	atCrash := p.applied.Seq
	p.rows, p.applied = rows{}, index.Applied{}
	var rec index.Recovered
	d := &p.durable
	if d.state == nil {
		p.flushed = 0
		return rec
	}
	state := *d.state
	rec.State = &state
	at := max(d.base.Seq, min(uint64(c.w.Between(int64(p.flushed), int64(max(p.flushed, atCrash)))), d.last()))
	for i := range p.disk.Records() {
		switch r := &p.disk.Records()[i]; r.kind {
		case recBegin:
			p.rows = rows{}
		case recPage, recChild:
			p.rows.add(r.page)
		}
	}
	p.applied = d.base
	for p.applied.Seq < at {
		p.applyEntry(d.entries[p.applied.Seq-d.base.Seq])
	}
	if state.Installing && at == d.base.Seq {
		p.applied = index.Applied{}
	}
	p.rows.trim(p.split.end)
	rec.Applied = p.applied
	n := at - d.base.Seq
	rec.Entries = slices.Clone(d.entries[n:])
	rec.Retained = slices.Clone(d.entries[n-min(n, uint64(c.w.Rand.IntN(c.opt.Index.RetainEntries+1))) : n])
	p.flushed = at
	return rec
}
