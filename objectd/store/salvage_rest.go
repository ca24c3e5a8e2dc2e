package store

import (
	"bytes"
	"errors"
	"slices"

	"catena/chain"
	"catena/chain/index"
)

// This file salvages the records that no replay can reach. Chunks are independent, so a data replica gets all of them. An
// index replica gets only the entries that continue its own log. The other rows of its chain become the chain's remains.

// IsRemains reports whether a key names the remains of an index chain: rows that a salvage could not give to a replica. They
// form no consistent state, and only supply payloads.
func IsRemains(k Key) bool { return k.Incarnation == 0 }

// collectRest adds the records that the rows and the replay have not covered.
func (v *salvager) collectRest() error {
	v.rb.b = v.s.rows.NewIndexedBatch()
	_, err := v.s.walkLog(0, func(r *Record) error {
		collect := v.collectIndex
		if r.rep = v.s.replicas[r.key]; r.content.chain() == chain.KindData {
			collect = v.collectData
		}
		if err := collect(r); err != nil || v.rb.b.Len() < 4<<20 {
			return err
		}
		return v.rb.commit()
	})
	for _, r := range v.s.replicaList() {
		err = errors.Join(err, v.cutUnusable(r))
	}
	if err != nil {
		return err
	}
	return v.rb.commit()
}

// ensure creates a replica unless it exists.
func (v *salvager) ensure(k Key, kind chain.Kind) error {
	if v.s.replicas[k] != nil {
		return nil
	}
	v.s.addReplica(newReplica(k, kind))
	return v.rb.b.Set(metaKey(k, metaKind), []byte{byte(kind)}, nil)
}

// collectData applies a record of a data replica. It may repeat what the replay did, in the same order.
func (v *salvager) collectData(r *Record) error {
	kind := r.content.kind()
	isDetached := kind == recDropQuarantine || kind == recQuarantine && r.origin != 0 // reflected does not cover these
	if !isDetached && r.rep != nil && r.no <= r.rep.reflected {
		return nil
	}
	if err := v.rb.quarantine(r); err != nil || isDetached || v.dropped[r.key] {
		return err
	}
	err := v.ensure(r.key, chain.KindData)
	switch c := r.content.(type) {
	case *stateRecord:
		v.s.replicas[r.key].state = slices.Clone(c.state)
	case *imageRecord:
		v.s.replicas[r.key].state = slices.Clone(c.state)
	}
	return errors.Join(err, v.rb.writeChunks(r))
}

// collectIndex passes a record of an index chain to its replica or to the remains.
func (v *salvager) collectIndex(r *Record) error {
	switch e := r.entry(); {
	case IsRemains(r.key):
	case v.dropped[r.key]:
		return nil
	case r.rep == nil:
	case r.no <= v.replayed, e == nil && r.no <= r.rep.reflected, e != nil && e.Seq <= r.rep.applied.Seq:
		return nil
	case !v.progress(r.key).isCut:
		if isUsed, err := v.extend(r); isUsed || err != nil {
			return err
		}
	}
	return v.addRemains(r)
}

// extend applies a record after a gap if it continues the log of its replica. The gap may have had only records of others.
func (v *salvager) extend(r *Record) (isUsed bool, err error) {
	rep, p := r.rep, v.progress(r.key)
	switch c := r.content.(type) {
	case *stateRecord:
		p.nextState = slices.Clone(c.state)
	case *imageRecord:
		if p.isCut = !sameShare(c.share, rep.share.Load()); !p.isCut {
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
		p.isCut = r.origin == 0 // a truncation, a snapshot or a split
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

// cutUnusable moves pending entries to the remains, from the first that is out of sequence or has a damaged payload. A new
// record would give that payload a valid checksum.
func (v *salvager) cutUnusable(r *replica) (err error) {
	n := 0
	for n < len(r.pending) && !r.pending[n].damaged && r.isNext(n, r.pending[n].entry) {
		n++
	}
	for _, p := range r.pending[n:] {
		err = errors.Join(err, v.addRemains(&Record{key: r.key, no: p.no, at: p.at, content: (*entryRecord)(p.entry)}))
	}
	r.pending = r.pending[:n]
	r.setFirst()
	return err
}

// addRemains applies the rows of a record to the remains of its chain.
func (v *salvager) addRemains(r *Record) (err error) {
	k := Key{Chain: r.key.Chain}
	set := func(row, value []byte) {
		v.progress(r.key)
		err = errors.Join(err, v.ensure(k, chain.KindIndex), v.rb.b.Set(append(replicaKey(k, subRows), row...), value, nil))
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
			err = errors.Join(err, v.rb.b.Delete(append(replicaKey(k, subRows), row...), nil))
		}
	}
	return err
}
