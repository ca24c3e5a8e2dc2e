package store

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"time"

	"catena/chain/transport/ticks"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// A file that was removed still works while it is open, and a write extends one that was truncated. The store would
// acknowledge writes that the next start does not find. So it checks that its files exist: those that it writes in every
// check, and the others a few at a time.

const (
	// checkFilesEvery is the time between two checks, and checkBatch the number of segments that each takes from
	// the round. A round takes about a minute for each terabyte.
	checkFilesEvery = time.Second
	checkBatch      = 256
)

// fileChecks is the state of checkFiles.
type fileChecks struct {
	mu sync.Mutex // held during a check
	// slots are the segments that are left in this round.
	slots []uint32
	// suspect is set if the last check missed a file. Only the next one acts on that: if the whole directory is being
	// removed, the store fails for that reason first.
	suspect bool
}

// watchFiles checks the files until the store fails or quit is closed. Nothing else waits for it, because a check can take
// seconds on a slow disk.
func (s *Store) watchFiles(quit <-chan struct{}) {
	for {
		select {
		case <-ticks.After(checkFilesEvery):
			s.checkFiles(false)
		case <-s.failure.Done():
			return
		case <-quit:
			return
		}
	}
}

// checkFiles fails the store if a segment was removed, replaced or truncated. It writes the identity again if that is lost.
// last is set if no other check follows.
func (s *Store) checkFiles(last bool) {
	c := &s.fileChecks
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.lock.Intact() != nil { // queryFree handles that
		return
	}
	loss, noIdentity := s.findLoss(), s.identityMissing()
	confirmed := (c.suspect || last) && s.lock.Intact() == nil
	c.suspect = loss != nil || noIdentity
	if confirmed && noIdentity {
		s.restoreIdentity()
	}
	if confirmed && loss != nil {
		s.failLostSegment(loss)
	}
}

// failLostSegment fails the store because it has lost a segment.
func (s *Store) failLostSegment(loss *segment.LostError) {
	var err error = loss
	if loss.Kind == segment.Record { // without chunks, the store still opens
		err = fmt.Errorf("%w: %w", ErrDamaged, loss)
	}
	s.failure.Fail("check files", err)
	// Others may be lost too, so the end of the log is recorded in either case.
	s.saveLogEnd()
}

// findLoss checks the active segment of the log, those written since the last check, and the next ones of the round. It stays
// at the first one that is lost, so that the next check can confirm the loss.
func (s *Store) findLoss() *segment.LostError {
	c := &s.fileChecks
	if len(c.slots) == 0 {
		c.slots = s.segs.Slots()
	}
	written := s.segs.TakeWritten()
	if slot, ok := s.log.ActiveSlot(); ok && !slices.Contains(written, slot) {
		written = append(written, slot)
	}
	c.slots = slices.Concat(written, c.slots)
	for range min(len(c.slots), len(written)+checkBatch) {
		if loss := s.segs.Check(c.slots[0]); loss != nil {
			return loss
		}
		c.slots = c.slots[1:]
	}
	return nil
}

// identityMissing reports whether the identity was removed or truncated. It reads nothing: a read from the cache would hide
// that other reads hang.
func (s *Store) identityMissing() bool {
	info, err := s.cfg.FS.Stat(vfs.Join(s.cfg.Dir, identityFile))
	return errors.Is(err, fs.ErrNotExist) || err == nil && info.Size < int64(len(s.identity().encode()))
}

func (s *Store) restoreIdentity() {
	if err := s.writeIdentity(); err != nil {
		s.failure.Fail("restore "+identityFile, err)
		return
	}
	s.cfg.Logger.Warn("restored missing file; check what changes its directory", slog.String("file", vfs.Join(s.cfg.Dir, identityFile)))
}

// IsRemoved reports whether a store failed because a segment was removed or replaced. The process may still have the file open.
func IsRemoved(err error) bool {
	var loss *segment.LostError
	return errors.As(err, &loss) && !loss.Truncated
}

// IsTruncated reports whether a store failed because a segment was truncated.
func IsTruncated(err error) bool {
	var loss *segment.LostError
	return errors.As(err, &loss) && loss.Truncated
}
