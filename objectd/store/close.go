package store

import "errors"

// BeginClose announces that Close will follow. The store keeps working, but no longer waits
// for disk space. If the log runs out of space, all unacknowledged and later records get
// ErrClosed. None of them is written, except that the first records of one Append may be.
func (s *Store) BeginClose() { s.status.beginClose() }

// Close writes all appended and applied data to disk and releases the directory. All readers
// must be closed first, and all calls that use the rows must have returned. Close does not wait
// for disk space: see BeginClose. For a failed store it only releases resources.
func (s *Store) Close() error {
	if s.status.closing.Swap(true) {
		return &Error{Kind: ErrClosed, Op: "close"}
	}
	s.BeginClose()
	s.log.Stop()
	close(s.tasks.quit)
	if s.Failed() == nil { // otherwise the disk may hang
		s.tasks.running.Wait()
	}
	s.chunks.Wait()
	if s.Failed() == nil {
		s.fileChecks.check(true)
		s.dir.SaveLogEnd(s.positions.completed.Load())
	}
	var err error
	if s.Failed() == nil && !s.log.Abandoned() {
		s.catalog.save()
		s.maintenance.mu.Lock()
		s.damage.Save()
		err = s.maintenance.flush()
		s.maintenance.mu.Unlock()
	}
	if errors.Is(err, ErrClosed) {
		s.cfg.Logger.Warn("disk full, rows not flushed; the next start replays more of the log")
		err = nil
	}
	err = errors.Join(err, s.release())
	if ferr := s.Failed(); ferr != nil {
		return ferr
	}
	return err
}

// release releases what Open acquired. If the store failed, Pebble is not closed, because
// its Close may never return. The directory then stays locked, because Pebble's goroutines
// may still write to it.
func (s *Store) release() error {
	var errs []error
	if s.Failed() == nil && s.rows.isOpen() {
		errs = append(errs, s.rows.close())
	}
	if s.segs != nil {
		errs = append(errs, s.segs.Close())
	}
	if s.Failed() == nil {
		errs = append(errs, s.dir.Unlock())
	}
	s.metrics.close()
	return errors.Join(errs...)
}
