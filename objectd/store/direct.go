package store

import (
	"slices"
	"sync"
	"time"

	"catena/chain"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// Writes of large chunks bypass the page cache. That takes less CPU time, and a backup does not evict the index or the
// objects that are being read. The price is that the first read of such a chunk goes to the disk.
//
// A direct write waits for the disk, so each chunk has a goroutine for it. Most of a write's CPU time does not depend on its
// length, and frames from the network arrive one by one. So the goroutine collects a batch of them first. Frames that arrive
// during a write join the next one, so a slow disk gets even larger writes. A slow client holds memory only for maxBatchDelay.

const (
	// minFreeSegments is the free space that direct writes need. They use a separate segment, which a nearly full disk
	// cannot spare.
	minFreeSegments = 8
	// maxQueuedFrames limits the frames of a store that wait for direct writes, to 16 MiB.
	maxQueuedFrames = 64
	// batchBytes is the number of a chunk's queued bytes that triggers a write.
	batchBytes = 2 << 20
	// maxBatchDelay is the longest time that a writer waits for more frames.
	maxBatchDelay = 250 * time.Millisecond
	// MaxDirectWrites is the number of concurrent direct writes of a store. Each needs a file descriptor.
	MaxDirectWrites = 4
)

// useDirect reports whether to write a chunk of this size directly.
func (s *Store) useDirect(size uint32) bool {
	return size >= s.cfg.minDirect && s.LastFree() >= minFreeSegments*s.cfg.SegmentSize
}

// directWrites limits the direct writes of a store.
type directWrites struct {
	// queued holds a token for each frame that is not written yet, and inFlight one for each write.
	queued, inFlight chan struct{}
	// evictions is unbuffered. The writers that wait for more frames receive from it. The runtime wakes the oldest first.
	// That order affects only the sizes of batches.
	evictions chan struct{}
	running   sync.WaitGroup
	// calls measures the writes.
	calls vfs.Calls
}

func (d *directWrites) init() {
	d.queued, d.inFlight = make(chan struct{}, maxQueuedFrames), make(chan struct{}, MaxDirectWrites)
	d.evictions = make(chan struct{})
}

// limitBatches ends one batch if the queue is more than half full: the oldest, or else that of the given chunk. It is called for
// each new frame. So stalled clients can neither fill the queue, nor keep others from forming batches.
func (d *directWrites) limitBatches(c *directChunk) {
	if len(d.queued) <= maxQueuedFrames/2 {
		return
	}
	select {
	case d.evictions <- struct{}{}:
	default:
		c.requestFlush()
	}
}

// acquireFrame waits until one more frame may be queued. It waits only for the disk, never for a client.
func (d *directWrites) acquireFrame(failure *storeerr.Failure) error {
	select {
	case d.queued <- struct{}{}:
		return nil
	case <-failure.Done():
		return failure.Err()
	}
}

func (d *directWrites) releaseFrames(frames int) {
	for range frames {
		<-d.queued
	}
}

// wait waits until all writes have ended, or the store has failed: its disk may hang.
func (d *directWrites) wait(failure *storeerr.Failure) {
	ended := make(chan struct{})
	go func() {
		d.running.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-failure.Done():
	}
}

// directChunk is the part of an openChunk for direct writes.
type directChunk struct {
	// frames holds the queued frames, and frameBytes is their total size. writing is set while the chunk has a writer.
	// openChunk.mu guards all three.
	frames     []queuedFrame
	frameBytes int
	writing    bool
	// flush signals the writer to stop waiting for more frames.
	flush chan struct{}
	// done is closed when the whole chunk is written.
	done chan struct{}

	// written is the number of bytes on the disk, and rest holds the partial block after them. Only the writing
	// goroutine uses them.
	written int64
	rest    []byte
}

func newDirectChunk() *directChunk {
	return &directChunk{flush: make(chan struct{}, 1), done: make(chan struct{})}
}

// requestFlush ends the current batch. The caller holds openChunk.mu.
func (d *directChunk) requestFlush() {
	select {
	case d.flush <- struct{}{}:
	default:
	}
}

// RequestFlush makes the store write the queued frames of a chunk without waiting for more. It does not wait for the write.
func (s *Store) RequestFlush(k Key, id chain.ChunkID) {
	r, err := s.replica("request flush", k, chain.KindData)
	if err != nil {
		return // the next WriteFrame or Seal reports it
	}
	if oc := r.openChunk(id); oc != nil && oc.direct != nil {
		oc.mu.Lock()
		defer oc.mu.Unlock()
		if len(oc.direct.frames) > 0 {
			oc.direct.requestFlush()
		}
	}
}

// queuedFrame holds arguments of WriteFrame.
type queuedFrame struct {
	bytes   []byte
	release func()
}

// queueDirect queues a frame, and starts a goroutine to write it if there is none.
func (s *Store) queueDirect(k Key, oc *openChunk, offset uint32, bytes []byte, release func()) error {
	if err := s.direct.acquireFrame(s.failure); err != nil {
		return err
	}
	oc.mu.Lock()
	defer oc.mu.Unlock()
	if err := oc.checkFrame(k, offset, len(bytes)); err != nil {
		s.direct.releaseFrames(1)
		return err
	}
	oc.add(bytes)
	d := oc.direct
	d.frames = append(d.frames, queuedFrame{bytes, release})
	d.frameBytes += len(bytes)
	if d.frameBytes >= batchBytes || oc.accepted == oc.header.Size {
		d.requestFlush()
	} else {
		s.direct.limitBatches(d)
	}
	if !d.writing {
		d.writing = true
		s.direct.running.Go(func() { s.writeLoop(oc) })
	}
	return nil
}

// writeLoop writes the frames of a chunk until none is queued.
func (s *Store) writeLoop(oc *openChunk) {
	for more := true; more; more = s.continueWriting(oc) {
		select {
		case <-oc.direct.flush:
		case <-s.direct.evictions:
		case <-time.After(maxBatchDelay):
		case <-s.closingSoon:
		}
		s.direct.inFlight <- struct{}{}
		frames, gone := oc.takeQueued()
		if !gone && s.Failed() == nil {
			s.writeQueued(oc, frames)
		}
		<-s.direct.inFlight
		s.direct.releaseFrames(len(frames))
	}
}

// writeQueued writes frames and releases their bytes.
func (s *Store) writeQueued(oc *openChunk, frames []queuedFrame) {
	end := s.direct.calls.Begin()
	err := oc.writeDirect(frames)
	end()
	if err != nil {
		s.failure.Fail("write chunk", err)
		return
	}
	for _, f := range frames {
		f.release()
	}
}

// takeQueued returns the queued frames, and whether the chunk was released.
func (o *openChunk) takeQueued() (frames []queuedFrame, gone bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	d := o.direct
	frames, d.frames, d.frameBytes = d.frames, nil, 0
	select {
	case <-d.flush: // drop a stale signal
	default:
	}
	return frames, o.gone
}

// continueWriting reports whether frames are queued. If not, it clears writing, and frees the extent of a released
// chunk. Until then, a late write could damage the next chunk there.
func (s *Store) continueWriting(oc *openChunk) bool {
	oc.mu.Lock()
	defer oc.mu.Unlock()
	if len(oc.direct.frames) > 0 {
		return true
	}
	oc.direct.writing = false
	if oc.gone {
		s.space.Release(oc.extent)
	}
	return false
}

// writeDirect writes the whole blocks of the next frames. It fills the last block of the chunk with zeros.
func (o *openChunk) writeDirect(frames []queuedFrame) error {
	d, size := o.direct, int64(o.header.Size)
	bufs, end := [][]byte{d.rest}, d.written+int64(len(d.rest))
	for _, f := range frames {
		bufs, end = append(bufs, f.bytes), end+int64(len(f.bytes))
	}
	if end == size {
		end = format.Align(size)
		bufs = append(bufs, make([]byte, end-size))
	}
	bufs, d.rest = cutTail(bufs, int(end%format.Block))
	end -= int64(len(d.rest))
	if end == d.written {
		return nil
	}
	if err := o.seg.WriteDirect(bufs, o.extent.Off+d.written); err != nil {
		return err
	}
	d.written = end
	if end >= size {
		close(d.done)
	}
	return nil
}

// cutTail removes the last n bytes from bufs, and returns a copy of them.
func cutTail(bufs [][]byte, n int) (head [][]byte, tail []byte) {
	for len(tail) < n {
		last := bufs[len(bufs)-1]
		keep := max(len(last)-(n-len(tail)), 0)
		tail = slices.Concat(last[keep:], tail)
		bufs[len(bufs)-1] = last[:keep]
		if keep == 0 {
			bufs = bufs[:len(bufs)-1]
		}
	}
	return bufs, tail
}
