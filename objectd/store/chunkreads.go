package store

import (
	"errors"
	"io"
	"log/slog"
	"slices"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/store/internal/counts"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// List returns up to max sealed chunks of a data replica whose ids follow after, in order.
// more reports whether there are others. The checksums of a chunk are missing if List had to
// compute them and could not read the content, which can happen for clones.
func (s *Store) List(k Key, after chain.ChunkID, max int) (chunks []data.Chunk, more bool, err error) {
	if _, err := s.replica("list", k, chain.KindData); err != nil {
		return nil, false, err
	}
	defer s.pins.unpin(s.pins.pin())
	var recs []*sealedChunk
	err = s.rows.eachChunk(k, after, func(_, v []byte) (bool, error) {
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
		return nil, false, s.status.readError("list", k, err)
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
	c, err := s.rows.chunkAt(chunkRowKey(k, id))
	if err != nil {
		return nil, s.status.readError(op, k, err)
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
	return s.readChunkWith(k, id, p, off, vfs.File.ReadAt)
}

// ReadChunkDirect is like ReadChunk, but bypasses the page cache.
func (s *Store) ReadChunkDirect(k Key, id chain.ChunkID, p []byte, off uint32) error {
	return s.readChunkWith(k, id, p, off, vfs.File.ReadDirect)
}

// readFunc is vfs.File.ReadAt or vfs.File.ReadDirect.
type readFunc func(vfs.File, []byte, int64) (int, error)

func (s *Store) readChunkWith(k Key, id chain.ChunkID, p []byte, off uint32, read readFunc) error {
	defer s.pins.unpin(s.pins.pin())
	c, err := s.sealedChunk("read chunk", k, id)
	if err != nil {
		return err
	}
	if uint64(off)+uint64(len(p)) > uint64(c.header.Size) {
		return &Error{Kind: ErrInvalid, Op: "read chunk", Key: k, Chunk: id, Detail: "range is outside the chunk"}
	}
	err = s.readChunk(k, c, p, off, read)
	if errors.Is(err, ErrDamaged) && s.rows.isReplaced(k, c) {
		return s.readChunkWith(k, id, p, off, read)
	}
	return err
}

// HasChunk reports whether a replica has a sealed chunk. It reads none of its content.
func (s *Store) HasChunk(k Key, id chain.ChunkID) (bool, error) {
	_, err := s.replica("has chunk", k, chain.KindData)
	if errors.Is(err, ErrGone) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	c, err := s.rows.unlikelyChunkAt(chunkRowKey(k, id))
	if err != nil {
		return false, s.status.readError("has chunk", k, err)
	}
	return c != nil, nil
}

// FindChunk returns a chunk of any replica of a chain on this store, or an intact copy in quarantine.
func (s *Store) FindChunk(on chain.ChainID, id chain.ChunkID) (data.Chunk, bool) {
	for _, r := range s.replicas.list() {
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
// ErrGone if there is none. Most stores have none, so it calls alloc only once it has found a copy.
func (s *Store) ReadCopy(on chain.ChainID, c data.Chunk, off uint32, size int, alloc func(size int) []byte) ([]byte, error) {
	for _, r := range s.replicas.list() {
		if r.key.Chain != on || r.kind != chain.KindData {
			continue
		}
		if _, damaged := s.damage.Chunks.Get(r.key, c.Header.ID); damaged && size > format.SumBlock {
			continue // it may be damaged in this range; the caller then tries single blocks
		}
		info, err := s.Chunk(r.key, c.Header.ID)
		if err != nil || !isCopyOf(info.Chunk, c) {
			continue
		}
		if p := alloc(size); s.ReadChunk(r.key, c.Header.ID, p, off) == nil {
			return p, nil
		}
	}
	if q, b, ok := s.findQuarantined(on, c.Header.ID); ok && isCopyOf(q, c) && int(off)+size <= len(b) {
		p := alloc(size)
		copy(p, b[off:])
		return p, nil
	}
	return nil, &Error{Kind: ErrGone, Op: "read copy", Chunk: c.Header.ID}
}

// isCopyOf reports whether found has the header of want, and its checksums if they are known.
func isCopyOf(found, want data.Chunk) bool {
	return found.Header == want.Header && (len(want.Sums) == 0 || slices.Equal(found.Sums, want.Sums))
}

// readChunk reads and verifies the blocks that contain a range, and copies the range to p. It reads
// whole blocks directly into p.
func (s *Store) readChunk(k Key, c *sealedChunk, p []byte, off uint32, read readFunc) error {
	if len(p) == 0 {
		return nil
	}
	begin, end := c.offset+off, c.offset+off+uint32(len(p))
	from, to := begin/format.SumBlock*format.SumBlock, min((end+format.SumBlock-1)/format.SumBlock*format.SumBlock, c.extent.N)
	if from == begin && to == end {
		return s.readBlocks(k, c, p, from, read)
	}
	b := make([]byte, to-from)
	if err := s.readBlocks(k, c, b, from, read); err != nil {
		return err
	}
	copy(p, b[begin-from:])
	return nil
}

// readBlocks reads and verifies the blocks of an extent that begin at from.
func (s *Store) readBlocks(k Key, c *sealedChunk, b []byte, from uint32, read readFunc) error {
	damaged := func(why string, err error) error {
		if failed := s.Failed(); failed != nil {
			return failed // the data itself may be intact
		}
		err = &Error{Kind: ErrDamaged, Op: "read chunk", Key: k, Chunk: c.header.ID, Detail: segment.Name(c.extent.Slot) + ": " + why, Err: err}
		if s.rows.isReplaced(k, c) || s.damage.Chunks.Note(k, c.header.ID, why) {
			return err // an existing mark may be that of a newer copy
		}
		if !s.damage.Chunks.WasCounted(k, c.header.ID) {
			s.damage.Reads.Add()
		}
		s.cfg.Logger.Error("chunk damaged", slog.String("object", c.header.Key),
			slog.String("bucket_id", c.header.Bucket.String()), slog.Any("err", err))
		if s.rows.isReplaced(k, c) {
			s.damage.Chunks.Forget(k, c.header.ID)
		}
		return err
	}
	g := s.segs.Get(c.extent.Slot, c.extent.Inc)
	if g == nil {
		return damaged("segment is missing", nil)
	}
	n, err := read(g, b, c.extent.Off+int64(from))
	if err != nil && err != io.EOF {
		return damaged("read failed", err)
	}
	clear(b[n:]) // a reused buffer may still have the bytes that a truncated file lacks
	if c.badBlock(b, from) >= 0 {
		return damaged("bad checksum", nil)
	}
	return nil
}

// Digests returns the digests of a data replica, or nil if they are unknown. It reads no row of a chunk.
func (s *Store) Digests(k Key) (*data.Digests, error) {
	if _, err := s.replica("digests", k, chain.KindData); err != nil {
		return nil, err
	}
	d, err := counts.ReadDigests(s.rows, k)
	if err != nil {
		return nil, s.status.readError("digests", k, err)
	}
	if !s.rows.HasCounts() {
		return nil, nil
	}
	return d, nil
}
