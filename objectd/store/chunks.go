package store

import (
	"errors"
	"io"
	"log/slog"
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
	// written is the number of bytes written so far. sums holds the checksums of the
	// complete blocks, cur the running checksum of the next one.
	written uint32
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
}

// writeBackSize is the number of bytes of an open chunk that are written to the page cache before
// their write-back starts. Otherwise the disk would be idle until the first chunks of many uploads are
// sealed, and then all seals would wait for seconds. Short chunks gain nothing, because their seal
// follows immediately.
const writeBackSize = 2 << 20

// writeBack starts to write the new bytes to the disk if there are many. The rest of a complete chunk
// is left to the sync of its seal.
func (o *openChunk) writeBack() {
	if n := o.written - o.writtenBack; n >= writeBackSize && o.written < o.header.Size {
		o.seg.WriteBack(o.extent.Off+int64(o.writtenBack), int64(n))
		o.writtenBack = o.written
	}
}

func (o *openChunk) abandon(sp *space.Space) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.gone && !o.sealing {
		o.gone = true
		sp.Release(o.extent)
	}
}

// add updates the checksums with the next bytes.
func (o *openChunk) add(b []byte) {
	for len(b) > 0 {
		n := min(sumBlock-int(o.written%sumBlock), len(b))
		o.cur = format.Sum(o.cur, b[:n])
		o.written += uint32(n)
		b = b[n:]
		if o.written%sumBlock == 0 || o.written == o.header.Size {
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
	g, ext, err := s.space.Reserve(h.Size)
	if err != nil {
		return s.ioError("reserve", err)
	}
	oc := &openChunk{header: h, seg: g, extent: ext}
	if c != nil {
		oc.replaces = replacedReason + why
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	// A chunk stays open until its row exists. So one that was sealed since the first look is found now.
	again, err := s.chunkAt(chunkRowKey(k, h.ID))
	if err != nil || r.open[h.ID] != nil || r.cloning[h.ID] || r.dropped || again != nil && (c == nil || again.extent != c.extent) {
		s.space.Release(ext)
		return bad(ErrInvalid, "chunk is already open, or was just sealed")
	}
	r.open[h.ID] = oc
	return nil
}

// replacedReason begins the reason for quarantining a damaged chunk.
const replacedReason = "damaged, and replaced by a good copy: "

func (r *replica) openChunk(id chain.ChunkID) *openChunk {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.open[id]
}

// WriteFrame writes the next bytes of a reserved chunk. offset must be the end of the previous
// frame. After the last frame, WriteFrame returns the chunk's checksums. It does not retain
// bytes.
func (s *Store) WriteFrame(k Key, id chain.ChunkID, offset uint32, bytes []byte) (data.Sums, error) {
	r, err := s.replica("write frame", k, chain.KindData)
	if err != nil {
		return nil, err
	}
	oc := r.openChunk(id)
	if oc == nil {
		return nil, &Error{Kind: ErrGone, Op: "write frame", Key: k, Chunk: id}
	}
	oc.mu.Lock()
	defer oc.mu.Unlock()
	switch {
	case oc.gone:
		return nil, &Error{Kind: ErrGone, Op: "write frame", Key: k, Chunk: id}
	case oc.sealing || offset != oc.written || uint64(len(bytes)) > uint64(oc.header.Size-oc.written):
		return nil, &Error{Kind: ErrInvalid, Op: "write frame", Key: k, Chunk: id, Detail: "frame is out of order or too long"}
	}
	if _, err := oc.seg.WriteAt(bytes, oc.extent.Off+int64(offset)); err != nil {
		return nil, s.failure.Fail("write chunk", err)
	}
	oc.add(bytes)
	oc.writeBack()
	s.metrics.chunkBytes.Add(float64(len(bytes)))
	if oc.written == oc.header.Size {
		return slices.Clone(oc.sums), nil
	}
	return nil, nil
}

// Seal makes a completely written chunk durable. It calls done as Append does. The chunk can
// then be read and listed.
func (s *Store) Seal(k Key, h data.Header, sums data.Sums, done func(error)) {
	s.seal(k, h, sums, false, done)
}

// SealCold is like Seal, for a chunk that is usually read from another replica. Its content
// leaves the page cache, so that the cache has room for content that is read here.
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
	if oc.sealing || oc.written != oc.header.Size || h != oc.header || !slices.Equal(sums, oc.sums) {
		return nil, nil, &Error{Kind: ErrInvalid, Op: "seal", Key: k, Chunk: h.ID, Detail: "chunk is incomplete or does not match its header and checksums"}
	}
	oc.sealing = true
	c := &chunkRecord{chunk: &sealedChunk{header: h, extent: oc.extent, sums: slices.Clone(oc.sums)}}
	rec := Record{key: k, rep: r, content: c}
	if oc.replaces != "" {
		c.replaced, rec.finalize = s.newQuarantine(oc.replaces), s.fillQuarantine
	}
	return []Record{rec}, &wal.Chunk{Segment: oc.seg, Off: oc.extent.Off, N: format.Align(int64(h.Size))}, nil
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

// List returns up to max sealed chunks of a data replica whose ids follow after, in order.
// more reports whether there are others. The checksums of a chunk are missing if List had to
// compute them and could not read the content, which can happen for clones.
func (s *Store) List(k Key, after chain.ChunkID, max int) (chunks []data.Chunk, more bool, err error) {
	if _, err := s.replica("list", k, chain.KindData); err != nil {
		return nil, false, err
	}
	defer s.pins.unpin(s.pins.pin())
	var recs []*sealedChunk
	err = s.eachChunk(k, after, func(_, v []byte) (bool, error) {
		c, _, _, err := parseChunkRow(v)
		if err != nil {
			return false, err
		}
		if c.header.ID == after {
			return true, nil
		}
		if len(recs) == max {
			more = true
			return false, nil
		}
		recs = append(recs, c)
		return true, nil
	})
	if err != nil {
		return nil, false, s.readError("list", k, err)
	}
	for _, c := range recs {
		sums, err := s.ownSums(k, c)
		if err != nil && !errors.Is(err, ErrDamaged) {
			return nil, false, err
		}
		chunks = append(chunks, s.describe(c, sums))
	}
	return chunks, more, nil
}

// Chunk returns a description of a sealed chunk.
func (s *Store) Chunk(k Key, id chain.ChunkID) (ChunkInfo, error) {
	defer s.pins.unpin(s.pins.pin())
	c, err := s.sealedChunk("chunk", k, id)
	if err != nil {
		return ChunkInfo{}, err
	}
	sums, err := s.ownSums(k, c)
	return ChunkInfo{Chunk: s.describe(c, sums), Clone: c.clone}, err
}

// describe returns a chunk as the protocol lists it. It names only content that several chunks share,
// because joiners remember what is named.
func (s *Store) describe(c *sealedChunk, sums data.Sums) data.Chunk {
	out := data.Chunk{Header: c.header, Sums: sums}
	if s.space.Refs(c.extent) > 1 {
		out.Content, out.Offset = data.ContentID{Extent: [3]uint64{uint64(c.extent.Slot), c.extent.Inc, uint64(c.extent.Off)}}, c.offset
	}
	return out
}

func (s *Store) sealedChunk(op string, k Key, id chain.ChunkID) (*sealedChunk, error) {
	if _, err := s.replica(op, k, chain.KindData); err != nil {
		return nil, err
	}
	c, err := s.chunkAt(chunkRowKey(k, id))
	if err != nil {
		return nil, s.readError(op, k, err)
	}
	if c == nil {
		return nil, &Error{Kind: ErrGone, Op: op, Key: k, Chunk: id}
	}
	return c, nil
}

// ReadChunk reads len(p) bytes of a sealed chunk at off. It reads and verifies whole blocks of
// 64 KiB, so aligned reads are more efficient. It returns ErrGone, ErrDamaged, or ErrInvalid if
// the range is outside the chunk. After an error, p may have been changed.
func (s *Store) ReadChunk(k Key, id chain.ChunkID, p []byte, off uint32) error {
	defer s.pins.unpin(s.pins.pin())
	c, err := s.sealedChunk("read chunk", k, id)
	if err != nil {
		return err
	}
	if uint64(off)+uint64(len(p)) > uint64(c.header.Size) {
		return &Error{Kind: ErrInvalid, Op: "read chunk", Key: k, Chunk: id, Detail: "range is outside the chunk"}
	}
	err = s.readChunk(k, c, p, off)
	if errors.Is(err, ErrDamaged) && s.isReplaced(k, c) {
		return s.ReadChunk(k, id, p, off)
	}
	return err
}

// isReplaced reports whether a chunk was removed or repaired since its row was read. A slow disk may
// return an error long after that.
func (s *Store) isReplaced(k Key, c *sealedChunk) bool {
	now, err := s.chunkAt(chunkRowKey(k, c.header.ID))
	return err == nil && (now == nil || now.extent != c.extent)
}

// HasChunk reports whether a replica has a sealed chunk. It reads none of its content.
func (s *Store) HasChunk(k Key, id chain.ChunkID) (bool, error) {
	_, err := s.sealedChunk("has chunk", k, id)
	if errors.Is(err, ErrGone) {
		return false, nil
	}
	return err == nil, err
}

// FindChunk returns a chunk of any replica of a chain on this store, or an intact copy in quarantine.
func (s *Store) FindChunk(on chain.ChainID, id chain.ChunkID) (data.Chunk, bool) {
	for _, r := range s.replicaList() {
		if r.key.Chain == on && r.kind == chain.KindData {
			if info, err := s.Chunk(r.key, id); err == nil {
				return info.Chunk, true
			}
		}
	}
	c, _, ok := s.findQuarantined(on, id)
	return c, ok
}

// ReadCopy is like ReadChunk, for any intact copy on this store, in a replica of its chain or in
// quarantine. A copy has the same header, and the same checksums if they are known. ReadCopy returns
// ErrGone if there is none.
func (s *Store) ReadCopy(on chain.ChainID, c data.Chunk, p []byte, off uint32) error {
	for _, r := range s.replicaList() {
		if r.key.Chain != on || r.kind != chain.KindData {
			continue
		}
		if _, damaged := s.damaged.get(r.key, c.Header.ID); damaged && len(p) > sumBlock {
			continue // it may be damaged in this range; the caller then tries single blocks
		}
		info, err := s.Chunk(r.key, c.Header.ID)
		if err != nil || !isCopyOf(info.Chunk, c) {
			continue
		}
		if s.ReadChunk(r.key, c.Header.ID, p, off) == nil {
			return nil
		}
	}
	if q, b, ok := s.findQuarantined(on, c.Header.ID); ok && isCopyOf(q, c) && int(off)+len(p) <= len(b) {
		copy(p, b[off:])
		return nil
	}
	return &Error{Kind: ErrGone, Op: "read copy", Chunk: c.Header.ID}
}

// isCopyOf reports whether found has the header of want, and its checksums if they are known.
func isCopyOf(found, want data.Chunk) bool {
	return found.Header == want.Header && (len(want.Sums) == 0 || slices.Equal(found.Sums, want.Sums))
}

// readChunk reads and verifies the blocks that contain a range, and copies the range to p. It reads
// whole blocks directly into p.
func (s *Store) readChunk(k Key, c *sealedChunk, p []byte, off uint32) error {
	if len(p) == 0 {
		return nil
	}
	begin, end := c.offset+off, c.offset+off+uint32(len(p))
	from, to := begin/sumBlock*sumBlock, min((end+sumBlock-1)/sumBlock*sumBlock, c.extent.N)
	if from == begin && to == end {
		return s.readBlocks(k, c, p, from)
	}
	b := make([]byte, to-from)
	if err := s.readBlocks(k, c, b, from); err != nil {
		return err
	}
	copy(p, b[begin-from:])
	return nil
}

// readBlocks reads and verifies the blocks of an extent that begin at from.
func (s *Store) readBlocks(k Key, c *sealedChunk, b []byte, from uint32) error {
	damaged := func(why string, err error) error {
		if failed := s.Failed(); failed != nil {
			return failed // the data itself may be intact
		}
		err = &Error{Kind: ErrDamaged, Op: "read chunk", Key: k, Chunk: c.header.ID, Detail: segment.Name(c.extent.Slot) + ": " + why, Err: err}
		if !s.damaged.note(k, c.header.ID, why) {
			s.countDamagedChunk(k, c.header.ID)
			s.cfg.Logger.Error("chunk damaged", slog.String("object", c.header.Key),
				slog.String("bucket_id", c.header.Bucket.String()), slog.Any("err", err))
		}
		if s.isReplaced(k, c) {
			s.damaged.forget(k, c.header.ID)
		}
		return err
	}
	g := s.segs.Get(c.extent.Slot, c.extent.Inc)
	if g == nil {
		return damaged("segment is missing", nil)
	}
	if _, err := g.ReadAt(b, c.extent.Off+int64(from)); err != nil && err != io.EOF {
		return damaged("read failed", err)
	}
	if c.badBlock(b, from) >= 0 {
		return damaged("bad checksum", nil)
	}
	return nil
}
