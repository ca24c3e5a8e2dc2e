package store

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store/internal/rows"
	"catena/objectd/store/internal/wal"
)

// rebuilder rebuilds the rows from the log in two passes. The first finds the truncations and
// the position of each replica. The second writes the rows. For each key, the version with the
// highest rev wins, unless a truncation discarded it. Of two versions with the same rev, the
// later one wins.
type rebuilder struct {
	rows       *rowDB
	decode     rowDecoder
	replicas   map[Key]*rebuiltReplica
	shareIndex shareIndex // of the replicas that exist
	last       uint64     // the number of the last record in the log
	b          *rowBatch
	// source supplies the records, starting at first.
	source recordSource
	first  uint64
	// durable is a record that the source must reach, or 0.
	durable uint64
	// salvage is set if the source is only a part of the log.
	salvage *salvager
}

// recordSource visits records in order, starting at first. It returns the number of the last one.
type recordSource func(first uint64, visit func(wal.Record) error) (last uint64, err error)

func newRebuilder(db *rowDB, decode rowDecoder, first uint64, source recordSource) *rebuilder {
	return &rebuilder{rows: db, decode: decode, replicas: map[Key]*rebuiltReplica{}, source: source, first: first}
}

// rebuiltReplica is what the first pass finds out about a replica.
type rebuiltReplica struct {
	kind    chain.Kind
	state   []byte
	applied index.Applied
	// share may be nil for a dropped replica whose shortenRecords are freed. None of its remaining rows has passed to a child.
	share       *share
	dropped     uint64 // the number of its drop record
	truncations []truncation
	// pending is the number of the first entry above applied, or 0.
	pending uint64
	// end is the position after the newest entry. It is set only if the log lacks records.
	end index.Applied
}

func (r *rebuiltReplica) exists() bool { return r.kind != 0 && r.dropped == 0 }

// truncation discards rows and entries with at least this rev whose original record is before no.
type truncation struct{ no, rev uint64 }

// isTruncated reports whether a truncation discarded a row or entry.
func (r *rebuiltReplica) isTruncated(origin, rev uint64) bool {
	return slices.ContainsFunc(r.truncations, func(t truncation) bool { return origin < t.no && rev >= t.rev })
}

// eachRecord calls fn for each record of the source.
func (rb *rebuilder) eachRecord(fn func(*Record) error) error {
	last, err := rb.source(rb.first, decoding(fn))
	rb.last = max(last, rb.first-1)
	return err
}

// decoding returns a visitor that decodes each record and passes it to fn.
func decoding(fn func(*Record) error) func(wal.Record) error {
	return func(from wal.Record) error {
		r, err := decodeRecord(from)
		if err != nil {
			return err
		}
		return fn(&r)
	}
}

func (rb *rebuilder) run() error {
	if err := rb.eachRecord(rb.readReplica); err != nil {
		return err
	}
	if rb.last < rb.durable {
		return truncatedLogError(rb.last, rb.durable)
	}
	if rb.salvage != nil {
		rb.inferMetadata()
	}
	rb.indexShares()
	rb.b = newRowBatch(rb.rows)
	defer rb.b.release()
	if err := rb.eachRecord(rb.writeRows); err != nil {
		return err
	}
	if err := rb.deleteTombstones(); err != nil {
		return err
	}
	return rb.writeMetadata()
}

func (rb *rebuilder) indexShares() {
	shares := map[Key]*share{}
	for k, r := range rb.replicas {
		if r.exists() && r.share != nil {
			shares[k] = r.share
		}
	}
	rb.shareIndex = newShareIndex(shares)
}

// replica returns a replica, and adds it if it is unknown. Its create record may have been freed. Then an image or a drop follows.
func (rb *rebuilder) replica(k Key) *rebuiltReplica {
	if rb.replicas[k] == nil {
		rb.replicas[k] = &rebuiltReplica{}
	}
	return rb.replicas[k]
}

func (r *rebuiltReplica) setImage(c *imageRecord) {
	r.kind, r.state, r.applied, r.share = c.of, append([]byte{}, c.state...), c.applied, c.share
}

// readReplica handles a record in the first pass.
func (rb *rebuilder) readReplica(r *Record) error {
	k := rb.replica(r.key)
	if rb.salvage != nil {
		k.trackEnd(r)
	}
	switch c := r.content.(type) {
	case *createRecord:
		k.kind = c.of
	case *stateRecord:
		k.state = append([]byte{}, c.state...)
	case *imageRecord:
		k.setImage(c)
	case *shortenRecord:
		k.share = c.share
		if k.applied.Seq < c.applied.Seq {
			k.applied = c.applied
		}
		if c.child != nil {
			rb.replica(c.childKey).setImage(c.child)
		}
	case *truncateRecord:
		k.truncations = append(k.truncations, truncation{no: r.originNo(), rev: c.rev})
		if c.beginsInstall() {
			k.applied = index.Applied{}
		}
	case *endInstallRecord:
		k.applied = c.applied
	case *dropRecord:
		k.dropped = r.no
	}
	return nil
}

// writeRows handles a record in the second pass. It also uses records that precede their replica's
// create record or image, because only the image is copied forward, not the records before it.
func (rb *rebuilder) writeRows(r *Record) error {
	if err := rb.b.quarantine(r); err != nil {
		return err
	}
	k := rb.replicas[r.key]
	if k == nil || !k.exists() && k.share == nil {
		return nil
	}
	var err error
	switch c := r.content.(type) {
	case *entryRecord:
		err = rb.entry(k, r, (*index.Entry)(c))
	case *pageRecord:
		err = rb.page(k, r, c)
	default:
		err = rb.b.writeChunks(r)
	}
	if err != nil {
		return err
	}
	return rb.b.commitIfFull()
}

func (rb *rebuilder) entry(k *rebuiltReplica, r *Record, e *index.Entry) error {
	if k.isTruncated(r.originNo(), e.Rev) {
		return nil
	}
	if k.exists() && e.Seq > k.applied.Seq {
		if k.pending == 0 || r.no < k.pending {
			k.pending = r.no
		}
		return nil
	}
	rows, err := rb.decode(e.Body)
	if err != nil {
		return &Error{Kind: ErrTooNew, Op: "rebuild rows", Key: r.key, Err: err}
	}
	h := rowHead{useNum: r.at.UseNum, rev: e.Rev, origin: r.originNo()}
	for i := range rows.Puts {
		p := &rows.Puts[i]
		if err := rb.set(r, p.Key, h, rb.rows.encoder.appendPut(nil, h, p, e.Payload, r.at)); err != nil {
			return err
		}
	}
	h.tag = tagTombstone
	for _, d := range rows.Deletes {
		if err := rb.set(r, d, h, appendRowHead(nil, h)); err != nil {
			return err
		}
	}
	return nil
}

func (rb *rebuilder) page(k *rebuiltReplica, r *Record, c *pageRecord) error {
	for p := range r.placedRows(c) {
		// If the copied row is newer than the position, its entry is still in the log and
		// becomes pending again.
		if k.isTruncated(p.head.origin, p.head.rev) || k.exists() && p.head.rev > k.applied.Rev {
			continue
		}
		_, owner, isOwned := rb.locate(r.key, p.key)
		if !isOwned {
			continue
		}
		if err := errors.Join(rb.set(r, p.key, p.head, rb.rows.encoder.encodePageRow(p)), markDamagedRow(rb.b.Batch, owner, p)); err != nil {
			return err
		}
	}
	return nil
}

// locate returns the complete key of a row that replica k has written, and the replica that owns it now, if any.
func (rb *rebuilder) locate(k Key, row []byte) (key []byte, owner Key, isOwned bool) {
	r := rb.replicas[k]
	key = r.share.appendRowKey(make([]byte, 0, prefixLen+len(row)), k, row)
	if r.share == nil || !tablet.IsDivided(row) {
		return key, k, r.exists()
	}
	owner, isOwned = rb.shareIndex.find(key)
	return key, owner, isOwned
}

// set writes a record's version of a row, unless there is a newer one or no replica owns the row.
func (rb *rebuilder) set(r *Record, row []byte, h rowHead, val []byte) error {
	key, _, isOwned := rb.locate(r.key, row)
	if !isOwned {
		return nil
	}
	// In a complete log, only the rows of a snapshot can follow a newer version. They come in the order of their keys.
	// A lookup for each of the others would be a seek on a large disk.
	if rb.salvage == nil && h.rev > 0 {
		return rb.b.Set(key, val, nil)
	}
	v, ok, err := rb.get(key)
	if err != nil {
		return err
	}
	if ok {
		old, _, err := parseRowHead(v)
		if err != nil {
			return err
		}
		// A copy was current when it was written. If an earlier record has a higher rev, a lost truncation discarded that.
		isCurrent := rb.salvage != nil && r.isCopy()
		if !isCurrent && (old.rev > h.rev || old.rev == h.rev && old.origin > h.origin) {
			return nil
		}
	}
	if ok && rb.salvage != nil {
		if err := rb.moveDisplaced(r, row, v, val); err != nil {
			return err
		}
	}
	return rb.b.Set(key, val, nil)
}

func (rb *rebuilder) get(key []byte) ([]byte, bool, error) {
	v, closer, err := rb.b.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	v = append([]byte{}, v...)
	return v, true, closer.Close()
}

// deleteTombstones deletes the rows whose newest version is a delete.
func (rb *rebuilder) deleteTombstones() error {
	if err := rb.b.commit(); err != nil {
		return err
	}
	return eachRow(rb.rows, &pebble.IterOptions{LowerBound: []byte{keyReplica}, UpperBound: []byte{keyReplica + 1}}, func(key, v []byte) (bool, error) {
		if _, sub, _, _ := parseReplicaKey(key); sub == subRows && v[0] == byte(tagTombstone) {
			return true, errors.Join(rb.b.Delete(key, nil), rb.b.commitIfFull())
		}
		return true, nil
	})
}

// writeMetadata writes the metadata of the replicas and the replay position. The rows then reflect all
// records except the entries above each replica's position.
func (rb *rebuilder) writeMetadata() error {
	pos := rb.last + 1
	for k, r := range rb.replicas {
		if !r.exists() {
			continue
		}
		if r.pending != 0 {
			pos = min(pos, r.pending)
		}
		err := errors.Join(
			rb.b.Set(metaKey(k, metaKind), []byte{byte(r.kind)}, nil),
			rb.b.Set(metaKey(k, metaReflects), binary.AppendUvarint(nil, rb.last), nil))
		if r.state != nil {
			err = errors.Join(err, rb.b.Set(metaKey(k, metaState), r.state, nil))
		}
		if r.share != nil {
			err = errors.Join(err, rb.b.Set(metaKey(k, metaShare), r.share.encode(), nil), rb.b.Set([]byte{keyDropped}, binary.AppendUvarint(nil, rb.last), nil))
		}
		if r.kind == chain.KindIndex {
			err = errors.Join(err, rb.b.Set(metaKey(k, metaApplied), appendApplied(nil, r.applied), nil))
		}
		if err != nil {
			return err
		}
	}
	if err := rows.SetRebuilt(rb.b.Batch, pos, rb.last+1); err != nil {
		return err
	}
	return rb.b.commit()
}
