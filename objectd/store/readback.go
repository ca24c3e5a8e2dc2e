package store

import (
	"fmt"
	"log/slog"

	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/wal"
)

// IsFailing reports whether the disk has ever damaged a copy that a repair had just written. It never waits for the disk.
func (s *Store) IsFailing() bool { return s.damage.ReadBack.IsFailing() }

// queueReadBack queues the copy that a durable record has written, if it is a repair.
func (sr *segmentReader) queueReadBack(r *Record) {
	if c, ok := r.content.(*chunkRecord); ok && c.replaced != nil && !c.chunk.clone {
		k, chunk := r.key, c.chunk
		sr.logger.Info("chunk repaired", slog.String("object", chunk.header.Key), slog.String("bucket_id", chunk.header.Bucket.String()))
		sr.damage.ReadBack.Add(func() error { return sr.readBackChunk(k, chunk) })
	}
	if r.repairsPayload {
		at := r.at
		sr.damage.ReadBack.Add(func() error { return sr.readBackPayload(at) })
	}
}

func (sr *segmentReader) readBackChunk(k Key, c *sealedChunk) error {
	defer sr.pins.unpin(sr.pins.pin())
	if sr.rows.isReplaced(k, c) || sr.readChunkFromDisk(k, c) == nil {
		return nil
	}
	return sr.readChunkFromDisk(k, c) // the first error may have been transient
}

func (sr *segmentReader) readBackPayload(p wal.Place) error {
	for range 2 { // the first error may be transient
		if sr.isPayloadIntact(p) || sr.segs.Get(p.FileNum, p.UseNum) == nil {
			return nil
		}
	}
	return fmt.Errorf("%s at %d: payload is unreadable or has a bad checksum", segment.Name(p.FileNum), p.Off)
}
