package store

import (
	"fmt"
	"slices"

	"catena/chain"
	"catena/chain/index"
	"catena/objectd/store/internal/wal"
)

// replayer applies the log to the rows and the replicas, starting at a record.
type replayer struct {
	publisher *publisher
	replicas  *replicaTable
	positions *positions
	// retainBytes is Config.RetainBytes.
	retainBytes int64

	from uint64 // the first record that the rows may not reflect
	last uint64 // the number of the last record that was replayed
	st   stager
	// dropped is the value of keyDropped.
	dropped uint64
	// retained is the size of the retained entries.
	retained int64
}

// newReplayer returns a replayer that starts at the position of the rows.
func (p *publisher) newReplayer(retainBytes int64) (*replayer, error) {
	pos, err := p.rows.ReadPosition(false)
	if err != nil {
		return nil, err
	}
	rp := &replayer{publisher: p, replicas: p.replicas, positions: p.positions, retainBytes: retainBytes, from: max(pos, 1), st: p.newStager()}
	p.positions.completed.Store(rp.from - 1)
	_, err = p.rows.row([]byte{keyDropped}, func(v []byte) (err error) { rp.dropped, err = parseUvarint(v); return err })
	return rp, err
}

// replay applies the records that the rows do not reflect. It returns the number of the last record.
func (p *publisher) replay(log *wal.Log, retainBytes int64) (last uint64, err error) {
	rp, err := p.newReplayer(retainBytes)
	if err != nil {
		return 0, err
	}
	pos := rp.from
	if last, err = log.Replay(pos, rp.visit); err != nil {
		return 0, err
	}
	if err := rp.flush(); err != nil {
		return 0, err
	}
	if last == 0 && len(p.replicas.byKey) > 0 || last != 0 && last < pos-1 {
		return 0, &Error{Kind: ErrDamaged, Op: "open", Detail: fmt.Sprintf("log ends at record %d, but the rows reflect record %d", last, pos-1)}
	}
	return max(last, pos-1), nil
}

// visit replays one record of the log.
func (rp *replayer) visit(from wal.Record) error {
	r, err := decodeRecord(from)
	if err != nil {
		return err
	}
	if r.origin != 0 { // a copy replaces only the row that it was made from, which must be visible
		if err := rp.flush(); err != nil {
			return err
		}
	}
	if r.no != rp.last+1 { // the skipped records may have truncated the retained entries
		for _, rep := range rp.replicas.byKey {
			rep.retained = nil
		}
	}
	rp.last = r.no
	return rp.record(&r)
}

// record applies a record, unless the rows already reflect it. Entries that the rows reflect are
// retained for neighbors that rejoin.
func (rp *replayer) record(r *Record) error {
	r.rep = rp.replicas.get(r.key)
	kind, entry := r.content.kind(), r.entry()
	if kind == recCreate && r.rep == nil && rp.mustCreate(r) {
		r.rep = newReplica(r.key, r.content.chain())
		rp.replicas.add(r.rep)
	}
	switch {
	case kind == recDropQuarantine || kind == recQuarantine && r.origin != 0:
		// The replica may have been dropped. Applying these records twice is harmless.
		if r.no < rp.from {
			return nil
		}
		return rp.st.stage(r)
	case r.rep == nil: // the replica is dropped later
		return nil
	case entry != nil && entry.Seq <= r.rep.applied.Seq:
		if !r.damaged {
			rp.retain(r)
		}
		return nil
	case r.no < rp.from:
		return nil
	case entry == nil && r.no <= r.rep.reflected:
		rp.skipReflected(r)
		return nil
	case entry != nil:
		cloneEntry(entry)
		r.rep.queued++ // updateMemory decrements it
	}
	return rp.apply(r)
}

// mustCreate reports whether to replay the create record of a replica that is not in the rows. If that was split and dropped, its
// records would overwrite the rows of its children.
func (rp *replayer) mustCreate(r *Record) bool {
	return r.no >= rp.from && (r.no > rp.dropped || r.content.chain() != chain.KindIndex)
}

// apply applies a record that the rows do not reflect, in the same way as publish.
func (rp *replayer) apply(r *Record) error {
	if err := rp.st.stage(r); err != nil {
		return err
	}
	rp.publisher.updateMemory(r)
	if rp.st.b != nil && rp.st.b.Len() > maxBatchBytes {
		return rp.flush()
	}
	return nil
}

// skipReflected handles a record that the rows already reflect. Only the state in memory must
// be updated, such as the entries that a truncation discards.
func (rp *replayer) skipReflected(r *Record) {
	switch c := r.content.(type) {
	case *imageRecord:
		r.rep.image = r.at.UseNum
	case *truncateRecord:
		r.rep.cut(c.seq)
		if c.beginsInstall() {
			r.rep.pending, r.rep.retained = nil, nil
			r.rep.setFirst()
		}
	}
}

// entry returns the entry in the record, or nil.
func (r *Record) entry() *index.Entry {
	e, _ := r.content.(*entryRecord)
	return (*index.Entry)(e)
}

// cloneEntry copies the data of an entry, which aliases the read buffer.
func cloneEntry(e *index.Entry) {
	e.Body = slices.Clone(e.Body)
	if e.Payload != nil {
		e.Payload = append([]byte{}, e.Payload...)
	}
}

// flush commits the staged changes and then advances completed. So the position in the batch
// covers only earlier batches.
func (rp *replayer) flush() error {
	if err := rp.st.commit(); err != nil {
		return err
	}
	rp.st = rp.publisher.newStager()
	rp.positions.completed.Store(max(rp.last, rp.from-1))
	return nil
}
