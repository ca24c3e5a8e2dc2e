package store

import (
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/objectd/store/internal/directory"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/wal"
	"catena/objectd/vfs"
)

// diskSpace decides how much of the free space new objects may take, and how much is reserved.
//
// It caches the free space, since every query costs system calls. On a disk that hangs, they may never return. So only the
// callers of read wait for a query. All others use the last result.
type diskSpace struct {
	cfg    *Config
	dir    *directory.Dir
	status *status
	// segs and log are nil until the log is open. No query runs before that.
	segs *segment.Dir
	log  *wal.Log

	// querying holds a token during a query.
	querying chan struct{}
	// queries measures the queries.
	queries vfs.Calls
	// last is the result of the last successful query. It is never nil.
	last atomic.Pointer[freeSpace]
	// rowReserve is the disk space that is kept free so that compaction can rewrite rows. A scan sets it. New rows raise
	// it at once, because a late rise would take the space that creates have left for deletes.
	rowReserve atomic.Int64
}

// newDiskSpace returns a diskSpace that offers one segment until its first query succeeds. That is enough for the first
// write to find out.
func newDiskSpace(cfg *Config, dir *directory.Dir, st *status) *diskSpace {
	d := &diskSpace{cfg: cfg, dir: dir, status: st, querying: make(chan struct{}, 1)}
	d.last.Store(&freeSpace{bytes: cfg.SegmentSize})
	return d
}

// freeSpace is the free space at one time.
type freeSpace struct {
	at time.Time // zero before the first successful query
	// nearlyFullAt is the time of the last query that found the store nearly full, or zero.
	nearlyFullAt time.Time
	// newest is the use number of the newest segment at that time.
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
func (s *Store) Free() int64 { return s.free.recent() }

// LastFree returns the result of the last call of Free. It never waits for the disk.
func (s *Store) LastFree() int64 { return s.free.cached() }

// maxHeadroom limits Headroom on large disks.
const maxHeadroom = 64 << 30

// Headroom returns the part of Free that work in the background should leave to clients, or 0 if it is unknown. It never waits for the disk.
func (s *Store) Headroom() int64 {
	f := s.free.last.Load()
	if f.total == 0 {
		return 0
	}
	return max(HeadroomFor(f.bytes+s.SegmentsInUse(), s.cfg.SegmentSize), 4*s.free.largestChunk())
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
	return s.LastFree() >= s.cfg.SegmentSize+s.free.largestChunk()
}

// FreeNow is like Free, but does not use a result from before the store last took a segment. Otherwise many writes at
// once could use up the reserve before the next query.
func (s *Store) FreeNow() int64 { return s.free.exact() }

// MayBeFull reports whether the store was full at the last query, or has taken a segment since. It never waits for
// the disk.
func (s *Store) MayBeFull() bool {
	f := s.free.last.Load()
	return f.bytes <= 0 || s.segs.Newest() != f.newest
}

// cached returns the space for creates at the last query.
func (d *diskSpace) cached() int64 { return d.last.Load().bytes }

// recent returns the space for creates. It queries that again if the last result is old.
func (d *diskSpace) recent() int64 { return d.read(readFreeEvery) }

// exact is like recent, but also queries if the store has taken a segment since.
func (d *diskSpace) exact() int64 {
	if d.segs.Newest() != d.last.Load().newest {
		return d.read(0)
	}
	return d.recent()
}

func (d *diskSpace) isNearlyFull() bool { return d.last.Load().isNearlyFull() }

// read returns the space for creates, from a query that is younger than maxAge if it can.
func (d *diskSpace) read(maxAge time.Duration) int64 {
	select {
	case d.querying <- struct{}{}:
		defer func() { <-d.querying }()
	case <-d.status.Done():
		return d.last.Load().bytes
	}
	now := d.cfg.Now()
	if now.Sub(d.last.Load().at) >= maxAge && d.status.Err() == nil && d.segs != nil {
		d.query(now)
	}
	return d.last.Load().bytes
}

// query queries the free space. The caller holds the token of querying.
func (d *diskSpace) query(now time.Time) {
	defer d.queries.Begin()()
	newest := d.segs.Newest()
	u, ok := d.dir.Check()
	if !ok {
		return
	}
	f := d.split(u)
	f.at, f.newest, f.nearlyFullAt = now, newest, d.last.Load().nearlyFullAt
	if f.isNearlyFull() {
		f.nearlyFullAt = now
	}
	d.last.Store(&f)
}

// QueriesEnded returns the number of queries of the free space that have ended, and whether one is in
// flight.
func (s *Store) QueriesEnded() (n int64, busy bool) { return s.free.queries.Ended() }

// NearlyFull reports whether less than a tenth of the file system was left for new chunks at the last
// call of Free. It never waits for the disk.
func (s *Store) NearlyFull() bool { return s.free.isNearlyFull() }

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
func (d *diskSpace) split(u vfs.Usage) freeSpace {
	reserve := d.cfg.reserve(u)
	n, _ := d.segs.Count()
	reserve = max(reserve, int64(n[segment.Record]/reservedPart)*d.cfg.SegmentSize)
	if d.log.Room() < d.cfg.SegmentSize {
		// The next segment of the log is not prepared yet. One chunk can take a whole segment, and must leave
		// that one and the one for maintenance.
		reserve = max(reserve, 2*d.cfg.SegmentSize-d.largestChunk())
	}
	left := int64(u.Available) + int64(n[segment.Free])*d.cfg.SegmentSize
	free := left - reserve - d.cfg.SegmentSize - d.rowReserve.Load()
	if largest := d.largestChunk(); free < largest {
		free -= largest
	}
	lacksInodes := free > 0 && u.Inodes > 0 && u.FreeInodes < reservedInodes
	if lacksInodes {
		free = 0
	}
	return freeSpace{bytes: free, kept: left - max(free, 0), total: int64(u.Total), withheld: int64(u.Withheld), lacksInodes: lacksInodes}
}

func (d *diskSpace) largestChunk() int64 { return min(chain.MaxChunk, d.cfg.SegmentSize) }

// reserveForRow adds a new row to rowReserve.
func (d *diskSpace) reserveForRow(key, value []byte) {
	d.rowReserve.Add(int64(len(key)+len(value)) / 2)
}
