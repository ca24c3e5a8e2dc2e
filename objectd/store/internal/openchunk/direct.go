package openchunk

import (
	"slices"
	"sync"
	"time"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/space"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// Writes of large chunks bypass the page cache. That takes less CPU time, and a backup does not evict the index or the
// objects that are being read. The price is that the first read of such a chunk goes to the disk.
//
// A direct write waits for the disk, so each chunk has a goroutine for it. Most of a write's CPU time does not depend on its
// length, and frames from the network arrive one by one. So the goroutine collects a batch of them first. Frames that arrive
// during a write join the next one, so a slow disk gets even larger writes. A slow client holds memory only for MaxBatchDelay.

const (
	// MaxQueuedFrames limits the frames of a store that wait for direct writes, to 16 MiB.
	MaxQueuedFrames = 64
	// BatchBytes is the number of a chunk's queued bytes that triggers a write.
	BatchBytes = 2 << 20
	// MaxBatchDelay is the longest time that a writer waits for more frames.
	MaxBatchDelay = 250 * time.Millisecond
	// MaxDirectWrites is the number of concurrent direct writes of a store. Each needs a file descriptor.
	MaxDirectWrites = 4
)

// Writer opens the chunks of a store, and limits their direct writes.
type Writer struct {
	space   *space.Space
	failure *storeerr.Failure
	closing <-chan struct{}
	// queued holds a token for each frame that is not written yet, and inFlight one for each write.
	queued, inFlight chan struct{}
	// evictions is unbuffered. The writers that wait for more frames receive from it. The runtime wakes the oldest first.
	// That order affects only the sizes of batches.
	evictions chan struct{}
	running   sync.WaitGroup
	// Calls measures the direct writes.
	Calls vfs.Calls
}

// NewWriter returns a writer for the chunks in sp. Once closing is closed, it does not wait for more frames.
func NewWriter(sp *space.Space, failure *storeerr.Failure, closing <-chan struct{}) *Writer {
	return &Writer{
		space: sp, failure: failure, closing: closing,
		queued: make(chan struct{}, MaxQueuedFrames), inFlight: make(chan struct{}, MaxDirectWrites), evictions: make(chan struct{}),
	}
}

// limitBatches ends one batch if the queue is more than half full: the oldest, or else that of the given chunk. It is called for
// each new frame. So stalled clients can neither fill the queue, nor keep others from forming batches.
func (w *Writer) limitBatches(c *directChunk) {
	if len(w.queued) <= MaxQueuedFrames/2 {
		return
	}
	select {
	case w.evictions <- struct{}{}:
	default:
		c.requestFlush()
	}
}

// acquireFrame waits until one more frame may be queued. It waits only for the disk, never for a client.
func (w *Writer) acquireFrame() error {
	select {
	case w.queued <- struct{}{}:
		return nil
	case <-w.failure.Done():
		return w.failure.Err()
	}
}

func (w *Writer) releaseFrames(frames int) {
	for range frames {
		<-w.queued
	}
}

// Wait waits until all writes have ended, or the store has failed: its disk may hang.
func (w *Writer) Wait() {
	ended := make(chan struct{})
	go func() {
		w.running.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-w.failure.Done():
	}
}

// directChunk is the part of a Chunk for direct writes.
type directChunk struct {
	// frames holds the queued frames, and frameBytes is their total size. writing is set while the chunk has a writer.
	// Chunk.mu guards all three.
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

// requestFlush ends the current batch. The caller holds Chunk.mu.
func (d *directChunk) requestFlush() {
	select {
	case d.flush <- struct{}{}:
	default:
	}
}

// Flush starts to write the queued frames without waiting for more.
func (o *Chunk) Flush() {
	if o.direct == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.direct.frames) > 0 {
		o.direct.requestFlush()
	}
}

// queuedFrame holds arguments of Write.
type queuedFrame struct {
	bytes   []byte
	release func()
}

// queueDirect queues a frame, and starts a goroutine to write it if there is none. The caller holds mu, and a token of queued.
func (o *Chunk) queueDirect(bytes []byte, release func()) {
	o.add(bytes)
	d := o.direct
	d.frames = append(d.frames, queuedFrame{bytes, release})
	d.frameBytes += len(bytes)
	if d.frameBytes >= BatchBytes || o.accepted == o.header.Size {
		d.requestFlush()
	} else {
		o.w.limitBatches(d)
	}
	if !d.writing {
		d.writing = true
		o.w.running.Go(o.writeLoop)
	}
}

// writeLoop writes the frames of a chunk until none is queued.
func (o *Chunk) writeLoop() {
	for more := true; more; more = o.continueWriting() {
		select {
		case <-o.direct.flush:
		case <-o.w.evictions:
		case <-time.After(MaxBatchDelay):
		case <-o.w.closing:
		}
		o.w.inFlight <- struct{}{}
		frames, gone := o.takeQueued()
		if !gone && o.w.failure.Err() == nil {
			o.writeQueued(frames)
		}
		<-o.w.inFlight
		o.w.releaseFrames(len(frames))
	}
}

// writeQueued writes frames and releases their bytes.
func (o *Chunk) writeQueued(frames []queuedFrame) {
	end := o.w.Calls.Begin()
	err := o.writeDirect(frames)
	end()
	if err != nil {
		o.w.failure.Fail("write chunk", err)
		return
	}
	for _, f := range frames {
		f.release()
	}
}

// takeQueued returns the queued frames, and whether the chunk was released.
func (o *Chunk) takeQueued() (frames []queuedFrame, gone bool) {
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
func (o *Chunk) continueWriting() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.direct.frames) > 0 {
		return true
	}
	o.direct.writing = false
	if o.gone {
		o.w.space.Release(o.Extent)
	}
	return false
}

// writeDirect writes the whole blocks of the next frames. It fills the last block of the chunk with zeros.
func (o *Chunk) writeDirect(frames []queuedFrame) error {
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
	if err := o.seg.WriteDirect(bufs, o.Extent.Off+d.written); err != nil {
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
