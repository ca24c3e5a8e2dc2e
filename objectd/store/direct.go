package store

import (
	"slices"
	"sync"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/storeerr"
)

// Large chunks are written past the page cache. That takes less CPU time, and a backup does not push the index and
// the objects that are being read out of the cache. Such a write waits for the disk, so each chunk has a goroutine
// for it. Frames that arrive during one write form the next one. So a slow disk gets few large writes, and a slow
// client holds no memory.

const (
	// directSegments is the free space that direct writes need, in segments. They keep one more segment partly filled.
	directSegments = 8
	// maxQueuedFrames limits the frames of a store that wait for direct writes, to 16 MiB.
	maxQueuedFrames = 64
	// MaxDirectWrites is the number of concurrent direct writes of a store. Each needs a file descriptor.
	MaxDirectWrites = 4
)

// isWorthDirect reports whether to write a chunk of this size directly.
func (s *Store) isWorthDirect(size uint32) bool {
	return size >= s.cfg.minDirect && s.LastFree() >= directSegments*s.cfg.SegmentSize
}

// directWrites limits the direct writes of a store.
type directWrites struct {
	// queued holds a token for each frame that is not written yet, and inFlight one for each write.
	queued, inFlight chan struct{}
	running          sync.WaitGroup
}

func (d *directWrites) init() {
	d.queued, d.inFlight = make(chan struct{}, maxQueuedFrames), make(chan struct{}, MaxDirectWrites)
}

// awaitRoom waits until one more frame may be queued. It waits only for the disk, never for a client.
func (d *directWrites) awaitRoom(failure *storeerr.Failure) error {
	select {
	case d.queued <- struct{}{}:
		return nil
	case <-failure.Done():
		return failure.Err()
	}
}

func (d *directWrites) giveRoom(frames int) {
	for range frames {
		<-d.queued
	}
}

// directChunk is the part of an openChunk for direct writes.
type directChunk struct {
	// frames are queued. writing is set while a goroutine writes them. openChunk.mu guards both.
	frames  [][]byte
	writing bool
	// written is closed when the whole chunk is written.
	written chan struct{}

	// off is the number of bytes that are written, and rest holds the next ones, which fill no block. Only the
	// writing goroutine uses them.
	off  int64
	rest []byte
}

// queueDirect queues the next bytes of a chunk. The caller holds oc.mu, and has called awaitRoom.
func (s *Store) queueDirect(oc *openChunk, bytes []byte) {
	oc.add(bytes)
	oc.direct.frames = append(oc.direct.frames, bytes)
	if !oc.direct.writing {
		oc.direct.writing = true
		s.direct.running.Go(func() {
			for s.writeQueued(oc) {
			}
		})
	}
}

// writeQueued writes the queued frames of a chunk. It returns false if there were none.
func (s *Store) writeQueued(oc *openChunk) bool {
	s.direct.inFlight <- struct{}{}
	defer func() { <-s.direct.inFlight }()
	frames, gone := s.takeQueued(oc)
	defer s.direct.giveRoom(len(frames))
	if len(frames) > 0 && !gone && s.Failed() == nil {
		if err := oc.writeDirect(frames); err != nil {
			s.failure.Fail("write chunk", err)
		}
	}
	return len(frames) > 0
}

// takeQueued returns the queued frames of a chunk, and whether it was released. If there are none, the
// writing ends. Only then may the space of a released chunk be used again.
func (s *Store) takeQueued(oc *openChunk) (frames [][]byte, gone bool) {
	oc.mu.Lock()
	defer oc.mu.Unlock()
	d := oc.direct
	frames, d.frames = d.frames, nil
	if d.writing = len(frames) > 0; !d.writing && oc.gone {
		s.space.Release(oc.extent)
	}
	return frames, oc.gone
}

// writeDirect writes the whole blocks of the next frames. It fills the last block of the chunk with zeros.
func (o *openChunk) writeDirect(frames [][]byte) error {
	d, size := o.direct, int64(o.header.Size)
	bufs := append([][]byte{d.rest}, frames...)
	end := d.off
	for _, b := range bufs {
		end += int64(len(b))
	}
	if end == size {
		end = format.Align(size)
		bufs = append(bufs, make([]byte, end-size))
	}
	bufs, d.rest = cutTail(bufs, int(end%format.Block))
	end -= int64(len(d.rest))
	if end == d.off {
		return nil
	}
	if err := o.seg.WriteDirect(bufs, o.extent.Off+d.off); err != nil {
		return err
	}
	if d.off = end; end >= size {
		close(d.written)
	}
	return nil
}

// cutTail removes the last n bytes from bufs, and returns a copy of them.
func cutTail(bufs [][]byte, n int) (head [][]byte, tail []byte) {
	for len(tail) < n {
		last := bufs[len(bufs)-1]
		keep := max(len(last)-(n-len(tail)), 0)
		tail = slices.Concat(last[keep:], tail)
		if bufs[len(bufs)-1] = last[:keep]; keep == 0 {
			bufs = bufs[:len(bufs)-1]
		}
	}
	return bufs, tail
}
