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
	FileNum uint32
	UseNum  uint64
	Off     int64
	N       uint32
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
	stats Stats
	// shared counts the references to an extent beyond the first. Most have none, so a chunk takes no memory.
	shared map[ExtentID]int
	// empty has the file numbers of the segments without live extents. The value is the number of the next record when Reclaim first
	// saw that, or 0.
	empty map[uint32]uint64
	// room is the sum of the space after next in all segments.
	room int64
	// cloning is the part of shared that belongs to clones between Ref and SealClone.
	cloning map[ExtentID]int
	// buffered and direct hold the segments with room, by how their chunks are written.
	buffered, direct roomList
	// freeing holds unreferenced extents that cannot be freed yet, because the rows do not
	// durably reflect their removal or an older reader may still use them.
	freeing []freedExtent
	// held has the unreferenced extents of inherited segments, and heldBytes their size.
	held      []freedExtent
	heldBytes int64
	// inheritedExcess is the excess of the inherited segments at the start.
	inheritedExcess int64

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

// ExtentID identifies an extent by its beginning.
type ExtentID struct {
	FileNum uint32
	UseNum  uint64
	Off     int64
}

// ID returns the id of the extent.
func (e Extent) ID() ExtentID { return ExtentID{e.FileNum, e.UseNum, e.Off} }

// Use returns the segment of the extent.
func (e Extent) Use() segment.Use { return segment.Use{FileNum: e.FileNum, UseNum: e.UseNum} }

type freedExtent struct {
	Extent
	no  uint64 // the record of the removal
	gen uint64 // the generation of readers that may still see it
	// isPunched is set once MakeRoom has freed the blocks.
	isPunched bool
}

// chunkSegment is a segment in use for chunks.
type chunkSegment struct {
	*segment.File
	next int64
	// direct is set if the chunks are written with WriteDirect.
	direct bool
	// isInherited is set from Inherit to Confirm.
	isInherited bool
	// mayHaveHoles is set from the start until the file is measured.
	mayHaveHoles bool
	// reservations counts the extents that are neither sealed nor released.
	reservations int32
	// live counts reservations, sealed extents and extents in freeing.
	live int32
	// sealed has the extents with references.
	sealed Sum
}

func (c *chunkSegment) use() segment.Use { return segment.Use{FileNum: c.FileNum, UseNum: c.UseNum} }

// New returns a space without segments. If chunk segments exist, the caller must call Inherit before it reserves or removes any.
func New(cfg Config) *Space {
	return &Space{cfg: cfg, segs: map[uint32]*chunkSegment{}, shared: map[ExtentID]int{}, cloning: map[ExtentID]int{}, empty: map[uint32]uint64{}}
}

// add adds a segment, but not to a roomList. The caller holds mu.
func (s *Space) add(c *chunkSegment) {
	s.segs[c.FileNum] = c
	s.room += s.cfg.Segments.SegmentSize() - c.next
	s.addLive(c, 0)
}

// addLive changes the number of live extents. The caller holds mu.
func (s *Space) addLive(c *chunkSegment, n int32) {
	if c.live += n; c.live > 0 {
		delete(s.empty, c.FileNum)
	} else {
		s.empty[c.FileNum] = 0
	}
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
	sum := s.stats.Bytes + s.stats.Reserved + int64(len(s.segs))*segment.HeaderBytes + s.room + s.heldBytes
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
	c := s.segs[e.FileNum]
	c.reservations--
	if c.next == e.Off+format.Align(int64(e.N)) {
		s.setNext(c, e.Off)
		s.addLive(c, -1)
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
	s.segs[e.FileNum].sealed.add(e, 1)
	s.stats.Chunks++
	s.stats.Bytes += int64(e.N)
	s.stats.Reserved -= int64(e.N)
	s.segs[e.FileNum].reservations--
}

// Ref adds a reference to an extent, for a clone.
func (s *Space) Ref(e Extent) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shared[e.ID()]++
	s.cloning[e.ID()]++
	s.stats.Chunks++
}

// SealClone records that the rows have the clone for which Ref was called.
func (s *Space) SealClone(e Extent) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := e.ID()
	if s.cloning[id]--; s.cloning[id] <= 0 {
		delete(s.cloning, id)
	}
}

// Refs returns the number of chunks that refer to a sealed extent.
func (s *Space) Refs(e Extent) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return 1 + s.shared[e.ID()]
}

// Unref removes a reference to an extent. no is the number of the record that removes the chunk,
// and gen the generation of readers that may still use it. Without references, the extent is freed
// as soon as that is safe.
func (s *Space) Unref(e Extent, no, gen uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := e.ID()
	s.stats.Chunks--
	if s.shared[id] > 0 {
		if s.shared[id]--; s.shared[id] == 0 {
			delete(s.shared, id)
		}
		return
	}
	c := s.segs[e.FileNum]
	if c == nil || c.UseNum != e.UseNum {
		return
	}
	c.sealed.add(e, -1)
	s.stats.Bytes -= int64(e.N)
	if freed := (freedExtent{Extent: e, no: no, gen: gen}); c.isInherited {
		s.held = append(s.held, freed)
		s.heldBytes += int64(e.N)
	} else {
		s.freeing = append(s.freeing, freed)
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
