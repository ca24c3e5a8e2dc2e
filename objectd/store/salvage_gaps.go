package store

import (
	"bytes"
	"errors"
	"slices"

	"catena/chain"
	"catena/chain/index"
	"catena/objectd/store/internal/wal"
)

// This file salvages the records that no replay can reach. Chunks are independent, so a data replica gets all of them. An
// index replica gets only the entries that continue its own log. The other rows of its chain become orphan rows.

// isOrphanKey reports whether a key names the orphan rows of an index chain, which a salvage could not assign to a replica.
// They are not a consistent snapshot, and only supply payloads.
func isOrphanKey(k Key) bool { return k.Incarnation == 0 }

// collectAfterGap adds the records that the rows and the replay did not cover.
func (v *salvager) collectAfterGap() error {
	if _, err := wal.Walk(v.s.segs, 0, decoding(v.collect)); err != nil {
		return err
	}
	for _, r := range v.s.replicaList() {
		if err := v.truncatePending(r); err != nil {
			return err
		}
	}
	return v.batch.commit()
}

func (v *salvager) collect(r *Record) error {
	if err := v.batch.commitIfFull(); err != nil {
		return err
	}
	r.rep = v.s.replicas[r.key]
	if r.content.chain() == chain.KindData {
		return v.collectData(r)
	}
	return v.collectIndex(r)
}

// ensureReplica creates a replica if it does not exist.
func (v *salvager) ensureReplica(k Key, kind chain.Kind) error {
	if v.s.replicas[k] != nil {
		return nil
	}
	v.s.addReplica(newReplica(k, kind))
	return v.batch.Set(metaKey(k, metaKind), []byte{byte(kind)}, nil)
}

// collectData applies a record of a data replica. It may repeat what the replay did, in the same order.
func (v *salvager) collectData(r *Record) error {
	kind := r.content.kind()
	isDetached := kind == recDropQuarantine || kind == recQuarantine && r.origin != 0 // replica.reflected does not track these records
	if !isDetached && r.rep != nil && r.no <= r.rep.reflected {
		return nil
	}
	if err := v.batch.quarantine(r); err != nil || isDetached || v.in.dropped[r.key] {
		return err
	}
	if err := v.ensureReplica(r.key, chain.KindData); err != nil {
		return err
	}
	switch c := r.content.(type) {
	case *stateRecord:
		v.s.replicas[r.key].state = slices.Clone(c.state)
	case *imageRecord:
		v.s.replicas[r.key].state = slices.Clone(c.state)
	}
	return v.batch.writeChunks(r)
}

// collectIndex passes a record of an index chain to its replica or to the orphan rows.
func (v *salvager) collectIndex(r *Record) error {
	switch {
	case isOrphanKey(r.key): // compaction copied the orphan rows of an earlier salvage
		return v.addOrphanRows(r)
	case v.in.dropped[r.key]:
		return nil
	case r.rep == nil: // the replica was omitted, or created after the gap
		return v.addOrphanRows(r)
	case r.no <= v.replayed || r.isReflected():
		return nil
	case v.progress(r.key).stopped:
		return v.addOrphanRows(r)
	}
	if isUsed, err := v.extend(r); isUsed || err != nil {
		return err
	}
	return v.addOrphanRows(r)
}

// isReflected reports whether the rows of r.rep reflect the record. Entries reach the rows later than other records.
func (r *Record) isReflected() bool {
	if e := r.entry(); e != nil {
		return e.Seq <= r.rep.applied.Seq
	}
	return r.no <= r.rep.reflected
}

// extend applies a record after a gap if it continues the log of its replica.
// The lost records may all belong to other replicas.
func (v *salvager) extend(r *Record) (isUsed bool, err error) {
	rep, p := r.rep, v.progress(r.key)
	switch c := r.content.(type) {
	case *stateRecord:
		p.nextState = slices.Clone(c.state)
	case *imageRecord:
		p.stopped = !sameShare(c.share, rep.share.Load())
		if !p.stopped {
			return true, v.applyUpTo(rep, c.applied)
		}
	case *entryRecord:
		if !rep.isNext(len(rep.pending), r.entry()) {
			return false, nil
		}
		if p.nextState != nil {
			rep.state = p.nextState
		}
		cloneEntry(r.entry())
		rep.push(pendingEntry{no: r.no, at: r.at, entry: r.entry(), damaged: r.damaged})
		return true, nil
	default:
		p.stopped = r.origin == 0 // a truncation, a snapshot or a split
	}
	return false, nil
}

func sameShare(a, b *share) bool {
	return a == b || a != nil && b != nil && bytes.Equal(a.encode(), b.encode())
}

// isNext reports whether an entry directly follows the rows and the first n pending entries.
func (r *replica) isNext(n int, e *index.Entry) bool {
	epoch, seq := r.applied.Epoch, r.applied.Seq
	if n > 0 {
		epoch, seq = r.pending[n-1].entry.Epoch, r.pending[n-1].entry.Seq
	}
	return e.PrevSeq == seq && (seq == 0 || e.PrevEpoch == epoch)
}

// applyUpTo applies the pending entries that an image proves committed, so that they need not stay in memory.
func (v *salvager) applyUpTo(r *replica, to index.Applied) error {
	i := slices.IndexFunc(r.pending, func(p pendingEntry) bool { return p.entry.Seq == to.Seq && p.entry.Epoch == to.Epoch })
	if i < 0 || !r.isNext(0, r.pending[0].entry) {
		return nil
	}
	var entries []Committed
	for _, p := range r.pending[:i+1] {
		rows, err := v.s.cfg.DecodeRows(p.entry.Body)
		if err != nil {
			return &Error{Kind: ErrTooNew, Op: "salvage", Key: r.key, Err: err}
		}
		entries = append(entries, Committed{Entry: p.entry, Rows: rows, After: to})
	}
	return v.s.Apply(r.key, entries...)
}

// truncatePending moves pending entries to the orphan rows, starting at the first entry that is out of sequence or has a damaged
// payload. A new record would give that payload a valid checksum.
func (v *salvager) truncatePending(r *replica) (err error) {
	n := 0
	for n < len(r.pending) && !r.pending[n].damaged && r.isNext(n, r.pending[n].entry) {
		n++
	}
	for _, p := range r.pending[n:] {
		err = errors.Join(err, v.addOrphanRows(&Record{key: r.key, no: p.no, at: p.at, content: (*entryRecord)(p.entry)}))
	}
	r.pending = r.pending[:n]
	r.setFirst()
	return err
}

// addOrphanRows applies the rows of a record to the orphan rows of its chain.
func (v *salvager) addOrphanRows(r *Record) (err error) {
	k := Key{Chain: r.key.Chain}
	set := func(row, value []byte) {
		v.addToReport(r.key)
		err = errors.Join(err, v.ensureReplica(k, chain.KindIndex), v.batch.Set(append(replicaKey(k, subRows), row...), value, nil))
	}
	switch c := r.content.(type) {
	case *pageRecord:
		for p := range r.placedRows(c) {
			p.head.rev = 0 // a rebuild omits rows above the position of their replica
			set(p.key, v.s.encodePageRow(p))
		}
	case *entryRecord:
		v.progress(r.key).Omitted++
		rows, decodeErr := v.s.cfg.DecodeRows(c.Body)
		if decodeErr != nil {
			return &Error{Kind: ErrTooNew, Op: "salvage", Key: r.key, Err: decodeErr}
		}
		for i := range rows.Puts {
			set(rows.Puts[i].Key, v.s.appendPut(nil, rowHead{inc: r.at.Inc, origin: r.no}, &rows.Puts[i], c.Payload, r.at))
		}
		for _, row := range rows.Deletes {
			err = errors.Join(err, v.batch.Delete(append(replicaKey(k, subRows), row...), nil))
		}
	}
	return err
}
