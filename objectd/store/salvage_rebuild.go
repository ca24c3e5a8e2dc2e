package store

import (
	"catena/chain"
	"catena/chain/index"
	"catena/objectd/store/internal/wal"
)

// This file extends the rebuilder to a log with gaps. Each row gets its newest surviving version, which may be stale.

func (v *salvager) newRebuilder() *rebuilder {
	acrossGaps := func(_ uint64, visit func(wal.Record) error) (last uint64, err error) {
		survey, err := wal.Walk(v.s.segs, 0, visit)
		return survey.Last, err
	}
	rb := newRebuilder(v.s.rows, v.s.cfg.DecodeRows, max(v.in.survey.First, 1), acrossGaps)
	rb.salvage = v
	return rb
}

// trackEnd updates r.end in the first pass.
func (r *rebuiltReplica) trackEnd(rec *Record) {
	switch c := rec.content.(type) {
	case *entryRecord:
		if c.Rev <= r.end.Rev { // revs repeat only after a truncation, so its record is lost
			r.truncations = append(r.truncations, truncation{no: rec.no, rev: c.Rev})
		}
		r.end = rec.entry().PositionAfter()
	case *truncateRecord:
		r.end = index.Applied{Seq: c.seq, Rev: max(c.rev, 1) - 1}
	case *pageRecord:
		for i := range c.rows {
			if rev := c.rows[i].rev; rev > r.end.Rev {
				r.end.Seq, r.end.Rev = r.end.Seq+rev-r.end.Rev, rev
			}
		}
	}
}

// inferMetadata reconstructs metadata lost in gaps: the newest image of a replica, or the record of a split.
// No entry stays pending, because a forced replica commits all that it has.
func (rb *rebuilder) inferMetadata() {
	for _, r := range rb.replicas {
		if r.end.Rev > r.applied.Rev {
			r.kind, r.applied = chain.KindIndex, r.end
		}
		if len(r.state) == 0 && r.applied.Rev > 0 {
			r.state = index.MarshalState(index.State{}) // the forced start supplies a configuration
		}
	}
	for _, child := range rb.replicas {
		if child.share != nil {
			rb.endSharesAt(child.share)
		}
	}
}

// endSharesAt shortens the shares that overlap a later one.
func (rb *rebuilder) endSharesAt(next *share) {
	for k, r := range rb.replicas {
		sh := r.share
		if sh == nil {
			sh = &share{root: k}
		}
		if sh.root == next.root && sh.canEndAt(next.start) {
			r.share = newShare(sh.root, sh.start, next.start, next.start)
		}
	}
}
