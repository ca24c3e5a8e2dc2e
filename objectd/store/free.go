package store

import (
	"errors"
	"fmt"
	"io/fs"
	"sync/atomic"
	"syscall"
	"time"

	"catena/chain"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// freeReading caches the free space, since every query costs system calls. On a disk that hangs, they
// may never return. So only the callers of Free wait for a query. All others use the last result.
type freeReading struct {
	s *Store
	// querying holds a token during a query.
	querying chan struct{}
	// queries measures the queries.
	queries vfs.Calls
	// last is the result of the last successful query. It is never nil.
	last atomic.Pointer[freeSpace]
}

// init sets the result until the first query succeeds. Then the space is unknown, so it is enough for
// the first write to find out.
func (r *freeReading) init(s *Store) {
	r.s, r.querying = s, make(chan struct{}, 1)
	r.last.Store(&freeSpace{bytes: s.cfg.SegmentSize})
}

// freeSpace is the free space at one time.
type freeSpace struct {
	at time.Time // zero before the first successful query
	// nearlyFullAt is the time of the last query that found the store nearly full, or zero.
	nearlyFullAt time.Time
	// newest is the incarnation of the newest segment at that time.
	newest uint64
	// bytes is the result of Free. kept is the free space beyond it. total is the size of the file
	// system.
	bytes, kept, total int64
	// withheld is vfs.Usage.Withheld.
	withheld int64
	// lacksInodes is set if the store is full only because of its file system's inodes.
	lacksInodes bool
}

// left returns the total free space.
func (f *freeSpace) left() int64 { return max(f.bytes, 0) + f.kept }

// isNearlyFull reports whether less than a tenth of the file system was left for new chunks.
func (f *freeSpace) isNearlyFull() bool { return f.bytes < f.total/10 }

// readFreeEvery is the maximum age of the cached free space.
const readFreeEvery = 250 * time.Millisecond

// Free returns the space available to creates, in bytes. 0 or less means that the store is
// full. Otherwise it has room for a chunk of any size. Free excludes the space that is reserved
// for deletes, flushes and the next segment of the log.
//
// Free may wait for the disk. If that hangs, only the caller whose query hangs is left behind when the
// store fails. If the query shows that the directory is lost or read-only, the store fails. After any
// other error, Free returns the last known value.
func (s *Store) Free() int64 { return s.free.read(readFreeEvery) }

// LastFree returns the result of the last call of Free. It never waits for the disk.
func (s *Store) LastFree() int64 { return s.free.last.Load().bytes }

// maxHeadroom limits Headroom on large disks.
const maxHeadroom = 64 << 30

// Headroom returns the part of Free that work in the background should leave to clients, or 0 if it is unknown. It never waits for the disk.
func (s *Store) Headroom() int64 {
	f := s.free.last.Load()
	if f.total == 0 {
		return 0
	}
	return max(HeadroomFor(f.bytes+s.SegmentsInUse(), s.cfg.SegmentSize), 4*s.largestChunk())
}

// HeadroomFor returns the headroom of a store that has this much room, free or in use. Work begins with twice as much.
//
// Invariant: with less than that, the masters move replicas off the store. Otherwise the work could wait beside an empty disk.
func HeadroomFor(room, segmentSize int64) int64 { return max(min(room/64, maxHeadroom), segmentSize) }

// SegmentsInUse returns the size of the segments in use, without their holes, which count as free space. It never waits for the disk.
func (s *Store) SegmentsInUse() int64 {
	return s.segs.Allocated(segment.Record) + s.space.Occupied()
}

// HasSpareSegment reports whether the store had room to take a segment at the last call of Free, and would then still
// not be full. It never waits for the disk.
func (s *Store) HasSpareSegment() bool {
	return s.LastFree() >= s.cfg.SegmentSize+s.largestChunk()
}

func (s *Store) largestChunk() int64 { return min(chain.MaxChunk, s.cfg.SegmentSize) }

// FreeNow is like Free, but does not use a result from before the store last took a segment. Otherwise many writes at
// once could use up the reserve before the next query.
func (s *Store) FreeNow() int64 {
	if s.segs.Newest() != s.free.last.Load().newest {
		return s.free.read(0)
	}
	return s.Free()
}

// MayBeFull reports whether the store was full at the last query, or has taken a segment since. It never waits for
// the disk.
func (s *Store) MayBeFull() bool {
	f := s.free.last.Load()
	return f.bytes <= 0 || s.segs.Newest() != f.newest
}

func (r *freeReading) read(maxAge time.Duration) int64 {
	select {
	case r.querying <- struct{}{}:
		defer func() { <-r.querying }()
	case <-r.s.failure.Done():
		return r.last.Load().bytes
	}
	now := r.s.cfg.Now()
	if now.Sub(r.last.Load().at) >= maxAge && r.s.Failed() == nil && r.s.segs != nil {
		r.query(now)
	}
	return r.last.Load().bytes
}

// query queries the free space. The caller holds the token of querying.
func (r *freeReading) query(now time.Time) {
	defer r.queries.Begin()()
	newest := r.s.segs.Newest()
	u, err := r.s.dirUsage()
	switch {
	case err == nil && u.ReadOnly: // without writes, nothing else would notice
		r.s.failure.Fail("check directory", &fs.PathError{Op: "write", Path: r.s.cfg.Dir, Err: syscall.EROFS})
	case err == nil:
		r.s.access.regain()
		f := r.split(u)
		f.at, f.newest, f.nearlyFullAt = now, newest, r.last.Load().nearlyFullAt
		if f.isNearlyFull() {
			f.nearlyFullAt = now
		}
		r.last.Store(&f)
	case vfs.IsInaccessible(err):
		r.s.access.lose(err)
	case vfs.IsGone(err):
		r.s.failure.Fail("check directory", explainLostDir(err))
	}
}

// QueriesEnded returns the number of queries of the free space that have ended, and whether one is in
// flight.
func (s *Store) QueriesEnded() (n int64, busy bool) { return s.free.queries.Ended() }

// NearlyFull reports whether less than a tenth of the file system was left for new chunks at the last
// call of Free. It never waits for the disk.
func (s *Store) NearlyFull() bool { return s.free.last.Load().isNearlyFull() }

// dirUsage returns the usage of the file system. It fails if the directory at the path is no
// longer the one that was opened.
func (s *Store) dirUsage() (vfs.Usage, error) {
	if err := s.lock.Intact(); err != nil {
		return vfs.Usage{}, err
	}
	return s.cfg.FS.Usage(s.cfg.Dir)
}

// explainLostDir explains an error for which vfs.IsGone is true.
func explainLostDir(err error) error {
	if errors.Is(err, vfs.ErrMoved) || errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("its directory is gone: %w", err)
	}
	return fmt.Errorf("its directory cannot be read: %w", err)
}

// reservedInodes is the number of inodes that are not available to creates. The log, the rows and
// the master on the disk need a new file from time to time, even to delete objects.
const reservedInodes = 32

// LacksInodes reports whether the store was full at the last call of Free although its disk had space,
// because the file system had too few free inodes. It never waits for the disk.
func (s *Store) LacksInodes() bool { return s.free.last.Load().lacksInodes }

// reservedPart is the part of the log's size that is reserved at least. A delete needs space in the log before
// compaction can free any, and the longer the log, the more must be dead: see worthCopying.
const reservedPart = 16

// Capacity returns about how much of an empty file system of this size a store with default settings offers to creates.
func Capacity(diskBytes int64) int64 {
	reserve := max(new(Config).reserve(vfs.Usage{Total: uint64(diskBytes)}), 2*DefaultSegmentSize-chain.MaxChunk)
	return max(diskBytes-reserve-DefaultSegmentSize, 0)
}

// split splits the free space, including free segments, into the part available to creates
// and the reserved part. If the largest chunk does not fit, free is negative and shows how much
// space is missing: the store is then full for all creates alike. Without inodes, no space is
// available.
func (r *freeReading) split(u vfs.Usage) freeSpace {
	reserve := r.s.cfg.reserve(u)
	n, _ := r.s.segs.Count()
	reserve = max(reserve, int64(n[segment.Record]/reservedPart)*r.s.cfg.SegmentSize)
	if r.s.log.Room() < r.s.cfg.SegmentSize {
		// The next segment of the log is not prepared yet. One chunk can take a whole segment, and must leave
		// that one and the one for maintenance.
		reserve = max(reserve, 2*r.s.cfg.SegmentSize-r.s.largestChunk())
	}
	left := int64(u.Available) + int64(n[segment.Free])*r.s.cfg.SegmentSize
	free := left - reserve - r.s.cfg.SegmentSize - r.s.rowReserve.Load()
	if largest := r.s.largestChunk(); free < largest {
		free -= largest
	}
	lacksInodes := free > 0 && u.Inodes > 0 && u.FreeInodes < reservedInodes
	if lacksInodes {
		free = 0
	}
	return freeSpace{bytes: free, kept: left - max(free, 0), total: int64(u.Total), withheld: int64(u.Withheld), lacksInodes: lacksInodes}
}
