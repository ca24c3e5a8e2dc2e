package stopped

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/objectd/erasure"
	"catena/objectd/store"
	"catena/s3api/cluster"
)

// chunkReader reads chunks and shards from whichever directory has them. Their ids are never reused, so any copy is the right one.
type chunkReader struct {
	cluster.Chunks
	dirs []*directory
	// carried has those of the version that is being read.
	carried []carriedChunk
	// running reads the copies that the directories lack. It may be nil.
	running CopyReader
}

// CopyReader reads a range of a chunk or shard of a chain, and reports whether it has found an intact copy.
type CopyReader func(on chain.ChainID, id chain.ChunkID, p []byte, off uint32) bool

// Chunks returns a reader of the directories' chunks. It combines their shards with those that running reads.
func (s *Set) Chunks(running CopyReader) cluster.ChunkSource {
	return chunkReader{dirs: s.dirs, running: running}
}

// chunkError means that a range of a chunk has no intact copy.
type chunkError struct {
	extent tablet.Extent
	// damage is the error of a copy. It is nil if there is none.
	damage error
}

func (e *chunkError) Error() string {
	text := fmt.Sprintf("no directory has an intact copy of chunk %s", e.extent.Chunk)
	if code := e.extent.Code; !code.IsZero() {
		text = fmt.Sprintf("chunk %s has the code %s, and the directories have fewer than %d intact shards", e.extent.Chunk, code, code.K)
	}
	if e.damage != nil {
		text += "; " + e.damage.Error()
	}
	return text
}

// Read implements cluster.Chunks. The backend asks for ranges within one shard.
func (c chunkReader) Read(ctx context.Context, e tablet.Extent, p []byte, off uint32) ([]byte, error) {
	if a, ok := ctx.Value(attemptKey{}).(attempt); ok {
		c.carried = a.version.chunks
	}
	err := c.readRange(e, p, e.Offset+off)
	if err == nil {
		return p, ctx.Err()
	}
	// The copies may be damaged in different blocks. Only lookups find all of them, and name the damage.
	c.carried = nil
	at := e.Offset + off
	for rest := p; len(rest) > 0; {
		stored := at
		if e.ShardSize > 0 {
			stored %= e.ShardSize
		}
		n := min(uint32(len(rest)), data.BlockSize-stored%data.BlockSize)
		if err := c.readRange(e, rest[:n], at); err != nil {
			return nil, err
		}
		rest, at = rest[n:], at+n
	}
	return p, ctx.Err()
}

// readRange reads a range at an offset of the chunk, from one copy or one set of shards.
func (c chunkReader) readRange(e tablet.Extent, p []byte, at uint32) error {
	failure := &chunkError{extent: e}
	if e.Code.IsZero() {
		if c.readCopy(e.Chain, p, at, failure) {
			return nil
		}
		return failure
	}
	number, off := int(at/e.ShardSize), at%e.ShardSize
	if c.readCopy(e.Chain+chain.ChainID(number), p, off, failure) {
		return nil
	}
	shards, lacking := make([][]byte, e.Code.Width()), int(e.Code.K)
	for i := 0; i < len(shards) && lacking > 0; i++ {
		if i == number {
			continue
		}
		b := make([]byte, len(p))
		if c.readCopy(e.Chain+chain.ChainID(i), b, off, failure) {
			shards[i], lacking = b, lacking-1
		}
	}
	if lacking > 0 {
		return failure
	}
	return erasure.Decode(e.Code, shards, number, p)
}

// readCopy reports whether it has read a range from any directory. It notes damage in failure, which also names the chunk.
func (c chunkReader) readCopy(on chain.ChainID, p []byte, off uint32, failure *chunkError) bool {
	tried := -1
	if i := slices.IndexFunc(c.carried, func(h carriedChunk) bool { return h.on == on && h.id == failure.extent.Chunk }); i >= 0 {
		tried = c.carried[i].dir
		if c.dirs[tried].ReadChunkAt(c.carried[i].ref, p, off) == nil {
			return true
		}
	}
	for i, d := range c.dirs {
		if i == tried { // a failing disk takes long for each attempt
			continue
		}
		err := d.ReadChunk(on, failure.extent.Chunk, p, off)
		if err == nil {
			return true
		}
		if !errors.Is(err, store.ErrGone) {
			failure.damage = fmt.Errorf("%s: %w", d.path, err)
		}
	}
	return c.running != nil && c.running(on, failure.extent.Chunk, p, off)
}
