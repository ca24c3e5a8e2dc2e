package store

import (
	"slices"
	"sync"

	"catena/chain/data"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/space"
	"catena/objectd/vfs"
)

// Sums returns the checksums of a chunk with this content.
func Sums(b []byte) (sums data.Sums) {
	for block := range slices.Chunk(b, format.SumBlock) {
		sums = append(sums, format.Sum(0, block))
	}
	return sums
}

// ownSums returns the checksums of a chunk's blocks. They are recorded if the blocks coincide with those
// of the extent. For other clones ownSums computes them from the content.
func (sr *segmentReader) ownSums(k Key, c *sealedChunk) (data.Sums, error) {
	end := c.offset + c.header.Size
	first, n := int(c.offset/format.SumBlock), int(c.header.Size+format.SumBlock-1)/format.SumBlock
	if c.offset%format.SumBlock == 0 && (end == c.extent.N || end%format.SumBlock == 0) {
		return slices.Clone(c.sums[first : first+n]), nil
	}
	part := extentPart{c.extent, c.offset, c.header.Size}
	if sums, ok := sr.computed.get(part); ok {
		return sums, nil
	}
	b := make([]byte, c.header.Size)
	if err := sr.readChunk(k, c, b, 0, vfs.File.ReadAt); err != nil {
		return nil, err
	}
	sums := Sums(b)
	sr.computed.add(part, sums)
	return sums, nil
}

// extentPart identifies bytes. They never change.
type extentPart struct {
	space.Extent
	offset, size uint32
}

// computedSums remembers checksums that ownSums has computed, because chunks are listed again and again:
// after each start, in each epoch, and by the scan for orphans.
type computedSums struct {
	mu sync.Mutex
	of map[extentPart]data.Sums
}

// maxComputed limits the memory of a store for computedSums to about 10 MiB.
const maxComputed = 1 << 14

func (c *computedSums) get(p extentPart) (data.Sums, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	sums, ok := c.of[p]
	return slices.Clone(sums), ok
}

func (c *computedSums) add(p extentPart, sums data.Sums) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.of == nil || len(c.of) >= maxComputed {
		c.of = map[extentPart]data.Sums{}
	}
	c.of[p] = slices.Clone(sums)
}
