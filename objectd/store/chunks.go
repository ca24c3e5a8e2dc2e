package store

import (
	"slices"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/store/internal/counts"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/openchunk"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/wal"
)

const (
	// minFreeSegments is the free space that direct writes need. They use a separate segment, which a nearly full disk
	// cannot spare.
	minFreeSegments = 8
	// MaxDirectWrites is the number of concurrent direct writes of a store. Each needs a file descriptor.
	MaxDirectWrites = openchunk.MaxDirectWrites
)

// allowsDirect reports whether to write a chunk of this size directly.
func (d *diskSpace) allowsDirect(size uint32) bool {
	return size >= d.cfg.minDirect && d.cached() >= minFreeSegments*d.cfg.SegmentSize
}

// Reserve reserves contiguous space for a chunk of a data replica. It returns ErrFull if there
// is no space for creates, and ErrInvalid if the id is in use. The id of a damaged chunk may be
// reserved: Seal then replaces the damaged chunk.
func (s *Store) Reserve(k Key, h data.Header) error {
	r, err := s.replicas.find("reserve", k, chain.KindData)
	if err != nil {
		return err
	}
	bad := func(kind Kind, why string) error {
		return &Error{Kind: kind, Op: "reserve", Key: k, Chunk: h.ID, Detail: why}
	}
	if h.Size == 0 || h.Size > chain.MaxChunk || format.Align(int64(h.Size)) > s.cfg.SegmentSize-segment.HeaderBytes {
		return bad(ErrInvalid, "chunk is empty or too large")
	}
	c, err := s.rows.unlikelyChunkAt(chunkRowKey(k, h.ID))
	if err != nil {
		return s.status.readError("reserve", k, err)
	}
	why, damaged := s.damage.Chunks.Get(k, h.ID)
	if c != nil && !damaged {
		return bad(ErrInvalid, "chunk exists")
	}
	if s.FreeNow() <= 0 {
		return bad(ErrFull, "")
	}
	oc, err := s.chunks.Reserve(k, h, s.free.allowsDirect(h.Size))
	if err != nil {
		return s.status.ioError("reserve", err)
	}
	if c != nil {
		oc.Replaces = replacedReason + why
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	// A chunk stays open until its row exists. So one that was sealed since the first look is found now.
	again, err := s.rows.unlikelyChunkAt(chunkRowKey(k, h.ID))
	if err != nil || r.open[h.ID] != nil || r.cloning[h.ID] || r.dropped || again != nil && (c == nil || again.extent != c.extent) {
		oc.Abandon()
		return bad(ErrInvalid, "chunk is already open, or was just sealed")
	}
	r.open[h.ID] = oc
	return nil
}

// replacedReason begins the reason for quarantining a damaged chunk.
const replacedReason = "damaged, and replaced by a good copy: "

// OpenChunks returns the headers of a data replica's reserved chunks. A chunk stays open until List returns it.
func (s *Store) OpenChunks(k Key) (headers []data.Header) {
	r := s.replicas.get(k)
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, oc := range r.open {
		headers = append(headers, oc.Header())
	}
	return headers
}

// WriteFrame writes the next bytes of a reserved chunk. offset must be the end of the previous
// frame. After the last frame, WriteFrame returns the chunk's checksums.
//
// The write may end after WriteFrame has returned. The caller must not modify bytes until the store calls release, or Seal has
// succeeded. release must not block. If the chunk fails, the store might not call it. If the write fails, so does Seal. WriteFrame
// blocks while too many frames wait for the disk.
func (s *Store) WriteFrame(k Key, id chain.ChunkID, offset uint32, bytes []byte, release func()) (data.Sums, error) {
	_, oc, err := s.replicas.openChunk("write frame", k, id)
	if err != nil {
		return nil, err
	}
	sums, err := oc.Write(offset, bytes, release)
	if err == nil {
		s.metrics.chunkBytes.Add(float64(len(bytes)))
	}
	return sums, err
}

// Seal makes a completely written chunk durable. It calls done as Append does. The chunk can
// then be read and listed.
func (s *Store) Seal(k Key, h data.Header, sums data.Sums, done func(error)) {
	s.seal(k, h, sums, wal.Chunk{}, done)
}

// SealCold is like Seal, for a chunk that is usually read from another replica. Its content
// leaves the page cache, so that the cache has room for content that is read here. Chunks that were
// written directly are in the cache of no replica.
func (s *Store) SealCold(k Key, h data.Header, sums data.Sums, done func(error)) {
	s.seal(k, h, sums, wal.Chunk{Cold: true}, done)
}

// SealCopy is like SealCold, for a chunk that no client waits for. A hard disk lets it wait for others, to share their sync.
func (s *Store) SealCopy(k Key, h data.Header, sums data.Sums, done func(error)) {
	s.seal(k, h, sums, wal.Chunk{Cold: true, IsCopy: true}, done)
}

func (s *Store) seal(k Key, h data.Header, sums data.Sums, flags wal.Chunk, done func(error)) {
	recs, chunk, err := s.sealRecord(k, h, sums)
	if chunk != nil {
		chunk.Cold, chunk.IsCopy = flags.Cold, flags.IsCopy
	}
	s.appender.put(wal.Item{Done: done, Err: err, Bulk: true, Chunk: chunk}, recs)
}

func (s *Store) sealRecord(k Key, h data.Header, sums data.Sums) ([]Record, *wal.Chunk, error) {
	r, oc, err := s.replicas.openChunk("seal", k, h.ID)
	if err != nil {
		return nil, nil, err
	}
	content, err := oc.Seal(h, sums)
	if err != nil {
		return nil, nil, err
	}
	c := &chunkRecord{chunk: &sealedChunk{header: h, extent: oc.Extent, sums: slices.Clone(sums)}}
	rec := Record{key: k, rep: r, content: c}
	if oc.Replaces != "" {
		c.replaced, rec.finalize = s.quarantine.newCopy(oc.Replaces), s.quarantine.fill
	}
	return []Record{rec}, content, nil
}

// Release frees the space of an open chunk. Unknown ids are ignored.
func (s *Store) Release(k Key, id chain.ChunkID) {
	r, err := s.replicas.find("release", k, chain.KindData)
	if err != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if oc := r.open[id]; oc != nil && oc.Abandon() {
		delete(r.open, id)
	}
}

// Clone creates a sealed chunk that shares h.Size bytes of an existing one, starting at offset. It
// replaces a damaged chunk with the same id, unless that shares these bytes too. If Clone returns an
// error, it does not call done. The error is ErrGone if the old chunk does not exist or its removal is
// queued. Otherwise Clone calls done as Append does.
func (s *Store) Clone(k Key, h data.Header, old chain.ChunkID, offset uint32, done func(error)) error {
	r, err := s.replicas.find("clone", k, chain.KindData)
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
	c, err := s.rows.chunkAt(chunkRowKey(k, old))
	if err != nil {
		return s.status.readError("clone", k, err)
	}
	if c == nil {
		return bad(ErrGone, old, "")
	}
	if h.Size == 0 || uint64(offset)+uint64(h.Size) > uint64(c.header.Size) || h.ID == old || r.open[h.ID] != nil || r.cloning[h.ID] {
		return bad(ErrInvalid, h.ID, "range is outside the old chunk, or the id is in use")
	}
	n, err := s.rows.unlikelyChunkAt(chunkRowKey(k, h.ID))
	if err != nil {
		return s.status.readError("clone", k, err)
	}
	why, replace := s.damage.Chunks.Get(k, h.ID)
	if n != nil && (!replace || n.extent == c.extent) {
		return bad(ErrInvalid, h.ID, "chunk exists")
	}
	content := &chunkRecord{chunk: &sealedChunk{header: h, extent: c.extent, sums: c.sums, offset: c.offset + offset, clone: true}}
	content.damaged, _ = s.damage.Chunks.Get(k, old)
	rec := Record{key: k, rep: r, content: content}
	if n != nil {
		content.replaced, rec.finalize = s.quarantine.newCopy(replacedReason+why), s.quarantine.fill
	}
	s.space.Ref(c.extent)
	r.cloning[h.ID] = true
	s.appender.put(wal.Item{Done: done, Bulk: true}, []Record{rec})
	return nil
}

// PrepareRemoval reads the rows that the removal of some chunks will change. Otherwise all writes of the store would wait
// while the log seeks for each of them.
func (s *Store) PrepareRemoval(k Key, ids []chain.ChunkID) {
	for _, id := range ids {
		if s.status.usable() != nil {
			return
		}
		if c, _ := s.rows.chunkAt(chunkRowKey(k, id)); c != nil { // the removal meets an error again
			counts.Prefetch(s.rows, k, data.RangeOf(id), c.extent)
		}
	}
}
