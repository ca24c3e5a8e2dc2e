package store

import (
	"syscall"

	"github.com/cockroachdb/pebble/v2"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store/internal/segment"
)

// makeRoom frees some space for the rows, and reports whether it could. It begins with what the store misses least: unused
// parts of chunk segments, then a free segment, then some room of the log. If there is nothing while the store opens, it
// returns ErrFull: Open does not wait for space, because the other stores of the process wait for Open.
func (s *Store) makeRoom() (freed bool, err error) {
	if s.space != nil {
		s.countCheck.request() // maintenance may be the one that waits
		if freed, err := s.space.MakeRoom(); freed || err != nil {
			return freed, err
		}
		n, _ := s.segs.Count()
		if _, hasActive := s.log.ActiveFileNum(); !hasActive && n[segment.Free] <= 1 {
			return false, nil // without a segment for the log, nothing can be read
		}
	}
	if freed, err := s.segs.RemoveFree(); freed || err != nil {
		return freed, err
	}
	if s.space == nil {
		return false, &Error{Kind: ErrFull, Op: "rebuild rows", Detail: s.dir.Path, Err: syscall.ENOSPC}
	}
	return s.log.Shrink(), nil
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
	r, err := s.replicas.find("apply", k, chain.KindIndex)
	if err != nil {
		return err
	}
	b := s.rows.NewBatch()
	defer b.Close()
	w := rowWriter{encoder: s.rows.encoder, free: s.free, batch: b, rep: r, key: replicaKey(k, subRows), value: make([]byte, 0, 256)}
	for i := range entries {
		p, err := r.waitDurable(entries[i].Entry, s.status, s.log)
		if err != nil {
			return err
		}
		if err := w.write(&entries[i], p); err != nil {
			return s.status.Fail("apply", err)
		}
	}
	after := entries[len(entries)-1].After
	if err := b.Set(metaKey(k, metaApplied), appendApplied(w.value[:0], after), nil); err != nil {
		return s.status.Fail("apply", err)
	}
	previous := r.cache.invalidate()
	return s.rows.Commit(b, func() {
		r.cache.advance(previous, entries)
		s.logScan.noteChanges(r, entries)
		r.mu.Lock()
		r.applied = after
		r.version.Add(1)
		r.pop(after.Seq)
		r.mu.Unlock()
		s.positions.applied.Add(uint64(len(entries)))
	})
}

// rowWriter adds the changes of entries to a batch.
type rowWriter struct {
	encoder rowEncoder
	free    *diskSpace
	batch   *pebble.Batch
	rep     *replica
	// key and value are reused for each row.
	key, value []byte
}

// write adds the changes of an entry whose record is p.
func (w *rowWriter) write(c *Committed, p pendingEntry) error {
	head, sh := rowHead{useNum: p.at.UseNum, rev: c.Entry.Rev, origin: p.no}, w.rep.share.Load()
	for i := range c.Rows.Puts {
		put := &c.Rows.Puts[i]
		w.key = sh.appendRowKey(w.key[:0], w.rep.key, put.Key)
		w.value = w.encoder.appendPut(w.value[:0], head, put, c.Entry.Payload, p.at)
		w.free.reserveForRow(w.key, w.value)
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

// Applied returns the position of an index replica's rows.
func (s *Store) Applied(k Key) (index.Applied, error) {
	r, err := s.replicas.find("applied", k, chain.KindIndex)
	if err != nil {
		return index.Applied{}, err
	}
	return r.position(), nil
}
