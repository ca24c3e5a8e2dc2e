package master

import (
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/transport/ticks"
	"catena/master/raftlog"
)

const (
	// checkFilesEvery is the time between two checks of a voter's files.
	checkFilesEvery = time.Second
	// checkErrors is the number of failed checks in a row that kill a voter.
	checkErrors = 15
	// restoreAfter is the number of checks in a row that must miss a file before it is written again. So a directory that
	// is being emptied gets no new files.
	restoreAfter = 2
)

var errFilesGone = errors.New("its files are gone")

// fileChecks counts the checks in a row that have failed, and those that have missed a file.
type fileChecks struct{ failed, missed int }

// watchFiles makes sure that the next start finds the files of a voter. Otherwise the voter must not count for a
// majority, so watchFiles kills it.
func (l *localVoters) watchFiles(v *voter) {
	var checks fileChecks
	for {
		select {
		case <-v.dead:
			return
		case <-ticks.After(checkFilesEvery):
		}
		if !l.cfg.Idle.IsAwake() {
			continue
		}
		if err := l.checkFiles(v, &checks); err != nil {
			v.log.Kill(err)
			return
		}
	}
}

// checkFiles restores files that were removed or truncated, and marks the end of the log. It returns an error if the voter must die.
// Errors of the disk may be temporary, so they count only if they last. While the files are inaccessible, guard decides.
func (l *localVoters) checkFiles(v *voter, checks *fileChecks) error {
	missing, err := v.log.FilesMissing()
	if err == nil && !missing {
		err = v.log.MarkEnd()
	}
	if raftlog.IsInaccessible(err) {
		v.inaccessible.Store(&err)
		return nil
	}
	v.inaccessible.Store(nil)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: the directory was removed or replaced while it was in use", errFilesGone)
	case err != nil:
		if checks.failed++; checks.failed >= checkErrors {
			return err
		}
	case !missing:
		*checks = fileChecks{}
	default:
		if checks.missed++; checks.missed >= restoreAfter {
			*checks = fileChecks{}
			return l.restoreFiles(v)
		}
	}
	return nil
}

func (l *localVoters) restoreFiles(v *voter) error {
	if err := v.log.Restore(); err != nil {
		return fmt.Errorf("%w, and cannot be written again: %v", errFilesGone, err)
	}
	l.cfg.Logger.Warn("restored missing files of a master; check what changes its directory", "store", v.store.String())
	return nil
}

// checkFilesAtWake restores the files that were lost during a rest.
func (l *localVoters) checkFilesAtWake() {
	var all sync.WaitGroup
	for _, v := range l.live() {
		all.Go(func() {
			if err := l.checkFiles(v, &fileChecks{missed: restoreAfter}); err != nil {
				v.log.Kill(err)
			}
		})
	}
	all.Wait()
}

// lastCheckWait is how long Close waits for the last check of the files.
const lastCheckWait = 2 * time.Second

// checkFilesAtClose restores files that were lost since the last checks. After Close, their contents are gone. It also
// marks the end of each log.
func (l *localVoters) checkFilesAtClose() {
	live := l.live()
	done := make(chan struct{}, len(live))
	for _, v := range live {
		go func() {
			missing, err := v.log.FilesMissing()
			if missing {
				err = l.restoreFiles(v)
			}
			if err == nil {
				err = v.log.MarkEnd()
			}
			if err != nil {
				l.cfg.Logger.Error("voter files are unusable", "store", v.store.String(), "err", err)
			}
			done <- struct{}{}
		}()
	}
	late := time.After(lastCheckWait)
	for range live {
		select {
		case <-done:
		case <-late:
			return
		}
	}
}

// VerifyFiles reads the files of the voter in a directory from the disk, if there is one. It returns the names of those that
// it has written again. The error wraps raftlog.ErrDamaged while the voter waits for a reset.
func (s *Server) VerifyFiles(id chain.StoreID) (repaired []string, err error) {
	v, unusable := s.local.get(id)
	if v == nil {
		return nil, unusable
	}
	if repaired, err = v.log.Verify(); err != nil {
		return repaired, fmt.Errorf("master: voter %s: %w", id, err)
	}
	return repaired, nil
}
