package store

import (
	"log/slog"
	"time"
)

// failed reports a failure: it logs it, and wakes everything that waits for the store.
func (s *Store) failed(err *Error) {
	s.cfg.Logger.Error("store failed and stops", slog.String("op", err.Op), slog.Any("err", err.Err))
	s.metrics.failed.Set(1)
	go s.replicas.wakeAll() // in a goroutine, since the caller may hold a replica's lock
	if s.cfg.OnFail != nil {
		go s.cfg.OnFail(s.rows.explain(err))
	}
	s.rows.markDamaged(err)
}

// Fail marks the store as failed with the given cause, for example because its disk hangs.
// System calls that hang are left behind. All other pending calls return an error.
func (s *Store) Fail(cause error) error { return s.status.Fail("give up", cause) }

// WaitingForSpace reports whether the log waits for disk space.
func (s *Store) WaitingForSpace() bool { return s.log.WaitingForSpace() }

// LogRunsOut reports whether the log is about to wait for disk space. It may wait for the disk.
func (s *Store) LogRunsOut() bool { return s.log.RunsOut() }

// DiskWait returns the average wait for the disk since its last call: for writes and syncs of the log
// or for reads, whichever is longer. See vfs.Calls.
func (s *Store) DiskWait() time.Duration { return max(s.log.DiskWait(), s.dir.Reads.Wait()) }

// ReadsEnded returns the progress of the disk's oldest reads: see vfs.Calls.OldestEnded.
func (s *Store) ReadsEnded() (n int64, busy bool) { return s.dir.Reads.OldestEnded() }

// DirectWritesEnded returns the progress of the writes that WriteFrame has only queued: see vfs.Calls.Ended.
func (s *Store) DirectWritesEnded() (n int64, busy bool) { return s.chunks.Calls.Ended() }

// SetSlow sets the metric that tells whether the disk is slow. Only the caller can judge that, because
// it depends on the other disks.
func (s *Store) SetSlow(slow bool) { s.metrics.slow.Set(oneIf(slow)) }

// Failed returns why the store failed, or nil.
func (s *Store) Failed() error { return s.status.Err() }

// Inaccessible returns why the store cannot use its paths, or nil if it can.
func (s *Store) Inaccessible() error { return s.dir.Inaccessible() }
