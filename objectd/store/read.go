package store

import (
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store/internal/rows"
)

// Reader implements tablet.Reader on a snapshot of the rows. It is not safe for concurrent
// use.
type Reader struct {
	s     *Store
	key   Key
	share *share
	snap  *rows.Snapshot
	// hot is nil if the reader must bypass the cache.
	hot     *hotRows
	gen     uint64
	applied index.Applied
	buf     []byte
}

// Reader returns a reader on a snapshot of an index replica's rows. The caller must close it,
// and should do so soon: segments cannot be reused while it is open.
func (s *Store) Reader(k Key) (*Reader, error) {
	rep, err := s.replicas.find("read", k, chain.KindIndex)
	if err != nil {
		return nil, err
	}
	s.metrics.readers.Inc()
	r := &Reader{s: s, key: k, gen: s.pins.pin(), buf: replicaKey(k, subRows)}
	r.snap, r.hot = rep.cache.snapshot(s.rows)
	r.share = rep.share.Load()
	if err := r.loadApplied(); err != nil {
		return nil, errors.Join(s.status.readError("read", k, err), r.Close())
	}
	return r, nil
}

// loadApplied reads the applied position from the cache or the snapshot.
func (r *Reader) loadApplied() error {
	if r.hot != nil {
		if applied := r.hot.applied.Load(); applied != nil {
			r.applied = *applied
			return nil
		}
	}
	v, closer, err := r.snap.Get(metaKey(r.key, metaApplied))
	if errors.Is(err, pebble.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	applied, err := decodeApplied(v)
	r.applied = applied
	if err == nil && r.hot != nil {
		r.hot.applied.Store(&applied)
	}
	return errors.Join(err, closer.Close())
}

// Applied returns the position of the rows in the snapshot.
func (r *Reader) Applied() index.Applied { return r.applied }

// getRow returns a row. value is a copy.
func (r *Reader) getRow(key []byte) (h rowHead, value []byte, ok bool, err error) {
	if err := r.s.Failed(); err != nil {
		return h, nil, false, err
	}
	r.buf = r.share.appendRowKey(r.buf[:0], r.key, key)
	v, closer, err := r.snap.Get(r.buf)
	if errors.Is(err, pebble.ErrNotFound) {
		return h, nil, false, nil
	}
	if err != nil {
		return h, nil, false, r.s.status.readError("get", r.key, err)
	}
	h, rest, err := parseRowHead(v)
	value = slices.Clone(rest)
	if err = errors.Join(err, closer.Close()); err != nil {
		return h, nil, false, r.s.status.readError("get", r.key, err)
	}
	return h, value, true, nil
}

// Get implements tablet.Reader. The value of a body row is empty.
func (r *Reader) Get(key []byte) (value []byte, ok bool, err error) {
	if r.hot != nil && tablet.IsBucketRow(key) {
		return r.getCached(key)
	}
	return r.getUncached(key)
}

// getUncached is Get without the cache.
func (r *Reader) getUncached(key []byte) (value []byte, ok bool, err error) {
	h, v, ok, err := r.getRow(key)
	if h.tag != tagValue {
		v = nil
	}
	return v, ok, err
}

// Payload implements tablet.Reader.
func (r *Reader) Payload(key []byte) (bytes []byte, ok bool, err error) {
	h, v, ok, err := r.getRow(key)
	if err != nil || !ok {
		return nil, false, err
	}
	if bytes, _, err = r.s.segReader.payload(r.key, key, h, v); err != nil {
		return nil, false, err
	}
	return bytes, true, nil
}

// FindPayload returns the payload of a row from any replica of a chain on this store that has it intact.
func (s *Store) FindPayload(on chain.ChainID, row []byte) ([]byte, bool) {
	for _, rep := range s.replicas.list() {
		if rep.key.Chain != on || rep.kind != chain.KindIndex {
			continue
		}
		r, err := s.Reader(rep.key)
		if err != nil {
			continue
		}
		b, ok, _ := r.Payload(row) // another replica may have it
		_ = r.Close()              // releases a snapshot; nothing is written
		if ok {
			return b, true
		}
	}
	return nil, false
}

// RepairPayload replaces the damaged payload of a row by an intact copy, unless the row changes meanwhile. It
// calls done as Append does.
func (s *Store) RepairPayload(k Key, row, payload []byte, done func(error)) {
	var h rowHead
	rep, err := s.replicas.find("repair payload", k, chain.KindIndex)
	if err == nil {
		_, err = s.rows.row(rep.rowKey(row), func(v []byte) (err error) { h, _, err = parseRowHead(v); return err })
	}
	if err != nil {
		done(s.status.readError("repair payload", k, err))
		return
	}
	repaired := pageRow{key: row, payload: payload, hasPayload: true, rev: h.rev, origin: h.origin}
	onDurable := func(err error) {
		rep.version.Add(1) // before the next group is finalized, which may contain a copy of the damaged row
		done(err)
	}
	s.Append(onDurable, Record{key: k, content: &pageRecord{[]pageRow{repaired}}, origin: h.origin, finalize: s.copier.checkRowCopies, repairsPayload: true})
}

// describeRow names the object that a row belongs to, for people.
func describeRow(row []byte) string {
	owner, ok, err := tablet.RowOwner(row)
	if !ok || err != nil {
		return fmt.Sprintf("row %q", row)
	}
	return fmt.Sprintf("object %q in bucket %s", owner[16:], chain.BucketID(owner[:16]))
}

// Scan implements tablet.Reader. If to is empty, the scan extends to the last row.
func (r *Reader) Scan(from, to []byte, fn func(key, value []byte) bool) error {
	return r.scan(from, to, func(key []byte, h rowHead, v []byte) (bool, error) {
		if h.tag != tagValue {
			v = nil
		}
		return fn(key, v), nil
	})
}

// rowVisitor is called for the rows of a scan until it returns false.
type rowVisitor func(key []byte, h rowHead, v []byte) (more bool, err error)

func (r *Reader) scan(from, to []byte, fn rowVisitor) error {
	if r.share == nil {
		_, err := r.scanAt(r.key, from, to, fn)
		return err
	}
	for _, s := range r.share.readable {
		if slices.Compare(from, s.From) > 0 {
			s.From = from
		}
		if len(to) > 0 && slices.Compare(to, s.To) < 0 {
			s.To = to
		}
		if slices.Compare(s.From, s.To) >= 0 {
			continue
		}
		if stopped, err := r.scanAt(r.share.home(r.key, s.From), s.From, s.To, fn); stopped || err != nil {
			return err
		}
	}
	return nil
}

// scanAt scans rows under the prefix of one replica. It reports whether fn has stopped it.
func (r *Reader) scanAt(home Key, from, to []byte, fn rowVisitor) (stopped bool, err error) {
	if err := r.s.Failed(); err != nil {
		return false, err
	}
	opts := &pebble.IterOptions{LowerBound: append(replicaKey(home, subRows), from...)}
	if len(to) > 0 {
		opts.UpperBound = append(replicaKey(home, subRows), to...)
	} else {
		opts.UpperBound = replicaKey(home, subRows+1)
	}
	it, err := r.snap.NewIter(opts)
	if err != nil {
		return false, r.s.status.readError("scan", r.key, err)
	}
	// A key is its own prefix. NextPrefix seeks past the old values of a row that is overwritten often; Next would step through them.
	for ok := it.First(); ok && err == nil; ok = it.NextPrefix() {
		var h rowHead
		var v []byte
		if h, v, err = parseRowHead(it.Value()); err == nil {
			var more bool
			if more, err = fn(it.Key()[prefixLen:], h, v); !more {
				break
			}
		}
	}
	stopped = it.Valid()
	if rows.HasManyTombstones(it) && r.s.LastFree() > 0 { // a compaction needs space
		end := opts.UpperBound
		if stopped {
			end = slices.Clone(it.Key())
		}
		r.s.rows.Purge(opts.LowerBound, end)
	}
	if err = errors.Join(err, it.Error(), it.Close()); err != nil {
		return false, r.s.status.readError("scan", r.key, err)
	}
	return stopped, nil
}

// Close releases the reader.
func (r *Reader) Close() error {
	if r.snap == nil {
		return nil
	}
	err := r.snap.Close()
	r.snap = nil
	r.s.pins.unpin(r.gen)
	return err
}
