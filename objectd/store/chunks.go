package store

import (
	"slices"
	"sync"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/space"
	"catena/objectd/store/internal/wal"
)

// openChunk is a reserved chunk that is not sealed yet.
type openChunk struct {
	mu     sync.Mutex
	header data.Header
	seg    *segment.File
	extent space.Extent
	// accepted is the number of bytes that WriteFrame has taken. sums holds the checksums of the
	// complete blocks, cur the running checksum of the next one.
	accepted uint32
	// writtenBack is the number of bytes whose write-back has started.
	writtenBack uint32
	sums        data.Sums
	cur         uint32
	// sealing is set when the seal is queued. From then on the chunk can be neither written
	// nor released. gone is set when it is released.
	sealing, gone bool
	// replaces is the reason for quarantining the sealed chunk that this one replaces, or
	// empty.
	replaces string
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
func (o *openChunk) writeBack() {
	if n := o.accepted - o.writtenBack; n >= writeBackSize && o.accepted < o.header.Size {
		o.seg.WriteBack(o.extent.Off+int64(o.writtenBack), int64(n))
		o.writtenBack = o.accepted
	}
}

func (o *openChunk) abandon(sp *space.Space) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.gone && !o.sealing {
		o.gone = true
		if o.direct == nil || !o.direct.writing {
			sp.Release(o.extent)
		} else {
			o.direct.requestFlush() // its writer releases the extent
		}
	}
}

// add updates the checksums with the next bytes.
func (o *openChunk) add(b []byte) {
	for len(b) > 0 {
		n := min(sumBlock-int(o.accepted%sumBlock), len(b))
		o.cur = format.Sum(o.cur, b[:n])
		o.accepted += uint32(n)
		b = b[n:]
		if o.accepted%sumBlock == 0 || o.accepted == o.header.Size {
			o.sums = append(o.sums, o.cur)
			o.cur = 0
		}
	}
}

// Reserve reserves contiguous space for a chunk of a data replica. It returns ErrFull if there
// is no space for creates, and ErrInvalid if the id is in use. The id of a damaged chunk may be
// reserved: Seal then replaces the damaged chunk.
func (s *Store) Reserve(k Key, h data.Header) error {
	r, err := s.replica("reserve", k, chain.KindData)
	if err != nil {
		return err
	}
	bad := func(kind Kind, why string) error {
		return &Error{Kind: kind, Op: "reserve", Key: k, Chunk: h.ID, Detail: why}
	}
	if h.Size == 0 || h.Size > chain.MaxChunk || format.Align(int64(h.Size)) > s.cfg.SegmentSize-segment.HeaderBytes {
		return bad(ErrInvalid, "chunk is empty or too large")
	}
	c, err := s.chunkAt(chunkRowKey(k, h.ID))
	if err != nil {
		return s.readError("reserve", k, err)
	}
	why, damaged := s.damaged.get(k, h.ID)
	if c != nil && !damaged {
		return bad(ErrInvalid, "chunk exists")
	}
	if s.FreeNow() <= 0 {
		return bad(ErrFull, "")
	}
	oc, err := s.allocate(h)
	if err != nil {
		return s.ioError("reserve", err)
	}
	if c != nil {
		oc.replaces = replacedReason + why
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	// A chunk stays open until its row exists. So one that was sealed since the first look is found now.
	again, err := s.chunkAt(chunkRowKey(k, h.ID))
	if err != nil || r.open[h.ID] != nil || r.cloning[h.ID] || r.dropped || again != nil && (c == nil || again.extent != c.extent) {
		s.space.Release(oc.extent)
		return bad(ErrInvalid, "chunk is already open, or was just sealed")
	}
	r.open[h.ID] = oc
	return nil
}

// allocate returns an open chunk with space in a segment.
func (s *Store) allocate(h data.Header) (oc *openChunk, err error) {
	oc = &openChunk{header: h}
	if s.useDirect(h.Size) {
		oc.direct = newDirectChunk()
	}
	oc.seg, oc.extent, err = s.space.Reserve(h.Size, oc.direct != nil)
	return oc, err
}

// replacedReason begins the reason for quarantining a damaged chunk.
const replacedReason = "damaged, and replaced by a good copy: "

func (r *replica) openChunk(id chain.ChunkID) *openChunk {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.open[id]
}

// WriteFrame writes the next bytes of a reserved chunk. offset must be the end of the previous
// frame. After the last frame, WriteFrame returns the chunk's checksums.
//
// The write may end after WriteFrame has returned. The caller must not modify bytes until the store calls release, or Seal has
// succeeded. release must not block. If the chunk fails, the store might not call it. If the write fails, so does Seal. WriteFrame
// blocks while too many frames wait for the disk.
func (s *Store) WriteFrame(k Key, id chain.ChunkID, offset uint32, bytes []byte, release func()) (data.Sums, error) {
	r, err := s.replica("write frame", k, chain.KindData)
	if err != nil {
		return nil, err
	}
	oc := r.openChunk(id)
	if oc == nil {
		return nil, &Error{Kind: ErrGone, Op: "write frame", Key: k, Chunk: id}
	}
	write := s.writeBuffered
	if oc.direct != nil {
		write = s.queueDirect
	}
	if err := write(k, oc, offset, bytes, release); err != nil {
		return nil, err
	}
	s.metrics.chunkBytes.Add(float64(len(bytes)))
	return oc.finalSums(), nil
}

// checkFrame returns an error unless a frame of n bytes at offset is the next one. The caller holds mu.
func (o *openChunk) checkFrame(k Key, offset uint32, n int) error {
	switch {
	case o.gone:
		return &Error{Kind: ErrGone, Op: "write frame", Key: k, Chunk: o.header.ID}
	case o.sealing || offset != o.accepted || n == 0 || uint64(n) > uint64(o.header.Size-o.accepted):
		return &Error{Kind: ErrInvalid, Op: "write frame", Key: k, Chunk: o.header.ID, Detail: "frame is empty, out of order or too long"}
	}
	return nil
}

// finalSums returns the checksums of a complete chunk, and nil for others.
func (o *openChunk) finalSums() data.Sums {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.accepted < o.header.Size {
		return nil
	}
	return slices.Clone(o.sums)
}

// writeBuffered writes a frame to the page cache.
func (s *Store) writeBuffered(k Key, oc *openChunk, offset uint32, bytes []byte, release func()) error {
	oc.mu.Lock()
	defer oc.mu.Unlock()
	if err := oc.checkFrame(k, offset, len(bytes)); err != nil {
		return err
	}
	if _, err := oc.seg.WriteAt(bytes, oc.extent.Off+int64(offset)); err != nil {
		return s.failure.Fail("write chunk", err)
	}
	oc.add(bytes)
	release()
	oc.writeBack()
	return nil
}

// Seal makes a completely written chunk durable. It calls done as Append does. The chunk can
// then be read and listed.
func (s *Store) Seal(k Key, h data.Header, sums data.Sums, done func(error)) {
	s.seal(k, h, sums, false, done)
}

// SealCold is like Seal, for a chunk that is usually read from another replica. Its content
// leaves the page cache, so that the cache has room for content that is read here. Chunks that were
// written directly are in the cache of no replica.
func (s *Store) SealCold(k Key, h data.Header, sums data.Sums, done func(error)) {
	s.seal(k, h, sums, true, done)
}

func (s *Store) seal(k Key, h data.Header, sums data.Sums, cold bool, done func(error)) {
	recs, chunk, err := s.sealRecord(k, h, sums)
	if chunk != nil {
		chunk.Cold = cold
	}
	s.put(wal.Item{Done: done, Err: err, Bulk: true, Chunk: chunk}, recs)
}

func (s *Store) sealRecord(k Key, h data.Header, sums data.Sums) ([]Record, *wal.Chunk, error) {
	r, err := s.replica("seal", k, chain.KindData)
	if err != nil {
		return nil, nil, err
	}
	oc := r.openChunk(h.ID)
	if oc == nil {
		return nil, nil, &Error{Kind: ErrGone, Op: "seal", Key: k, Chunk: h.ID}
	}
	oc.mu.Lock()
	defer oc.mu.Unlock()
	if oc.gone {
		return nil, nil, &Error{Kind: ErrGone, Op: "seal", Key: k, Chunk: h.ID}
	}
	if oc.sealing || oc.accepted != oc.header.Size || h != oc.header || !slices.Equal(sums, oc.sums) {
		return nil, nil, &Error{Kind: ErrInvalid, Op: "seal", Key: k, Chunk: h.ID, Detail: "chunk is incomplete or does not match its header and checksums"}
	}
	oc.sealing = true
	c := &chunkRecord{chunk: &sealedChunk{header: h, extent: oc.extent, sums: slices.Clone(oc.sums)}}
	rec := Record{key: k, rep: r, content: c}
	if oc.replaces != "" {
		c.replaced, rec.finalize = s.newQuarantine(oc.replaces), s.fillQuarantine
	}
	content := &wal.Chunk{Segment: oc.seg, Off: oc.extent.Off, N: format.Align(int64(h.Size))}
	if oc.direct != nil {
		content.Written = oc.direct.done
	}
	return []Record{rec}, content, nil
}

// Release frees the space of an open chunk. Unknown ids are ignored.
func (s *Store) Release(k Key, id chain.ChunkID) {
	r, err := s.replica("release", k, chain.KindData)
	if err != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	oc := r.open[id]
	if oc == nil {
		return
	}
	oc.abandon(s.space)
	if oc.gone {
		delete(r.open, id)
	}
}

// Clone creates a sealed chunk that shares h.Size bytes of an existing one, starting at offset. It
// replaces a damaged chunk with the same id, unless that shares these bytes too. If Clone returns an
// error, it does not call done. The error is ErrGone if the old chunk does not exist or its removal is
// queued. Otherwise Clone calls done as Append does.
func (s *Store) Clone(k Key, h data.Header, old chain.ChunkID, offset uint32, done func(error)) error {
	r, err := s.replica("clone", k, chain.KindData)
	if err != nil {
		return err
	}
	// Hold the replica's lock, so that the clone precedes any later removal of the old
	// chunk in the log.
	r.mu.Lock()
	defer r.mu.Unlock()
	bad := func(kind Kind, id chain.ChunkID, why string) error {
		return &Error{Kind: kind, Op: "clone", Key: k, Chunk: id, Detail: why}
	}
	if r.removing[old] > 0 {
		return bad(ErrGone, old, "")
	}
	c, err := s.chunkAt(chunkRowKey(k, old))
	if err != nil {
		return s.readError("clone", k, err)
	}
	if c == nil {
		return bad(ErrGone, old, "")
	}
	if h.Size == 0 || uint64(offset)+uint64(h.Size) > uint64(c.header.Size) || h.ID == old || r.open[h.ID] != nil || r.cloning[h.ID] {
		return bad(ErrInvalid, h.ID, "range is outside the old chunk, or the id is in use")
	}
	n, err := s.chunkAt(chunkRowKey(k, h.ID))
	if err != nil {
		return s.readError("clone", k, err)
	}
	why, replace := s.damaged.get(k, h.ID)
	if n != nil && (!replace || n.extent == c.extent) {
		return bad(ErrInvalid, h.ID, "chunk exists")
	}
	content := &chunkRecord{chunk: &sealedChunk{header: h, extent: c.extent, sums: c.sums, offset: c.offset + offset, clone: true}}
	content.damaged, _ = s.damaged.get(k, old)
	rec := Record{key: k, rep: r, content: content}
	if n != nil {
		content.replaced, rec.finalize = s.newQuarantine(replacedReason+why), s.fillQuarantine
	}
	s.space.Ref(c.extent)
	r.cloning[h.ID] = true
	s.put(wal.Item{Done: done, Bulk: true}, []Record{rec})
	return nil
}
