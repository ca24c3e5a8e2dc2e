package space

import (
	"sync"
	"time"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/storeerr"
)

// Extent is the location of a chunk's content, which is contiguous in a chunk segment.
type Extent struct {
	Slot uint32
	Inc  uint64
	Off  int64
	N    uint32
}

// Config configures a Space. All fields are required.
type Config struct {
	Segments *segment.Dir
	// IsClear reports whether no reader of a generation or an older one is left.
	IsClear func(gen uint64) bool
	// Wake is called when Reclaim may have work.
	Wake    func()
	Failure *storeerr.Failure
}

// Space allocates extents in chunk segments.
type Space struct {
	cfg Config
	// reserving is held during Reserve, which may wait for a new segment.
	reserving sync.Mutex

	// mu is never held during I/O, because the disk may hang, and others ask for Stats.
	mu    sync.Mutex
	segs  map[uint32]*chunkSegment
	refs  map[extentID]int
	stats Stats
	// cloning is the part of refs that belongs to clones between Ref and SealClone.
	cloning map[extentID]int
	// buffered and direct hold the segments with room, by how their chunks are written.
	buffered, direct roomList
	// freeing holds unreferenced extents that cannot be freed yet, because the rows do not
	// durably reflect their removal or an older reader may still use them.
	freeing []freedExtent

	// unpunched holds extents whose holes were refused because the disk was full. Only Reclaim
	// uses it.
	unpunched []Extent
}

// Stats counts chunks.
type Stats struct {
	// Chunks and Quarantined count sealed and quarantined chunks. Bytes is the size of both;
	// content that clones share counts once.
	Chunks, Quarantined int
	Bytes               int64
	// Reserved is the size of the chunks that are being written.
	Reserved int64
	// QuarantinedBytes is the size of the quarantined copies. QuarantinedLast is when the newest
	// one was quarantined, or zero if there is none.
	QuarantinedBytes int64
	QuarantinedLast  time.Time
}

type extentID struct {
	slot uint32
	off  int64
}

type freedExtent struct {
	Extent
	no  uint64 // the record of the removal
	gen uint64 // the generation of readers that may still see it
}

// chunkSegment is a segment in use for chunks.
type chunkSegment struct {
	*segment.File
	next int64
	// direct is set if the chunks are written with WriteDirect.
	direct bool
	// reservations counts the extents that are neither sealed nor released.
	reservations int
	// live counts reservations, sealed extents and extents in freeing.
	live int
	// emptySince is the number of the next record when the segment was first seen without live
	// extents, or 0.
	emptySince uint64
	// adopted holds the extents that Adopt found, until EndAdoption.
	adopted []Extent
}

// New returns the space in the existing chunk segments. The caller must Adopt all chunks, and then
// call EndAdoption, before any other call.
func New(cfg Config) *Space {
	s := &Space{cfg: cfg, segs: map[uint32]*chunkSegment{}, refs: map[extentID]int{}, cloning: map[extentID]int{}}
	for _, f := range cfg.Segments.ByKind(segment.Chunk) {
		s.segs[f.Slot] = &chunkSegment{File: f, next: segment.HeaderBytes}
	}
	return s
}

// Stats returns the current counts.
func (s *Space) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stats
}

// Occupied returns about how much of the disk the chunk segments take, without their holes. It does no I/O.
func (s *Space) Occupied() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	sum := s.stats.Bytes + s.stats.Reserved
	for _, c := range s.segs {
		sum += segment.HeaderBytes + s.cfg.Segments.SegmentSize() - c.next
	}
	for _, f := range s.freeing {
		sum += int64(f.N)
	}
	return sum
}

// Release cancels a reservation. If it is the last one in its segment, the space can be reserved
// again at once, because nothing in it was sealed. Otherwise its blocks are returned to the file
// system, like those of a removed chunk.
func (s *Space) Release(e Extent) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stats.Reserved -= int64(e.N)
	c := s.segs[e.Slot]
	c.reservations--
	if c.next == e.Off+format.Align(int64(e.N)) {
		s.removeFromRoomList(c)
		c.next = e.Off
		s.addToRoomList(c)
		c.live--
	} else {
		s.freeing = append(s.freeing, freedExtent{Extent: e})
	}
	if c.live == 0 || len(s.freeing) > 0 {
		s.cfg.Wake()
	}
}

// Seal marks a reserved extent as sealed. A clone may already refer to it, because others find the
// chunk in the rows before this call.
func (s *Space) Seal(e Extent) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refs[extentID{e.Slot, e.Off}]++
	s.stats.Chunks++
	s.stats.Bytes += int64(e.N)
	s.stats.Reserved -= int64(e.N)
	s.segs[e.Slot].reservations--
}

// Ref adds a reference to an extent, for a clone.
func (s *Space) Ref(e Extent) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refs[extentID{e.Slot, e.Off}]++
	s.cloning[extentID{e.Slot, e.Off}]++
	s.stats.Chunks++
}

// SealClone records that the rows have the clone for which Ref was called.
func (s *Space) SealClone(e Extent) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := extentID{e.Slot, e.Off}
	if s.cloning[id]--; s.cloning[id] <= 0 {
		delete(s.cloning, id)
	}
}

// Refs returns the number of chunks that refer to an extent.
func (s *Space) Refs(e Extent) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.refs[extentID{e.Slot, e.Off}]
}

// Unref removes a reference to an extent. no is the number of the record that removes the chunk,
// and gen the generation of readers that may still use it. Without references, the extent is freed
// as soon as that is safe.
func (s *Space) Unref(e Extent, no, gen uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := extentID{e.Slot, e.Off}
	s.stats.Chunks--
	if s.refs[id]--; s.refs[id] > 0 {
		return
	}
	delete(s.refs, id)
	if c := s.segs[e.Slot]; c != nil && c.Inc == e.Inc {
		s.stats.Bytes -= int64(e.N)
		s.freeing = append(s.freeing, freedExtent{Extent: e, no: no, gen: gen})
	}
}

// Quarantine counts a chunk as quarantined. It keeps its reference to the extent.
func (s *Space) Quarantine(size int64, at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stats.Chunks--
	s.stats.Quarantined++
	s.stats.QuarantinedBytes += size
	if at.After(s.stats.QuarantinedLast) {
		s.stats.QuarantinedLast = at
	}
}

// Unquarantine counts n quarantined chunks with this total size as chunks again. Unref then removes
// them.
func (s *Space) Unquarantine(n int, size int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stats.Chunks += n
	s.stats.Quarantined -= n
	s.stats.QuarantinedBytes -= size
	if s.stats.Quarantined == 0 {
		s.stats.QuarantinedLast = time.Time{}
	}
}
