package store

import (
	"bytes"
	"errors"
	"slices"

	"catena/chain"
	"catena/chain/tablet"
	"catena/objectd/store/internal/wal"
)

// This file salvages the records that no replay can reach. Chunks are independent, so a data replica gets all of them. An
// index replica continues its replay, unless the record of its split is lost. The other rows of its chain become orphan rows.

// isOrphanKey reports whether a key names the orphan rows of an index chain, which a salvage could not assign to a replica.
// They are not a consistent snapshot, and only supply payloads.
func isOrphanKey(k Key) bool { return k.Incarnation == 0 }

// collectAfterGap adds the records that the rows and the replay did not cover.
func (v *salvager) collectAfterGap() error {
	if _, err := wal.Walk(v.s.segs, 0, decoding(v.collect)); err != nil {
		return err
	}
	for _, r := range v.s.replicas.list() { // only now, because a truncation after a gap may discard entries before it
		if err := v.applyPending(r); err != nil {
			return err
		}
	}
	return v.batch.commit()
}

func (v *salvager) collect(r *Record) error {
	if err := v.batch.commitIfFull(); err != nil {
		return err
	}
	r.rep = v.s.replicas.get(r.key)
	if r.content.chain() == chain.KindData {
		return v.collectData(r)
	}
	return v.collectIndex(r)
}

// ensureReplica creates a replica if it does not exist.
func (v *salvager) ensureReplica(k Key, kind chain.Kind) error {
	if v.s.replicas.get(k) != nil {
		return nil
	}
	v.s.replicas.add(newReplica(k, kind))
	return v.batch.Set(metaKey(k, metaKind), []byte{byte(kind)}, nil)
}

// collectData applies a record of a data replica. It may repeat what the replay did, in the same order.
func (v *salvager) collectData(r *Record) error {
	kind := r.content.kind()
	isDetached := kind == recDropQuarantine || kind == recQuarantine && r.isCopy() // replica.reflected does not track these records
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
		v.s.replicas.get(r.key).state = slices.Clone(c.state)
	case *imageRecord:
		v.s.replicas.get(r.key).state = slices.Clone(c.state)
	}
	return v.batch.writeChunks(r)
}

// collectIndex passes a record of an index chain to its replica or to the orphan rows.
func (v *salvager) collectIndex(r *Record) error {
	switch {
	case isOrphanKey(r.key): // compaction copied the orphan rows of an earlier salvage
		return v.addOrphanRows(r)
	case r.rep == nil && r.content.kind() != recCreate: // no record proves its position, or its creation is lost
		return v.addOrphanRows(r)
	case r.no <= v.replayed:
		return nil
	case r.rep != nil && v.progress(r.key).stopped:
		return v.addOrphanRows(r)
	}
	return v.extend(r)
}

// extend replays a record that follows a gap. The replay position stays before the gap, so that a crash skips no other record.
func (v *salvager) extend(r *Record) error {
	switch c := r.content.(type) {
	case *imageRecord:
		v.progress(r.key).stopped = r.no > r.rep.reflected && !sameShare(c.share, r.rep.share.Load())
		return nil
	case *entryRecord:
		r.rep.cut(c.Seq - 1) // the truncation may be lost, and the replay skips an entry that the rows reflect
	case *pageRecord:
		if slices.ContainsFunc(c.rows, r.rep.lacksEntryOf) { // the replay ignores the copy of a row that does not exist
			if err := v.addOrphanRows(r); err != nil {
				return err
			}
		}
	}
	if err := v.replayer.record(r); err != nil {
		return err
	}
	return v.replayer.flush()
}

// lacksEntryOf reports whether the entry that wrote a row is neither applied nor pending.
func (r *replica) lacksEntryOf(row pageRow) bool {
	return row.rev > r.applied.Rev && !slices.ContainsFunc(r.pending, func(p pendingEntry) bool { return p.no == row.origin })
}

func sameShare(a, b *share) bool {
	return a == b || a != nil && b != nil && bytes.Equal(a.encode(), b.encode())
}

// applyPending applies all entries of a replica, as a forced start would. A damaged payload keeps its original checksum.
func (v *salvager) applyPending(r *replica) error {
	for len(r.pending) > 0 {
		e := r.pending[0].entry
		rows, err := v.s.cfg.DecodeRows(e.Body)
		if err != nil {
			return &Error{Kind: ErrTooNew, Op: "salvage", Key: r.key, Err: err}
		}
		if err := v.moveDisplaced(r, r.pending[0].no, rows); err != nil {
			return err
		}
		if err := v.s.Apply(r.key, Committed{Entry: e, Rows: rows, After: e.PositionAfter()}); err != nil {
			return err
		}
	}
	return nil
}

func (v *salvager) setOrphanRow(on chain.ChainID, row, value []byte) error {
	k := Key{Chain: on}
	return errors.Join(v.ensureReplica(k, chain.KindIndex), v.batch.Set(append(replicaKey(k, subRows), row...), value, nil))
}

// addOrphanRows applies the rows of a record to the orphan rows of its chain.
func (v *salvager) addOrphanRows(r *Record) (err error) {
	if v.in.dropped[r.key] && !isOrphanKey(r.key) {
		return nil
	}
	k := Key{Chain: r.key.Chain}
	set := func(row, value []byte) {
		v.addToReport(r.key)
		if owner := tablet.VersionOwner(row); owner != nil && !isOrphanKey(r.key) && r.no >= v.in.position {
			v.orphaned[string(owner)] = true
		}
		err = errors.Join(err, v.setOrphanRow(k.Chain, row, value))
	}
	switch c := r.content.(type) {
	case *pageRecord:
		for p := range r.placedRows(c) {
			p.head.rev = 0 // a rebuild omits rows above the position of their replica
			set(p.key, v.s.rows.encoder.encodePageRow(p))
		}
	case *entryRecord:
		v.progress(r.key).Omitted++
		rows, decodeErr := v.s.cfg.DecodeRows(c.Body)
		if decodeErr != nil {
			return &Error{Kind: ErrTooNew, Op: "salvage", Key: r.key, Err: decodeErr}
		}
		for i := range rows.Puts {
			set(rows.Puts[i].Key, v.s.rows.encoder.appendPut(nil, rowHead{useNum: r.at.UseNum, origin: r.no}, &rows.Puts[i], c.Payload, r.at))
		}
		for _, row := range rows.Deletes {
			err = errors.Join(err, v.batch.Delete(append(replicaKey(k, subRows), row...), nil))
		}
	}
	return err
}
