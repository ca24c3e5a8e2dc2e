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
	s.appender.admitAndPut(wal.Item{Done: done}, recs)
}

// AppendVital is like Append, for records of an index replica without which its chain serves no reads. They may use the room that the
// log keeps while it waits for disk space.
func (s *Store) AppendVital(done func(error), recs ...Record) {
	s.appender.admitAndPut(wal.Item{Done: done, BlocksReads: true}, recs)
}

// appender queues records in the log. A record is first admitted to its replica, so that later calls see it as queued.
type appender struct {
	log      *wal.Log
	replicas *replicaTable
	status   *status
	// maxRecord is the size of the largest record that fits in a segment.
	maxRecord int64
}

func (a *appender) admitAndPut(it wal.Item, recs []Record) {
	for i := range recs {
		it.Err = a.replicas.admit(&recs[i], a.maxRecord)
		if it.Err != nil {
			for j := range recs[:i] {
				a.replicas.withdraw(&recs[j])
			}
			break
		}
	}
	it.Bulk = len(recs) > 0 && recs[0].content.chain() == chain.KindData
	a.put(it, recs)
}

// appendAndWait appends records and waits until they are durable or the store fails.
func (a *appender) appendAndWait(recs ...Record) error {
	done := make(chan error, 1)
	a.admitAndPut(wal.Item{Done: func(err error) { done <- err }}, recs)
	select {
	case err := <-done:
		return err
	case <-a.status.Done():
		return a.status.Err()
	}
}

// put queues records in the log. The records of data replicas must be in Bulk items, and the others
// must not, so that the records of a replica stay in order.
func (a *appender) put(it wal.Item, recs []Record) {
	it.Records, it.Prepare = encoders(recs), finalizer(recs)
	a.log.Append(it)
}

// putCopies appends records that maintenance copies forward, and waits until they are durable. It
// does not wait for disk space.
func (a *appender) putCopies(recs []Record) error {
	return a.log.TryAppend(encoders(recs), finalizer(recs))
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
