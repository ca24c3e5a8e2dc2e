package store

import (
	"errors"
	"slices"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/store/internal/counts"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/space"
	"catena/objectd/vfs"
)

// List returns up to max sealed chunks of a data replica whose ids follow after, in order.
// more reports whether there are others. The checksums of a chunk are missing if List had to
// compute them and could not read the content, which can happen for clones.
func (s *Store) List(k Key, after chain.ChunkID, max int) (chunks []data.Chunk, more bool, err error) {
	if _, err := s.replicas.find("list", k, chain.KindData); err != nil {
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
		sums, err := s.segReader.ownSums(k, c)
		if err != nil && !errors.Is(err, ErrDamaged) {
			return nil, false, err
		}
		chunks = append(chunks, c.describe(sums, s.space))
	}
	return chunks, more, nil
}

// Chunk returns a description of a sealed chunk.
func (s *Store) Chunk(k Key, id chain.ChunkID) (ChunkInfo, error) {
	defer s.pins.unpin(s.pins.pin())
	c, err := s.segReader.sealedChunk("chunk", k, id)
	if err != nil {
		return ChunkInfo{}, err
	}
	sums, err := s.segReader.ownSums(k, c)
	return ChunkInfo{Chunk: c.describe(sums, s.space), Clone: c.clone}, err
}

// describe returns a chunk as the protocol lists it. It names only content that several chunks share,
// because joiners remember what is named.
func (c *sealedChunk) describe(sums data.Sums, sp *space.Space) data.Chunk {
	out := data.Chunk{Header: c.header, Sums: sums}
	if sp.Refs(c.extent) > 1 {
		out.Content, out.Offset = data.ContentID{Extent: [3]uint64{uint64(c.extent.FileNum), c.extent.UseNum, uint64(c.extent.Off)}}, c.offset
	}
	return out
}

// ReadChunk reads len(p) bytes of a sealed chunk at off. It reads and verifies whole blocks of
// 64 KiB, so aligned reads are more efficient. It returns ErrGone, ErrDamaged, or ErrInvalid if
// the range is outside the chunk. After an error, p may have been changed.
func (s *Store) ReadChunk(k Key, id chain.ChunkID, p []byte, off uint32) error {
	return s.segReader.readByID(k, id, p, off, vfs.File.ReadAt)
}

// ReadChunkDirect is like ReadChunk, but bypasses the page cache.
func (s *Store) ReadChunkDirect(k Key, id chain.ChunkID, p []byte, off uint32) error {
	return s.segReader.readByID(k, id, p, off, vfs.File.ReadDirect)
}

// HasChunk reports whether a replica has a sealed chunk. It reads none of its content.
func (s *Store) HasChunk(k Key, id chain.ChunkID) (bool, error) {
	_, err := s.replicas.find("has chunk", k, chain.KindData)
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
	c, _, ok := s.quarantine.find(on, id)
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
	if q, b, ok := s.quarantine.find(on, c.Header.ID); ok && isCopyOf(q, c) && int(off)+size <= len(b) {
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

// Digests returns the digests of a data replica, or nil if they are unknown. It reads no row of a chunk.
func (s *Store) Digests(k Key) (*data.Digests, error) {
	if _, err := s.replicas.find("digests", k, chain.KindData); err != nil {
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
