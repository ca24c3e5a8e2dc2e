package store

import (
	"cmp"
	"iter"
	"syscall"

	"github.com/cockroachdb/pebble/v2"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store/internal/rows"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/wal"
)

const rowsDir = "rows"

// rowsSpace is enough for the files that the database begins with.
const rowsSpace = 1 << 20

// openRows opens the database of the rows in dir. To create one on a full disk, it first gives up a free segment.
func (s *Store) openRows(dir string) (*rowDB, error) {
	var cache *pebble.Cache
	if s.cfg.Cache != nil {
		cache = s.cfg.Cache.c
	}
	u, err := s.dirUsage()
	if err == nil && !s.cfg.readOnly && u.Total > 0 && u.Available < rowsSpace && !s.hasFiles(dir) {
		if _, err := s.segs.RemoveFree(); err != nil {
			return nil, err
		}
	}
	db, err := rows.Open(dir, rows.Config{
		FS: s.cfg.FS, MemTableBytes: s.cfg.MemTableBytes, OpenFiles: s.cfg.OpenFiles / 2, Cache: cache,
		ReserveBytes: s.cfg.reserve(u), ReadOnly: s.cfg.readOnly && dir != s.previewDir(), NoCompactions: s.cfg.noCompactions,
		Position: s.replayPosition, Flushed: s.maintenance.kick, MakeRoom: s.makeRoom, Closing: s.closingSoon, Failure: s.failure, Logger: s.cfg.Logger,
	})
	if err != nil {
		return nil, err
	}
	return &rowDB{db}, nil
}

// hasFiles reports whether a directory is known to have files.
func (s *Store) hasFiles(dir string) bool {
	names, err := s.cfg.FS.List(dir)
	return err == nil && len(names) > 0
}

// makeRoom frees some space for the rows, and reports whether it could. It begins with what the store misses least: unused
// parts of chunk segments, then a free segment, then some room of the log. If there is nothing while the store opens, it
// returns ErrFull: Open does not wait for space, because the other stores of the process wait for Open.
func (s *Store) makeRoom() (freed bool, err error) {
	if s.space != nil {
		s.requestCountCheck() // maintenance may be the one that waits
		if freed, err := s.space.MakeRoom(); freed || err != nil {
			return freed, err
		}
		n, _ := s.segs.Count()
		if _, hasActive := s.log.ActiveSlot(); !hasActive && n[segment.Free] <= 1 {
			return false, nil // without a segment for the log, nothing can be read
		}
	}
	if freed, err := s.segs.RemoveFree(); freed || err != nil {
		return freed, err
	}
	if s.space == nil {
		return false, &Error{Kind: ErrFull, Op: "rebuild rows", Detail: s.cfg.Dir, Err: syscall.ENOSPC}
	}
	return s.log.Shrink(), nil
}

// closeRows closes the database of the rows.
func (s *Store) closeRows() error {
	db := s.rows
	s.rows = nil
	return db.Close()
}

// Committed is an entry to apply, with its decoded rows and the position after it.
type Committed struct {
	Entry *index.Entry
	Rows  tablet.Rows
	After index.Applied
}

// Apply applies one or more committed entries to the rows of an index replica, atomically. The entries must have been
// appended to this store. If they are not durable yet, Apply waits. Each entry must be applied once, in order.
func (s *Store) Apply(k Key, entries ...Committed) error {
	r, err := s.replica("apply", k, chain.KindIndex)
	if err != nil {
		return err
	}
	b := s.rows.NewBatch()
	defer b.Close()
	w := rowWriter{s: s, batch: b, rep: r, key: replicaKey(k, subRows), value: make([]byte, 0, 256)}
	for i := range entries {
		p, err := s.waitDurable(r, entries[i].Entry)
		if err != nil {
			return err
		}
		if err := w.write(&entries[i], p); err != nil {
			return s.failure.Fail("apply", err)
		}
	}
	after := entries[len(entries)-1].After
	if err := b.Set(metaKey(k, metaApplied), appendApplied(w.value[:0], after), nil); err != nil {
		return s.failure.Fail("apply", err)
	}
	previous := r.cache.invalidate()
	return s.rows.Commit(b, func() {
		r.cache.advance(previous, entries)
		s.sweep.noteChanges(r, entries)
		r.mu.Lock()
		r.applied = after
		r.version.Add(1)
		r.pop(after.Seq)
		r.mu.Unlock()
		s.applied.Add(uint64(len(entries)))
	})
}

// rowWriter adds the changes of entries to a batch.
type rowWriter struct {
	s     *Store
	batch *pebble.Batch
	rep   *replica
	// key and value are reused for each row.
	key, value []byte
}

// write adds the changes of an entry whose record is p.
func (w *rowWriter) write(c *Committed, p pendingEntry) error {
	head, sh := rowHead{inc: p.at.Inc, rev: c.Entry.Rev, origin: p.no}, w.rep.share.Load()
	for i := range c.Rows.Puts {
		put := &c.Rows.Puts[i]
		w.key = sh.appendRowKey(w.key[:0], w.rep.key, put.Key)
		w.value = w.s.appendPut(w.value[:0], head, put, c.Entry.Payload, p.at)
		w.s.reserveForRow(w.key, w.value)
		if err := w.batch.Set(w.key, w.value, nil); err != nil {
			return err
		}
	}
	for _, key := range c.Rows.Deletes {
		w.key = sh.appendRowKey(w.key[:0], w.rep.key, key)
		if err := w.batch.Delete(w.key, nil); err != nil {
			return err
		}
	}
	return nil
}

// reserveForRow adds a new row to rowReserve.
func (s *Store) reserveForRow(key, value []byte) { s.rowReserve.Add(int64(len(key)+len(value)) / 2) }

// appendPut encodes the value of a row that an entry sets. payload is the entry's, at its location.
func (s *Store) appendPut(b []byte, h rowHead, p *tablet.Put, payload []byte, at wal.Place) []byte {
	if p.Payload {
		return s.appendPayload(b, h, payload, at)
	}
	return append(appendRowHead(b, h), p.Value...)
}

// placedRow is a row of a page record, with the header of its value and the location of its
// payload.
type placedRow struct {
	*pageRow
	head rowHead
	at   wal.Place
}

// placedRows returns the rows of page, which is the content of a record in the log.
func (r *Record) placedRows(page *pageRecord) iter.Seq[placedRow] {
	return func(yield func(placedRow) bool) {
		off := r.at.Off
		for i := range page.rows {
			p := &page.rows[i]
			h := rowHead{inc: r.at.Inc, rev: p.rev, origin: cmp.Or(p.origin, r.originNo())}
			at := wal.Place{Slot: r.at.Slot, Inc: r.at.Inc, Off: off, N: uint32(len(p.payload)), CRC: p.crc}
			off += int64(len(p.payload))
			if !yield(placedRow{p, h, at}) {
				return
			}
		}
	}
}

// encodePageRow encodes the value of a row of a page.
func (s *Store) encodePageRow(p placedRow) []byte {
	if p.hasPayload {
		return s.appendPayload(nil, p.head, p.payload, p.at)
	}
	return append(appendRowHead(nil, p.head), p.value...)
}

// appendPayload encodes the value of a row with a payload. It stores short payloads in the row.
// For others it stores the location in the log, to keep object data out of Pebble. It does the same for
// damaged ones, because a payload in the row has no checksum.
func (s *Store) appendPayload(b []byte, h rowHead, payload []byte, at wal.Place) []byte {
	if len(payload) <= s.cfg.RowPayloadBytes && at.Flaw(payload) == 0 {
		h.tag = tagPayload
		return append(appendRowHead(b, h), payload...)
	}
	h.tag = tagPlace
	return appendPlace(appendRowHead(b, h), at)
}

// Applied returns the position of an index replica's rows.
func (s *Store) Applied(k Key) (index.Applied, error) {
	r, err := s.replica("applied", k, chain.KindIndex)
	if err != nil {
		return index.Applied{}, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.applied, nil
}

func (s *Store) eachQuarantineRow(keys *pebble.IterOptions, visit func(QuarantinedChunk) bool) error {
	return eachRow(s.rows, keys, func(key, v []byte) (bool, error) {
		q, err := parseQuarantineRow(key, v)
		if err == nil && q.quarantined.since == 0 {
			q.Since = s.opened
		}
		return err == nil && visit(q), err
	})
}

type pointerVisitor func(key, v []byte, inc uint64, size int64) (more bool, err error)

// eachPointer calls fn for every row and chunk, including quarantined ones, starting at the key from, until fn
// returns false. inc is the incarnation of the segment that holds its record, and size the approximate length of the
// record. eachPointer returns an error if the store closes, because it may take long.
func (s *Store) eachPointer(r pebble.Reader, from []byte, fn pointerVisitor) error {
	return eachRow(r, &pebble.IterOptions{LowerBound: from, UpperBound: []byte{keyQuarantine + 1}}, func(key, v []byte) (more bool, err error) {
		if s.closing.Load() {
			return false, &Error{Kind: ErrClosed, Op: "scan rows"}
		}
		size := int64(len(key) + len(v))
		var inc uint64
		switch _, sub, _, ok := parseReplicaKey(key); {
		case !ok:
			inc, err = parseUvarint(v) // a quarantined chunk
		case sub == subRows:
			h, rest, herr := parseRowHead(v)
			err, inc = herr, h.inc
			if h.tag == tagPlace && err == nil {
				p, perr := parsePlace(rest, inc)
				err, size = perr, size+int64(p.N)
			}
		case sub == subChunks:
			inc, err = parseUvarint(v)
		default:
			return true, nil
		}
		if err != nil {
			return false, err
		}
		return fn(key, v, inc, size)
	})
}
