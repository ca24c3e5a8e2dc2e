package store

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"catena/objectd/idle"
	"catena/objectd/store/internal/directory"
	"catena/objectd/store/internal/identity"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/wal"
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

// fileChecks checks that the files of a store exist.
type fileChecks struct {
	dir       *directory.Dir
	segs      *segment.Dir
	log       *wal.Log
	positions *positions
	status    *status
	idle      *idle.Tracker
	logger    *slog.Logger

	mu sync.Mutex // held during a check
	// fileNums are the segments that are left in this round.
	fileNums []uint32
	// due are those of the current check. After a loss, the next check begins with them.
	due []uint32
	// suspect is set if the last check missed a file. Only the next one acts on that: if the whole directory is being
	// removed, the store fails for that reason first.
	suspect bool
}

// watch checks the files until the store fails or quit is closed. Nothing else waits for it, because a check can take
// seconds on a slow disk.
func (c *fileChecks) watch(quit <-chan struct{}) {
	for c.status.pause(checkFilesEvery, quit) {
		if c.idle.IsAwake() {
			c.check(false)
		}
	}
}

// CheckFiles makes the next check of the files now, and acts on a loss at once. It must precede the first write after a rest.
func (s *Store) CheckFiles() { s.fileChecks.check(true) }

// check fails the store if a segment was removed, replaced or truncated. It writes the identity again if that is lost.
// last is set if no other check follows.
func (c *fileChecks) check(last bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dir.Intact() != nil { // directory.Dir.Check handles that
		return
	}
	loss, noIdentity := c.findLoss(), c.dir.Identity.IsMissing()
	confirmed := (c.suspect || last) && c.dir.Intact() == nil
	c.suspect = loss != nil || noIdentity
	if confirmed && noIdentity {
		c.restoreIdentity()
	}
	if confirmed && loss != nil {
		c.failLostSegment(loss)
	}
}

// failLostSegment fails the store because it has lost a segment.
func (c *fileChecks) failLostSegment(loss *segment.LostError) {
	var err error = loss
	if loss.Kind == segment.Record { // without chunks, the store still opens
		err = fmt.Errorf("%w: %w", ErrDamaged, loss)
	}
	c.status.Fail("check files", errors.Join(err, c.segs.DistrustCatalog()))
	// Others may be lost too, so the end of the log is recorded in either case.
	c.dir.SaveLogEnd(c.positions.completed.Load())
}

// findLoss checks the active segment of the log, those written since the last check, and the next ones of the round. It stays
// at the first one that is lost, so that the next check can confirm the loss.
func (c *fileChecks) findLoss() *segment.LostError {
	if len(c.fileNums) == 0 {
		c.fileNums = c.segs.FileNums()
	}
	written := c.segs.TakeWritten()
	if fileNum, ok := c.log.ActiveFileNum(); ok && !slices.Contains(written, fileNum) {
		written = append(written, fileNum)
	}
	n := min(len(c.fileNums), checkBatch)
	c.due, c.fileNums = slices.Concat(c.due, written, c.fileNums[:n]), c.fileNums[n:]
	for ; len(c.due) > 0; c.due = c.due[1:] {
		if loss := c.segs.Check(c.due[0]); loss != nil {
			return loss
		}
	}
	return nil
}

func (c *fileChecks) restoreIdentity() {
	if err := c.dir.Identity.Write(); err != nil {
		c.status.Fail("restore "+identity.FileName, err)
		return
	}
	c.logger.Warn("restored missing file; check what changes its directory", slog.String("file", c.dir.Join(identity.FileName)))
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
