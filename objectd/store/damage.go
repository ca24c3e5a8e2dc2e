package store

import (
	"maps"
	"slices"

	"catena/chain"
	"catena/objectd/store/internal/damage"
	"catena/objectd/store/internal/format"
	"catena/objectd/vfs"
)

// DamagedChunk is a sealed chunk that a read found damaged. It is kept and listed, and its
// intact blocks can still be read. Its id may be reserved again: sealing a good copy
// quarantines the damaged one, in the same record.
type DamagedChunk struct {
	Key Key
	ID  chain.ChunkID
	Why string
}

// IsDamaged reports whether Damaged would return a chunk.
func (s *Store) IsDamaged(k Key, id chain.ChunkID) bool {
	_, damaged := s.damage.Chunks.Get(k, id)
	return damaged
}

// HadDamagedChunk reports whether a read since Open found a chunk of a replica damaged, even one that was then replaced or removed.
func (s *Store) HadDamagedChunk(k Key) bool { return s.damage.Chunks.HasAffected(k) }

// Damaged returns the chunks that reads since Open found damaged and that are not replaced yet,
// ordered by replica and id.
func (s *Store) Damaged() []DamagedChunk {
	why := s.damage.Chunks.All()
	out := make([]DamagedChunk, 0, len(why))
	for _, c := range slices.SortedFunc(maps.Keys(why), damage.Chunk.Compare) {
		out = append(out, DamagedChunk{Key: c.Key, ID: c.ID, Why: why[c]})
	}
	return out
}

// reread reads a chunk that was damaged before Open, and so records its damage again.
func (sr *segmentReader) reread(was damage.Chunk) {
	c, err := sr.sealedChunk("read chunk", was.Key, was.ID)
	if err == nil { // it may have been removed
		_ = sr.readByID(was.Key, was.ID, make([]byte, c.header.Size), 0, vfs.File.ReadAt)
	}
}

// CountDamagedFile counts a damaged file beside the store in Stats.DamagedReads. It never waits for the disk.
func (s *Store) CountDamagedFile() { s.damage.Reads.Add() }

// HadDamage reports whether Stats.DamagedReads is above 0. It never waits for the disk.
func (s *Store) HadDamage() bool { return s.damage.Reads.Count() > 0 }

// DamagedReads returns Stats.DamagedReads. It never waits for the disk.
func (s *Store) DamagedReads() uint64 { return s.damage.Reads.Count() }

// badBlock returns the index of the first block that does not match its checksum, or -1. b is a
// part of the extent that begins at from.
func (c *sealedChunk) badBlock(b []byte, from uint32) int {
	for i := 0; i < len(b); i += format.SumBlock {
		n := (int(from) + i) / format.SumBlock
		if format.Sum(0, b[i:min(i+format.SumBlock, len(b))]) != c.sums[n] {
			return n
		}
	}
	return -1
}
