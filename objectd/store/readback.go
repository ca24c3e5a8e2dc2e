package store

import (
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/wal"
	"catena/objectd/vfs"
)

// Old data may decay on any disk. A disk that damages new data cannot be repaired by writing to it. So the store reads each
// repaired copy back, and marks the disk as failing if one is damaged. It then stops reading back: each finding would
// start another repair, and the rejected copies would fill the disk.

// failingFile exists if the disk is failing. It contains a human-readable reason.
const failingFile = "disk.failing"

// readBack is the queue of repaired copies.
type readBack struct {
	failing atomic.Bool
	// repairs counts the copies queued since Open.
	repairs atomic.Uint64
	// wake holds a token if checks may have grown.
	wake chan struct{}

	mu sync.Mutex
	// checks has a function for each copy, which returns its damage.
	checks []func() error
}

func (r *readBack) load(f vfs.FS, dir string) {
	found, _ := exists(f, vfs.Join(dir, failingFile)) // after an error, the next repair finds out again
	r.failing.Store(found)
}

func (r *readBack) add(check func() error) {
	r.repairs.Add(1)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.checks = append(r.checks, check)
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

func (r *readBack) takeAll() (checks []func() error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	checks, r.checks = r.checks, nil
	return checks
}

// IsFailing reports whether the disk has ever damaged a copy that a repair had just written. It never waits for the disk.
func (s *Store) IsFailing() bool { return s.readBack.failing.Load() }

// queueReadBack queues the copy that a durable record has written, if it is a repair.
func (s *Store) queueReadBack(r *Record) {
	if c, ok := r.content.(*chunkRecord); ok && c.replaced != nil && !c.chunk.clone {
		k, chunk := r.key, c.chunk
		s.cfg.Logger.Info("chunk repaired", slog.String("object", chunk.header.Key), slog.String("bucket_id", chunk.header.Bucket.String()))
		s.readBack.add(func() error { return s.readBackChunk(k, chunk) })
	}
	if r.repairsPayload {
		at := r.at
		s.readBack.add(func() error { return s.readBackPayload(at) })
	}
}

func (s *Store) readBackChunk(k Key, c *sealedChunk) error {
	defer s.pins.unpin(s.pins.pin())
	if s.isReplaced(k, c) || s.readChunkFromDisk(k, c) == nil {
		return nil
	}
	return s.readChunkFromDisk(k, c) // the first error may have been transient
}

func (s *Store) readBackPayload(p wal.Place) error {
	for range 2 { // the first error may be transient
		if s.isPayloadIntact(p) || s.segs.Get(p.Slot, p.Inc) == nil {
			return nil
		}
	}
	return fmt.Errorf("%s at %d: payload is unreadable or has a bad checksum", segment.Name(p.Slot), p.Off)
}

// readBackRepairs checks the queued copies until the store fails or quit is closed.
func (s *Store) readBackRepairs(quit <-chan struct{}) {
	for {
		select {
		case <-s.readBack.wake:
		case <-s.failure.Done():
			return
		case <-quit:
			return
		}
		for _, check := range s.readBack.takeAll() {
			if s.IsFailing() || s.usable() != nil {
				break
			}
			if damage := check(); damage != nil && s.Failed() == nil {
				s.markFailing(damage)
			}
		}
	}
}

func (s *Store) markFailing(damage error) {
	s.readBack.failing.Store(true)
	s.cfg.Logger.Error("disk failing: a copy that a repair has just written is damaged; replace the disk", slog.Any("err", damage))
	if err := vfs.WriteFile(s.cfg.FS, s.cfg.Dir, failingFile, fmt.Appendln(nil, damage)); err != nil {
		s.cfg.Logger.Error("failed to record that the disk is failing", slog.Any("err", err))
	}
}
