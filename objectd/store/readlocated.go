package store

import (
	"cmp"
	"slices"

	"golang.org/x/sync/errgroup"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/vfs"
)

const (
	// One read takes neighbouring chunks of up to maxChunkRun bytes, with gaps of up to maxChunkGap.
	maxChunkRun, maxChunkGap = 4 << 20, 64 << 10
	// seekBytes is what a hard disk could transfer in the time of a seek.
	seekBytes = 1 << 20
	// scatteredReads is the number of concurrent reads of chunks that lie far apart. A disk shortens the seeks of a long queue.
	scatteredReads = 16
)

// ChunkRead is the read of a whole chunk into Bytes, which has its size. Err is the result, as for ReadChunk.
type ChunkRead struct {
	Located
	Bytes []byte
	Err   error
}

// Locate returns the position of a sealed chunk. It has no Mark.
func (s *Store) Locate(k Key, id chain.ChunkID) (Located, error) {
	c, err := s.segReader.sealedChunk("locate", k, id)
	if err != nil {
		return Located{}, err
	}
	return c.located(k), nil
}

// DescribeLocated returns a chunk as List would, without a look at its row. It returns false for a payload, and for a clone of a
// part of another chunk, whose checksums the row may lack.
func (s *Store) DescribeLocated(l Located) (data.Chunk, bool) {
	if l.chunk == nil || l.Header.Size != l.chunk.extent.N {
		return data.Chunk{}, false
	}
	return l.chunk.describe(l.chunk.sums, s.space), true
}

// ReadChunks reads chunks in the order of the disk, without their rows and without the page cache. It may succeed for a chunk
// that was removed since it was located. depth is the number of concurrent reads, unless most of the time would go to seeks.
func (s *Store) ReadChunks(reads []*ChunkRead, depth int) {
	defer s.pins.unpin(s.pins.pin())
	reads = slices.SortedFunc(slices.Values(reads), func(a, b *ChunkRead) int {
		return cmp.Or(cmp.Compare(a.Segment, b.Segment), cmp.Compare(a.Offset, b.Offset))
	})
	var runs [][]*ChunkRead
	var seeking, reading int64
	amongHoles := 0
	for i, r := range reads {
		gap := int64(seekBytes)
		if i > 0 && reads[i-1].Segment == r.Segment {
			gap = min(gap, r.Offset-reads[i-1].end())
		}
		if gap < 0 || gap > maxChunkGap || r.end()-runs[len(runs)-1][0].Offset > maxChunkRun {
			runs = append(runs, nil)
		}
		runs[len(runs)-1] = append(runs[len(runs)-1], r)
		seeking, reading = seeking+gap/seekBytes*seekBytes, reading+int64(r.Size)
		if g := s.segs.Get(r.chunk.extent.FileNum, r.Segment); g != nil && g.Allocated() < g.Length()-chain.MaxChunk {
			amongHoles++
		}
	}
	// A disk with many holes has built its newer files from them, so neighbours in a file are seldom neighbours on the disk.
	if seeking > reading || 2*amongHoles > len(reads) {
		depth = scatteredReads
	}
	var readers errgroup.Group
	readers.SetLimit(depth)
	for _, run := range runs {
		readers.Go(func() error { s.segReader.readNeighbours(run); return nil })
	}
	_ = readers.Wait() // each read has its own error
}

// readNeighbours reads neighbouring chunks at once. If that fails, it reads each alone, so that only the damaged ones count as such.
func (sr *segmentReader) readNeighbours(run []*ChunkRead) {
	read, first := vfs.File.ReadDirect, run[0]
	if g := sr.segs.Get(first.chunk.extent.FileNum, first.Segment); g != nil && len(run) > 1 {
		b := make([]byte, run[len(run)-1].end()-first.Offset)
		if _, err := g.ReadDirect(b, first.Offset); err == nil {
			read = func(_ vfs.File, p []byte, off int64) (int, error) { return copy(p, b[off-first.Offset:]), nil }
		}
	}
	for _, r := range run {
		r.Err = sr.readChunk(r.Key, r.chunk, r.Bytes, 0, read)
	}
}

func (l *Located) end() int64 { return l.Offset + int64(l.Size) }
