package wal

import (
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// supply provides the log's segments. The log is ordered by use number, so record segments
// are created one at a time, and a prepared one is used before any newer one.
type supply struct {
	mu sync.Mutex // held while a segment is created or taken
	// spare is the least number of free segments that only maintenance may use: see lastSegment. reserved is
	// their present number.
	spare    int
	reserved atomic.Int64
	// onSmallDisk is set if the disk holds fewer than smallDisk segments.
	onSmallDisk bool
	// active is the segment that is being written. prepared is the next one, with its
	// header written. Both change only under mu. Maintenance, which must not touch these
	// segments, reads them without mu.
	active, prepared atomic.Pointer[logSegment]
	// resumed is the replayed segment in which the log has continued, or nil. Only Finish sets it.
	resumed *logSegment
	// end is the end of the data in active. The next segment is prepared when active is
	// half full.
	end atomic.Int64
	// rolled is set when the first segment since Open has ended.
	rolled atomic.Bool
	// starving is set while awaitRoom or awaitSegment waits for disk space. blocked is set while awaitSegment does:
	// then not even maintenance can write.
	starving, blocked atomic.Bool
	// freed holds a token if space was freed since the log last tried.
	freed chan struct{}
	// urgent receives the items of maintenance while awaitRoom waits.
	urgent chan Item
}

// The last free segment belongs to maintenance, which needs some log before it can free any: for images of the
// replicas and for copies of live records. So before the log would need that segment, or Config.RowReserve, all other
// items wait.

const (
	// lastSegment is the number of free segments that only maintenance may use, unless it reserves more.
	lastSegment = 1
	// ballast replaces lastSegment on a disk of at least largeDisk segments. Other programs may fill the disk. Then the
	// rows take the space of one segment when they need some, and the log begins another one after a restart.
	ballast   = 3
	largeDisk = 512
	// A store of fewer than smallStore segments, on a disk of fewer than smallDisk, keeps no spare segments: see IsSmallOnSmallDisk.
	smallStore = 8
	smallDisk  = 32
)

// Reserve reserves up to n free segments, or the disk space for them, for maintenance. It returns their number, which
// is at least lastSegment, and replaces an earlier reservation.
func (l *Log) Reserve(n int) int {
	for n > lastSegment && !l.cfg.Segments.HasSpace(n, l.cfg.RowReserve()) {
		n /= 2
	}
	n = max(n, lastSegment)
	l.supply.reserved.Store(int64(max(n, l.supply.spare)))
	return n
}

// kept returns the number of free segments that others must leave to maintenance. After a restart, they may begin with the
// last one, which maintenance then shares. Otherwise, replicas on a full disk could not record new epochs, and without
// these nobody can read.
func (l *Log) kept() int {
	if l.supply.active.Load() == nil {
		return 0
	}
	return int(l.supply.reserved.Load())
}

// checkSpace returns storeerr.Full if only the space of maintenance is left. The caller must not hold supply.mu,
// because the disk may hang.
func (l *Log) checkSpace() error {
	kept, rows := l.kept(), l.cfg.RowReserve()
	if kept == 0 {
		rows = 0
	}
	if l.cfg.Segments.HasSpace(1+kept, rows) {
		return nil
	}
	return &storeerr.Error{Kind: storeerr.Full, Op: "create segment", Err: vfs.ErrNoSpace}
}

// lentFor is how long other items wait for maintenance to free a segment after it last wrote to the log.
const lentFor = 5 * time.Second

// awaitRoom returns when there is room for a group of this size that is not from maintenance. Meanwhile it writes the items that block reads, and
// those of maintenance. Once it has written the latter, others also wait until maintenance has freed a segment: they must
// not fill the one that it took. awaitRoom also returns if the store fails, or if it closes, which ends the log.
//
// items are those that the writer has taken, and the result is what it has to write next. lent is set if maintenance has just
// written without room for others.
func (l *Log) awaitRoom(items []Item, size int64, full error, lent bool) (rest []Item) {
	lentAt := time.Now()
	defer l.starve(full)()
	select {
	case <-l.supply.freed: // before the wait
	default:
	}
	for lent && time.Since(lentAt) < lentFor || l.ensureRoom(size) != nil {
		items = l.unblockReads(items)
		l.cfg.Wake()
		select {
		case <-l.cfg.Failure.Done():
			return items
		case <-l.cfg.Closing:
			if l.cfg.Failure.Err() == nil { // select may choose this case although the store has failed first
				l.abandon()
			}
			return items
		case it := <-l.supply.urgent:
			l.commit([]Item{it})
			lent, lentAt = true, time.Now()
		case <-l.supply.freed:
			lent = false
		case <-time.After(200 * time.Millisecond):
		}
	}
	return items
}

// ensureRoom makes room for a group of this size, which leaves roomToUnblockReads. It returns storeerr.Full if that would take the last
// free segment.
func (l *Log) ensureRoom(size int64) error {
	least := spaceFor(size) + l.roomToUnblockReads()
	if g := l.supply.active.Load(); g != nil && l.Room() < least && l.endError() == nil {
		_ = l.cfg.Segments.Grow(g.File, l.cfg.Segments.SegmentSize()) // after an error, the store has failed
	}
	if l.endError() != nil || l.hasRoom(size, least) {
		return nil
	}
	if err := l.checkSpace(); err != nil {
		// Other stores may have just taken the space that this one counted on. Without a free file, it needs the rest
		// of its segment for deletes. So does a store that has started on a full disk.
		if (l.IsSmallOnSmallDisk() || l.supply.active.Load() == l.supply.resumed) && l.Room() >= least {
			return nil
		}
		return err
	}
	l.supply.mu.Lock()
	defer l.supply.mu.Unlock()
	if l.supply.prepared.Load() != nil {
		return nil
	}
	g, err := l.createSegment(l.kept())
	switch {
	case errors.Is(err, storeerr.Full):
		return err
	case err == nil:
		l.supply.prepared.Store(g)
	}
	return nil // after another error, the store has failed
}

// hasRoom reports whether the log needs no other segment for a group of this size. A thin segment is much smaller than the largest
// group, so it only has to have the least room.
func (l *Log) hasRoom(size, least int64) bool {
	g := l.supply.active.Load()
	switch {
	case l.supply.prepared.Load() != nil:
		return true
	case g != nil && g.IsThin():
		return l.Room() >= least
	}
	return l.Room() >= l.roomFor(size)
}

// starve marks the log as waiting for space, and returns a function that ends that. Both are logged.
func (l *Log) starve(full error) (end func()) {
	if l.WaitingForSpace() {
		return func() {}
	}
	l.cfg.Logger.Warn("disk full: the store acknowledges no writes until there is space", slog.Any("err", full))
	began := l.cfg.Now()
	l.supply.starving.Store(true)
	return func() {
		defer l.supply.starving.Store(false)
		select {
		case <-l.cfg.Failure.Done():
		case <-l.cfg.Closing:
		default:
			l.cfg.Logger.Info("disk has space again; writes continue", slog.Duration("waited", l.cfg.Now().Sub(began)))
		}
	}
}

// nextSegment returns the prepared segment or creates one. If the disk is full, it waits for space:
// accepted records must be written, and some of them may free space. It stops waiting when
// the store closes, and then returns storeerr.Closed.
func (l *Log) nextSegment() (*logSegment, error) {
	g, err := l.takeSegment()
	if errors.Is(err, storeerr.Full) {
		g, err = l.awaitSegment(err)
	}
	return g, err
}

// awaitSegment retries until there is space for a segment.
func (l *Log) awaitSegment(full error) (*logSegment, error) {
	defer l.starve(full)()
	l.supply.blocked.Store(true)
	defer l.supply.blocked.Store(false)
	for {
		l.cfg.Wake()
		select {
		case <-l.cfg.Failure.Done():
			return nil, l.cfg.Failure.Err()
		case <-l.cfg.Closing:
			return nil, storeerr.ClosedFull("create segment")
		case <-l.supply.freed:
		case <-time.After(200 * time.Millisecond):
		}
		g, err := l.takeSegment()
		if !errors.Is(err, storeerr.Full) {
			return g, err
		}
	}
}

func (l *Log) takeSegment() (*logSegment, error) {
	l.supply.mu.Lock()
	defer l.supply.mu.Unlock()
	g := l.supply.prepared.Swap(nil)
	if g == nil {
		var err error
		if g, err = l.createSegment(0); err != nil {
			return nil, err
		}
	}
	l.supply.active.Store(g)
	l.mu.Lock()
	l.segs = append(l.segs, g)
	l.mu.Unlock()
	return g, nil
}

// createSegment creates the next segment of the log, and leaves keep free segments. The caller holds supply.mu.
// After an error, the store has failed before anybody else can create a segment, unless the disk was too full for
// the file (createError).
func (l *Log) createSegment(keep int) (*logSegment, error) {
	f, err := l.cfg.Segments.Take(segment.Record, keep)
	if err != nil {
		return nil, l.createError(err)
	}
	return newLogSegment(f), nil
}

// WaitingForSpace reports whether the log waits for disk space.
func (l *Log) WaitingForSpace() bool { return l.supply.starving.Load() }

// RunsOut reports whether the log will wait for disk space after another thirty-second of a segment. It may wait for the disk.
func (l *Log) RunsOut() bool {
	g := l.supply.active.Load()
	unusable := l.roomFor(0)
	if g != nil && (g.IsThin() || g == l.supply.resumed || l.IsSmallOnSmallDisk()) {
		unusable = l.roomToUnblockReads()
	}
	return l.Room() < unusable+l.cfg.Segments.SegmentSize()/32 && l.checkSpace() != nil
}

// Room returns how many bytes fit in the segments that the log already has.
func (l *Log) Room() (bytes int64) {
	if g := l.supply.active.Load(); g != nil {
		bytes = l.cfg.Segments.Writable(g.File) - l.supply.end.Load()
	}
	if g := l.supply.prepared.Load(); g != nil {
		bytes += l.cfg.Segments.Writable(g.File)
	}
	return bytes
}

// SpaceFreed wakes a log that waits for space.
func (l *Log) SpaceFreed() {
	select {
	case l.supply.freed <- struct{}{}:
	default:
	}
}

// Prepare creates segments in advance, so that the writer need not wait for their
// preallocation. It creates the next record segment when the active one is half full. If the store is in use and
// has too few free segments, Prepare also creates one for maintenance. A full disk is no error.
func (l *Log) Prepare() error {
	err := l.prepareNext()
	if err == nil {
		err = l.adjustFree()
	}
	if errors.Is(err, storeerr.Full) {
		return nil
	}
	return err
}

// adjustFree creates a free segment if one is missing, or removes one from a small store on a small disk.
func (l *Log) adjustFree() error {
	switch n, _ := l.cfg.Segments.Count(); {
	case l.isInUse() && n[segment.Free] < l.supply.spare:
		if err := l.cfg.Segments.AddFree(); err != nil {
			return l.createError(err)
		}
	case l.IsSmallOnSmallDisk() && l.supply.active.Load() != nil: // after a restart, the log may need the file
		if _, err := l.cfg.Segments.RemoveFree(); err != nil {
			return l.cfg.Failure.Fail("remove free segment", err)
		}
	}
	return nil
}

// createError fails the store unless the disk was too full to create the file. If a header
// could not be written, the store must fail even if the disk was full: the header may be
// durable nevertheless, and then the log must not continue in another segment.
func (l *Log) createError(err error) error {
	if errors.Is(err, storeerr.Full) {
		return err
	}
	return l.cfg.Failure.Fail("create segment", err)
}

func (l *Log) needsNext() bool {
	return l.supply.active.Load() != nil && l.supply.prepared.Load() == nil && l.supply.end.Load() >= l.cfg.Segments.SegmentSize()/2
}

func (l *Log) prepareNext() error {
	if g := l.supply.active.Load(); g != nil {
		if err := l.cfg.Segments.Grow(g.File, l.supply.end.Load()); err != nil {
			return err
		}
	}
	if !l.needsNext() {
		return nil
	}
	if err := l.checkSpace(); err != nil {
		return err
	}
	l.supply.mu.Lock()
	defer l.supply.mu.Unlock()
	if !l.needsNext() {
		return nil
	}
	g, err := l.createSegment(l.kept())
	if err != nil {
		return err
	}
	l.supply.prepared.Store(g)
	return nil
}

// isInUse reports whether the store is in use, so that it needs free segments. The files of a small one that is only
// tried take little space.
func (l *Log) isInUse() bool { return !l.isSmall() || l.supply.rolled.Load() && !l.supply.onSmallDisk }

// isSmall goes by the length of the files, because each restart leaves a short one.
func (l *Log) isSmall() bool {
	n, bytes := l.cfg.Segments.Count()
	return bytes < int64(smallStore+n[segment.Free])*l.cfg.Segments.SegmentSize()
}

// IsSmallOnSmallDisk reports whether the store and its disk are both small. The store must then return every segment that it
// can spare. Other stores cannot use its free or dead segments, and a few of those fill a small disk.
func (l *Log) IsSmallOnSmallDisk() bool { return l.supply.onSmallDisk && l.isSmall() }

// KeepFree returns the number of free segment files to keep.
func (l *Log) KeepFree() int {
	switch {
	case l.IsSmallOnSmallDisk():
		return 0
	case l.isInUse():
		return max(2, l.supply.spare)
	}
	return 1
}

// ActiveFileNum returns the file number of the segment that is being written. ok is false if there is none yet.
func (l *Log) ActiveFileNum() (fileNum uint32, ok bool) {
	if g := l.supply.active.Load(); g != nil {
		return g.FileNum, true
	}
	return 0, false
}

// Ended returns the segments that contain only records with numbers below the given one, oldest
// first. The log no longer writes to them.
func (l *Log) Ended(before uint64) []*segment.File {
	var out []*segment.File
	active := l.supply.active.Load()
	for _, g := range l.list() {
		if g == active || !g.endsBefore(before) {
			break
		}
		out = append(out, g.File)
	}
	return out
}

// HasEnded reports whether Ended would return at least n segments. If not, it rarely looks at more than one.
func (l *Log) HasEnded(n int, before uint64) bool {
	segs := l.list()
	return n == 0 || n <= len(segs) && segs[n-1] != l.supply.active.Load() && segs[n-1].endsBefore(before) && len(l.Ended(before)) >= n
}

// FreeOldest frees the oldest segment, durably. It must be one that Ended returned. oldestLive is the oldest use number
// to which a row refers.
func (l *Log) FreeOldest(oldestLive uint64) error {
	segs := l.list()
	if len(segs) == 1 { // a segment that is created meanwhile would claim to follow this one
		l.supply.mu.Lock()
		defer l.supply.mu.Unlock()
	}
	err := l.cfg.Segments.AdvanceBeginning(oldestLive)
	if err == nil {
		err = l.free(segs[0], l.KeepFree())
	}
	if err != nil {
		return l.cfg.Failure.Fail("free record segment", err)
	}
	l.SpaceFreed()
	return nil
}

func (l *Log) free(g *logSegment, keep int) error {
	if err := l.cfg.Segments.Free(g.File, keep); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.Index(l.segs, g); i == 0 {
		l.segs = l.segs[1:]
	} else {
		l.segs = slices.Concat(l.segs[:i], l.segs[i+1:])
	}
	return nil
}
