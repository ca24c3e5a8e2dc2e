package openchunk

import (
	"slices"
	"sync"

	"catena/chain/data"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/space"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/store/internal/wal"
)

// Chunk is a reserved chunk that is not sealed yet.
type Chunk struct {
	Extent space.Extent
	// Replaces is the reason for quarantining the sealed chunk that this one replaces, or
	// empty.
	Replaces string

	w      *Writer
	key    storeerr.Key
	mu     sync.Mutex
	header data.Header
	seg    *segment.File
	// accepted is the number of bytes that Write has taken. sums holds the checksums of the
	// complete blocks, cur the running checksum of the next one.
	accepted uint32
	// writtenBack is the number of bytes whose write-back has started.
	writtenBack uint32
	sums        data.Sums
	cur         uint32
	// sealing is set when the seal is queued. From then on the chunk can be neither written
	// nor released. gone is set when it is released.
	sealing, gone bool
	// direct is nil if the chunk is written through the page cache.
	direct *directChunk
}

// writeBackSize is the number of bytes of an open chunk that are written to the page cache before
// their write-back starts. Otherwise the disk would be idle until the first chunks of many uploads are
// sealed, and then all seals would wait for seconds. Short chunks gain nothing, because their seal
// follows immediately.
const writeBackSize = 2 << 20

// writeBack starts to write the new bytes to the disk if there are many. The rest of a complete chunk
// is left to the sync of its seal.
func (o *Chunk) writeBack() {
	if n := o.accepted - o.writtenBack; n >= writeBackSize && o.accepted < o.header.Size {
		o.seg.WriteBack(o.Extent.Off+int64(o.writtenBack), int64(n))
		o.writtenBack = o.accepted
	}
}

// Header returns the header of the chunk, which never changes.
func (o *Chunk) Header() data.Header { return o.header }

// Abandon releases the chunk unless its seal is queued, and reports whether it is released.
func (o *Chunk) Abandon() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.gone && !o.sealing {
		o.gone = true
		if o.direct == nil || !o.direct.writing {
			o.w.space.Release(o.Extent)
		} else {
			o.direct.requestFlush() // its writer releases the extent
		}
	}
	return o.gone
}

// add updates the checksums with the next bytes.
func (o *Chunk) add(b []byte) {
	for len(b) > 0 {
		n := min(format.SumBlock-int(o.accepted%format.SumBlock), len(b))
		o.cur = format.Sum(o.cur, b[:n])
		o.accepted += uint32(n)
		b = b[n:]
		if o.accepted%format.SumBlock == 0 || o.accepted == o.header.Size {
			o.sums = append(o.sums, o.cur)
			o.cur = 0
		}
	}
}

// Reserve returns an open chunk with space in a segment. If isDirect is set, its writes bypass the page cache.
func (w *Writer) Reserve(k storeerr.Key, h data.Header, isDirect bool) (o *Chunk, err error) {
	o = &Chunk{w: w, key: k, header: h}
	if isDirect {
		o.direct = &directChunk{flush: make(chan struct{}, 1), done: make(chan struct{})}
	}
	o.seg, o.Extent, err = w.space.Reserve(h.Size, isDirect)
	return o, err
}

// Write writes the next frame, as store.Store.WriteFrame describes.
func (o *Chunk) Write(offset uint32, bytes []byte, release func()) (data.Sums, error) {
	if o.direct != nil {
		if err := o.w.acquireFrame(); err != nil {
			return nil, err
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if err := o.checkFrame(offset, len(bytes)); err != nil {
		if o.direct != nil {
			o.w.releaseFrames(1)
		}
		return nil, err
	}
	if o.direct != nil {
		o.queueDirect(bytes, release)
	} else if err := o.writeBuffered(bytes, release); err != nil {
		return nil, err
	}
	if o.accepted < o.header.Size {
		return nil, nil
	}
	return slices.Clone(o.sums), nil
}

// writeBuffered writes a frame to the page cache. The caller holds mu.
func (o *Chunk) writeBuffered(bytes []byte, release func()) error {
	if _, err := o.seg.WriteAt(bytes, o.Extent.Off+int64(o.accepted)); err != nil {
		return o.w.failure.Fail("write chunk", err)
	}
	o.add(bytes)
	release()
	o.writeBack()
	return nil
}

// checkFrame returns an error unless a frame of n bytes at offset is the next one. The caller holds mu.
func (o *Chunk) checkFrame(offset uint32, n int) error {
	switch {
	case o.gone:
		return &storeerr.Error{Kind: storeerr.Gone, Op: "write frame", Key: o.key, Chunk: o.header.ID}
	case o.sealing || offset != o.accepted || n == 0 || uint64(n) > uint64(o.header.Size-o.accepted):
		return &storeerr.Error{Kind: storeerr.Invalid, Op: "write frame", Key: o.key, Chunk: o.header.ID, Detail: "frame is empty, out of order or too long"}
	}
	return nil
}

// Seal ends the writes of a complete chunk. It returns the content that the log must sync before the record of the seal.
func (o *Chunk) Seal(h data.Header, sums data.Sums) (*wal.Chunk, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.gone {
		return nil, &storeerr.Error{Kind: storeerr.Gone, Op: "seal", Key: o.key, Chunk: h.ID}
	}
	if o.sealing || o.accepted != o.header.Size || h != o.header || !slices.Equal(sums, o.sums) {
		return nil, &storeerr.Error{Kind: storeerr.Invalid, Op: "seal", Key: o.key, Chunk: h.ID, Detail: "chunk is incomplete or does not match its header and checksums"}
	}
	o.sealing = true
	content := &wal.Chunk{Segment: o.seg, Off: o.Extent.Off, N: format.Align(int64(h.Size))}
	if o.direct != nil {
		content.Written = o.direct.done
	}
	return content, nil
}
