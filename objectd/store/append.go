package store

import (
	"catena/chain"
	"catena/objectd/store/internal/wal"
)

// Append queues records for the log. It calls done once: with nil when all records are
// durable, or with an error. The calls for one replica are in the order of Append.
//
// done runs in a goroutine of the store, possibly before Append returns. It must not block,
// but may call Append.
func (s *Store) Append(done func(error), recs ...Record) {
	s.admitAndPut(wal.Item{Done: done}, recs)
}

// AppendVital is like Append, for records of an index replica without which its chain serves no reads. They may use the room that the
// log keeps while it waits for disk space.
func (s *Store) AppendVital(done func(error), recs ...Record) {
	s.admitAndPut(wal.Item{Done: done, Vital: true}, recs)
}

func (s *Store) admitAndPut(it wal.Item, recs []Record) {
	for i := range recs {
		if it.Err = s.admit(&recs[i]); it.Err != nil {
			for j := range recs[:i] {
				s.withdraw(&recs[j])
			}
			break
		}
	}
	it.Bulk = len(recs) > 0 && recs[0].content.chain() == chain.KindData
	s.put(it, recs)
}

// appendAndWait appends records and waits until they are durable or the store fails.
func (s *Store) appendAndWait(recs ...Record) error {
	done := make(chan error, 1)
	s.Append(func(err error) { done <- err }, recs...)
	select {
	case err := <-done:
		return err
	case <-s.status.Done():
		return s.Failed()
	}
}

// put queues records in the log. The records of data replicas must be in Bulk items, and the others
// must not, so that the records of a replica stay in order.
func (s *Store) put(it wal.Item, recs []Record) {
	it.Records, it.Prepare = encoders(recs), finalizer(recs)
	s.log.Append(it)
}

// putCopies appends records that maintenance copies forward, and waits until they are durable. It
// does not wait for disk space.
func (s *Store) putCopies(recs []Record) error {
	return s.log.TryAppend(encoders(recs), finalizer(recs))
}

func encoders(recs []Record) []wal.Encoder {
	out := make([]wal.Encoder, len(recs))
	for i := range recs {
		out[i] = (*encoder)(&recs[i])
	}
	return out
}

// finalizer returns a function that finalizes the records, or nil if none needs it.
func finalizer(recs []Record) func() {
	for i := range recs {
		if recs[i].finalize != nil {
			return func() {
				for i := range recs {
					if r := &recs[i]; r.finalize != nil {
						r.finalize(r)
					}
				}
			}
		}
	}
	return nil
}

// admit checks a record and marks it as queued in its replica.
func (s *Store) admit(r *Record) error {
	if err := s.status.usable(); err != nil {
		return err
	}
	if n := r.size(); n > wal.MaxRecord(s.cfg.SegmentSize) {
		return &Error{Kind: ErrInvalid, Op: "append", Key: r.key, Detail: "record does not fit in a segment"}
	}
	switch c := r.content.(type) {
	case *createRecord:
		return s.admitCreate(r, c.of)
	case *dropQuarantineRecord:
		return nil // the replica may have been dropped
	}
	rep, err := s.replica("append", r.key, r.content.chain())
	if err != nil {
		return err
	}
	r.rep = rep
	rep.mu.Lock()
	defer rep.mu.Unlock()
	switch c := r.content.(type) {
	case *entryRecord:
		rep.queued++
	case *truncateRecord:
		if c.beginsInstall() && rep.share.Load() != nil {
			return &Error{Kind: ErrInvalid, Op: "begin install", Key: r.key, Detail: "replica shares its rows"}
		}
	case *removeRecord:
		for _, id := range c.ids {
			rep.removing[id]++
		}
	case *quarantineRecord:
		rep.removing[c.id]++
	case *dropRecord:
		rep.dropped = true
		rep.changed.Broadcast()
	}
	return nil
}

func (s *Store) admitCreate(r *Record, kind chain.Kind) error {
	if kind != chain.KindIndex && kind != chain.KindData {
		return &Error{Kind: ErrInvalid, Op: "create replica", Key: r.key, Detail: kind.String()}
	}
	rep := newReplica(r.key, kind)
	rep.creating = true
	if !s.replicas.add(rep) {
		return &Error{Kind: ErrInvalid, Op: "create replica", Key: r.key, Detail: "replica exists"}
	}
	r.rep = rep
	return nil
}

// withdraw reverses admit for a record that will not be written.
func (s *Store) withdraw(r *Record) {
	if r.rep == nil {
		return
	}
	r.rep.mu.Lock()
	defer r.rep.mu.Unlock()
	switch c := r.content.(type) {
	case *entryRecord:
		r.rep.queued--
	case *removeRecord:
		r.rep.unremove(c.ids...)
	case *quarantineRecord:
		r.rep.unremove(c.id)
	case *dropRecord:
		r.rep.dropped = false
	case *createRecord:
		r.rep.dropped = true
		s.replicas.remove(r.key)
	}
}

func (r *replica) unremove(ids ...chain.ChunkID) {
	for _, id := range ids {
		if r.removing[id]--; r.removing[id] <= 0 {
			delete(r.removing, id)
		}
	}
}
