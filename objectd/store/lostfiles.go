package store

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// A file that was removed still works while it is open, and a write extends one that was truncated. The store would
// acknowledge writes that the next start does not find. So it looks for its files, a few at a time.

const (
	// checkFilesEvery is the time between two checks, and checkedAtOnce the number of segments in each. A round
	// takes about a minute for each terabyte.
	checkFilesEvery = time.Second
	checkedAtOnce   = 256
)

// fileChecks is the state of checkFiles. The token of freeReading.querying guards it.
type fileChecks struct {
	last time.Time
	// slots are the segments that are left in this round.
	slots []uint32
	// suspect is set if the last check missed a file. Only the next one acts on that: if the whole directory is being
	// removed, the store fails for that reason first.
	suspect bool
}

// checkFiles fails the store if a segment was removed or truncated. It writes the identity again if that is gone.
func (s *Store) checkFiles(now time.Time) {
	c := &s.fileChecks
	if now.Sub(c.last) < checkFilesEvery {
		return
	}
	c.last = now
	loss := s.findLoss()
	found, err := exists(s.cfg.FS, vfs.Join(s.cfg.Dir, identityFile))
	lacksIdentity := !found && err == nil
	confirmed := c.suspect && s.lock.Intact() == nil
	c.suspect = loss != nil || lacksIdentity
	switch {
	case confirmed && loss != nil && loss.Kind == segment.Record:
		s.failure.Fail("check files", fmt.Errorf("%w: %w", ErrDamaged, loss))
	case confirmed && loss != nil: // the next start finds the damaged chunks
		s.failure.Fail("check files", loss)
	case confirmed && lacksIdentity:
		s.restoreIdentity()
	}
}

// findLoss checks the next segments. It stays at the first one that is lost.
func (s *Store) findLoss() *segment.Loss {
	c := &s.fileChecks
	if len(c.slots) == 0 {
		c.slots = s.segs.Slots()
	}
	for range min(len(c.slots), checkedAtOnce) {
		if loss := s.segs.Check(c.slots[0]); loss != nil {
			return loss
		}
		c.slots = c.slots[1:]
	}
	return nil
}

func (s *Store) restoreIdentity() {
	if err := s.writeIdentity(); err != nil {
		s.failure.Fail("restore "+identityFile, err)
		return
	}
	s.cfg.Logger.Warn("a file of the store was removed, and has been written again; a start needs it, so find out what changes the directory",
		slog.String("file", vfs.Join(s.cfg.Dir, identityFile)))
}

// IsRemoved reports whether a store failed because a segment was removed. The process may still have the file open.
func IsRemoved(err error) bool {
	var loss *segment.Loss
	return errors.As(err, &loss) && !loss.Truncated
}
