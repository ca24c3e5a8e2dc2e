package store

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"
)

// maxBatchBytes is the size at which a replay, rebuild or salvage commits its batch.
const maxBatchBytes = 4 << 20

// rowBatch batches the row writes of a rebuild or salvage. It does not advance the replay position.
type rowBatch struct {
	*pebble.Batch
	db *rowDB
}

func newRowBatch(db *rowDB) *rowBatch { return &rowBatch{db.NewIndexedBatch(), db} }

// commit applies the writes and starts a new batch.
func (b *rowBatch) commit() error {
	if err := b.db.Load(b.Batch); err != nil {
		return err
	}
	b.release()
	b.Batch = b.db.NewIndexedBatch()
	return nil
}

func (b *rowBatch) commitIfFull() error {
	if b.Len() <= maxBatchBytes {
		return nil
	}
	return b.commit()
}

// release discards the uncommitted writes.
func (b *rowBatch) release() { _ = b.Close() } // it fails only if the batch is already closed

// writeChunks writes the chunks that a record seals or removes.
func (b *rowBatch) writeChunks(r *Record) (err error) {
	switch c := r.content.(type) {
	case *chunkRecord:
		// Log order suffices: a record that was copied forward precedes the record that
		// removes the chunk.
		err = b.Set(chunkRowKey(r.key, c.chunk.header.ID), encodeChunkRow(r, c.chunk), nil)
	case *removeRecord:
		for _, id := range c.ids {
			err = errors.Join(err, b.Delete(chunkRowKey(r.key, id), nil))
		}
	}
	return err
}

// quarantine writes the quarantined chunks, including those of dropped replicas.
func (b *rowBatch) quarantine(r *Record) error {
	if c, ok := r.content.(*dropQuarantineRecord); ok {
		var err error
		for _, id := range c.ids {
			err = errors.Join(err, b.Delete(quarantineKey(r.key, id, c.no), nil))
		}
		return err
	}
	q := r.quarantined()
	if q == nil {
		return nil
	}
	id := q.chunk.header.ID
	err := b.Set(quarantineKey(r.key, id, r.originNo()), encodeQuarantineRow(r, q), nil)
	if r.content.kind() == recQuarantine && r.origin == 0 {
		err = errors.Join(err, b.Delete(chunkRowKey(r.key, id), nil))
	}
	return err
}
